//! The pages of `tribunal --help` and of a command's `-h`. clap lists commands only under one heading.

use clap::{Arg, Command, CommandFactory};

use super::command::Cli;

const GROUPS: [(&str, &str); 6] = [
    ("Start here", "demo drill new init"),
    ("Run scenarios", "run hunt sweep check validate"),
    ("Investigate a result", "replay shrink bisect diff report export merge"),
    ("Test with real clients", "serve registry"),
    ("Measure", "calibrate compare bench"),
    ("Look up", "list explain man completions help"),
];

/// Each command with its examples, and the flags that most users need.
const SHORT: [(&str, &[&str], &str); 25] = [
    ("bench", &["scenario"], "rounds"),
    ("bisect", &["orders.toml kafka:3.7.0..4.1.1"], "seeds property"),
    ("calibrate", &["orders.toml --world kafka:4.1.1"], "write world"),
    ("check", &["orders.toml", "--from compose.yml"], "from tolerate budget junit"),
    ("compare", &["acks-1.toml acks-all.toml", "orders.toml --world kafka:4.1.1"], "seeds png world deterministic"),
    ("completions", &["bash"], ""),
    ("demo", &[""], "planted-bug seed"),
    ("diff", &["runs/first runs/second"], "context"),
    ("drill", &["--from compose.yml", "orders.toml"], "from only world deterministic junit"),
    ("explain", &["lost-write"], ""),
    ("export", &["target/tribunal/latest --as csv"], "as out"),
    (
        "hunt",
        &["--deterministic -- pytest", "billing.toml", "orders.toml --budget 5m"],
        "budget deterministic fail-fast jobs world junit",
    ),
    ("init", &["--ci github"], "ci"),
    ("list", &["faults"], ""),
    ("man", &["run"], ""),
    ("merge", &["part-1.json part-2.json"], "out junit"),
    ("new", &["orders", "shop --from compose.yml"], "from"),
    ("registry", &["--bootstrap 127.0.0.1:9092"], "bootstrap listen"),
    ("replay", &["target/tribunal/latest", "orders.toml --seed 0x2a"], "seed drop-fault until log"),
    ("report", &["target/tribunal/latest --png"], "compare png"),
    (
        "run",
        &["orders.toml", "tribunal/ --profile ci --junit junit.xml"],
        "seed seeds profile world deterministic junit",
    ),
    ("serve", &["--create orders:3:3", "--deterministic -- pytest"], "brokers listen create scenario"),
    ("shrink", &["target/tribunal/latest"], "seed regressions"),
    ("sweep", &["acks.toml", "orders.toml --knob workload.acks --values 1,all"], "knob values seeds png world"),
    ("validate", &["orders.toml"], ""),
];

/// The page of `tribunal NAME -h`.
pub(super) fn short_page(name: &str) -> Option<String> {
    let ((_, examples, flags), cli) = (SHORT.iter().find(|row| row.0 == name)?, Cli::command());
    let examples =
        String::from_iter(examples.iter().map(|words| format!("\n  tribunal {name} {words}").trim_end().to_owned()));
    let shortened = |arg: Arg| {
        let whole = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let first = [". ", "; ", " [default"]
            .iter()
            .fold(&*whole, |text, end| text.split(end).next().unwrap_or(text))
            .to_owned();
        let is_hidden =
            arg.is_hide_set() || arg.get_long().is_some_and(|long| flags.split(' ').all(|flag| flag != long));
        let has_many_values = arg.get_long().is_some() && arg.get_possible_values().len() > 8;
        let arg = if has_many_values { arg.hide_possible_values(true) } else { arg };
        arg.hide(is_hidden).help(first).help_heading(None)
    };
    let page = format!(
        "{{about}}\n\nUsage: {{usage}}\n\nExamples:{examples}\n\n{{all-args}}\n\n`tribunal {name} --help` has all flags."
    );
    let command = cli
        .find_subcommand(name)?
        .clone()
        .bin_name(format!("tribunal {name}"))
        .disable_help_flag(true)
        .max_term_width(110);
    Some(command.mut_args(shortened).help_template(page).render_help().to_string())
}

/// The command line, with its commands in groups.
pub(super) fn command() -> Command {
    let cli = Cli::command();
    let (heading, literal) = (cli.get_styles().get_header(), cli.get_styles().get_literal());
    let mut page = String::from("{about}\n\n{usage-heading} {usage}\n");
    for (title, names) in GROUPS {
        page += &format!("\n{heading}{title}:{heading:#}\n");
        for name in names.split(' ') {
            let about = cli.find_subcommand(name).and_then(Command::get_about).map(ToString::to_string);
            if let Some(about) = about.or((name == "help").then(|| "Prints the options of a command".to_owned())) {
                page += &format!("  {literal}{name:13}{literal:#}{about}\n");
            }
        }
    }
    page += &format!("\n{heading}Options:{heading:#}\n{{options}}{{after-help}}");
    cli.help_template(page)
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_short_page_fits_a_screen_and_has_valid_examples() {
        for command in super::command().get_subcommands() {
            let (name, examples, flags) = super::SHORT.iter().find(|row| row.0 == command.get_name()).unwrap();
            let page = super::short_page(name).unwrap();
            assert!(page.lines().count() <= 24, "{page}");
            assert!(flags.split_whitespace().all(|flag| page.contains(&format!(" --{flag} "))), "{page}");
            for example in *examples {
                super::command()
                    .try_get_matches_from(["tribunal", name].into_iter().chain(example.split_whitespace()))
                    .unwrap();
            }
        }
    }

    #[test]
    fn every_command_with_seeds_takes_one_seed() {
        for command in super::command().get_subcommands() {
            let has = |flag| command.get_arguments().any(|arg| arg.get_long() == Some(flag));
            assert!(has("seed") || !has("seeds"), "{}", command.get_name());
        }
    }

    #[test]
    fn every_command_is_listed_once() {
        let mut cli = super::command();
        let page = cli.render_help().to_string();
        for name in cli.get_subcommands().map(clap::Command::get_name) {
            assert_eq!(page.matches(&format!("\n  {name}  ")).count(), 1, "{name}\n{page}");
        }
    }
}
