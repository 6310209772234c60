//! The page of `tribunal --help`. clap lists commands only under one heading.

use clap::{Command, CommandFactory};

use super::args::Cli;

const GROUPS: [(&str, &str); 6] = [
    ("Start here", "demo drill new init"),
    ("Run scenarios", "run hunt sweep check validate"),
    ("Investigate a result", "replay shrink bisect diff report export merge"),
    ("Test with real clients", "serve registry"),
    ("Measure", "calibrate compare bench"),
    ("Look up", "list explain man completions help"),
];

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
    fn every_command_is_listed_once() {
        let mut cli = super::command();
        let page = cli.render_help().to_string();
        for name in cli.get_subcommands().map(clap::Command::get_name) {
            assert_eq!(page.matches(&format!("\n  {name}  ")).count(), 1, "{name}\n{page}");
        }
    }
}
