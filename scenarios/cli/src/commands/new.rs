//! `tribunal new`.

use std::io::ErrorKind;
use std::path::Path;

use tribunal_language::command::CommandLine;
use tribunal_language::template;
use tribunal_reports::secrets::Secrets;
use tribunal_reports::whole_file::write_new;

use super::args::{MessageFormat, OutputArgs};
use super::lookup_args::NewArgs;
use super::output::print_line;
use super::wrong::say_error;
use super::{Exit, print};

pub(super) fn new(args: &NewArgs) -> Exit {
    /// File extensions of other formats. Other dots may be part of a name.
    const OTHER_FORMATS: [&str; 5] = ["json", "tml", "txt", "yaml", "yml"];
    let human = OutputArgs { message_format: MessageFormat::Human };
    let Some((mut path, from)) = args.name_and_paths() else {
        say_error("the scenario needs a name: tribunal new NAME --from PATH", human);
        return Exit::Usage;
    };
    if let Some(other) = path.extension().and_then(|extension| extension.to_str()).filter(|e| OTHER_FORMATS.contains(e))
    {
        say_error(format!("scenario files are TOML: name it .toml and not .{other}, or leave the ending out"), human);
        return Exit::Usage;
    }
    if path.extension().is_none_or(|extension| extension != "toml") {
        path.as_mut_os_string().push(".toml");
    }
    let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let text = template(&name);
    let source = tribunal_language::Source::new(path.to_string_lossy(), text.clone());
    if tribunal_language::Scenario::parse(source).is_err() {
        say_error(format!("`{name}` cannot be a scenario's name: lower case letters, digits and dashes only"), human);
        return Exit::Usage;
    }
    let imported = if from.is_empty() {
        Ok(((text, String::new()), None))
    } else {
        tribunal_import::scenarios(&name, &from, args.cluster.as_deref(), args.versions)
    };
    let Ok(((text, remarks), service)) = imported.map_err(|why| say_error(why, human)) else { return Exit::BadFile };
    match write_new(&path, &text) {
        Ok(()) => {
            print(&remarks);
            let next = CommandLine::new("run").path(&path).finish();
            print_line(format!("wrote {}", path.display()));
            print_line(format!("next: {next}"));
            service.into_iter().for_each(|(text, remarks)| write_service(&path, &text, &remarks));
            Exit::AllHeld
        }
        Err(error) => {
            let why = match error.kind() {
                ErrorKind::AlreadyExists => "the file is there already; it is left as it is".to_owned(),
                ErrorKind::NotFound => "there is no such folder; make it first".to_owned(),
                _ => error.to_string(),
            };
            say_error(format!("{}: {why}", path.display()), human);
            Exit::Failed
        }
    }
}

/// Writes the scenario of a compose project's programs below that of its cluster, where the CI files of `init` look for it.
fn write_service(of_cluster: &Path, text: &str, remarks: &str) {
    let folder = of_cluster.with_file_name("services");
    let (path, (text, secrets)) = (folder.join(of_cluster.file_name().unwrap_or_default()), Secrets::remove(text));
    if let Err(error) = std::fs::create_dir_all(folder).and_then(|()| write_new(&path, &text)) {
        return print_line(format!("note: the servers and apps are not written to {}: {error}", path.display()));
    }
    print("\n");
    print_line(format!("wrote {} with the servers and apps", path.display()));
    print(remarks);
    if let Some(names) =
        secrets.variables.into_iter().map(|(name, _)| name).reduce(|all, name| format!("{all}, {name}"))
    {
        print_line(format!("note: passwords are not copied; set these environment variables: {names}"));
    }
    print_line(format!(
        "after replacing each {}: {}",
        tribunal_language::FILL_IN,
        CommandLine::new("hunt").path(&path).finish()
    ));
}
