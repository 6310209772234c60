//! Takes from a Dockerfile what its compose service leaves open: the base image, variables, files and the command.

use std::path::Path;

use tribunal_contract::SortedSet;

use crate::images::Image;
use crate::service::{Mount, Service};
use crate::variables::{self, Variables};

/// `context` is the folder that `COPY` reads from.
pub(crate) fn apply(text: &str, context: &Path, service: &mut Service) {
    let (mut built, mut known) = (Service::default(), Variables::new());
    let lines = Vec::from_iter(text.lines().map(str::trim).filter(|line| !line.starts_with('#')));
    for line in lines.join("\n").replace("\\\n", " ").lines().take(MAX_INSTRUCTIONS) {
        let Some((instruction, rest)) = line.split_once([' ', '\t']) else { continue };
        let listed = serde_json::from_str::<Vec<String>>(rest).ok();
        let rest = listed.as_ref().map_or(rest.to_owned(), |words| words.join(" "));
        let command = listed.unwrap_or_else(|| vec!["sh".to_owned(), "-c".to_owned(), rest.clone()]);
        let expanded = variables::expand(&rest, &known, &mut SortedSet::new());
        let words = shlex::split(&expanded).unwrap_or_default();
        let words = Vec::from_iter(words.iter().map(String::as_str).skip_while(|word| word.starts_with("--")));
        match (instruction.to_uppercase().as_str(), &words[..]) {
            ("FROM", [image, ..]) => {
                built = Service::default();
                built.image = (*image).to_owned();
            }
            (instruction @ ("ARG" | "ENV"), [first, others @ ..]) => {
                let pairs = words.iter().filter_map(|word| word.split_once('='));
                let pairs: Variables = match first.contains('=') || others.is_empty() {
                    true => pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
                    false => [((*first).to_owned(), others.join(" "))].into(),
                };
                if instruction == "ENV" {
                    built.from_image.extend(pairs.clone());
                }
                known.extend(pairs);
                if instruction == "ARG" {
                    let names = words.iter().filter_map(|word| word.split('=').next());
                    let given = names.filter_map(|name| service.build_args.get_key_value(name));
                    known.extend(given.map(|(name, value)| (name.clone(), value.clone())));
                }
            }
            ("ADD" | "COPY", [sources @ .., target]) if !rest.contains("--from") => {
                for source in sources.iter().map(|source| context.join(source.trim_start_matches('/'))) {
                    let mut target = Path::new("/").join(target);
                    if source.is_file() && source.extension() != target.extension() {
                        target.extend(source.file_name());
                    }
                    built.mounts.insert(target.to_string_lossy().trim_end_matches('/').to_owned(), Mount::Path(source));
                }
            }
            ("CMD", _) => (built.command, built.words[1]) = (rest, command),
            ("ENTRYPOINT", _) => (built.entrypoint, built.words[0]) = (rest, command),
            _ => {}
        }
    }
    if service.words[0].is_empty() {
        let [entrypoint, command] = std::mem::take(&mut built.words);
        service.words = [entrypoint, if service.words[1].is_empty() { command } else { service.words[1].clone() }];
    }
    if Image::of(&built.image) != Image::Unknown || tribunal_language::ImageKind::of(&built.image).is_some() {
        service.image = built.image;
    }
    if service.entrypoint.is_empty() && service.command.is_empty() {
        (service.entrypoint, service.command) = (built.entrypoint, built.command);
    } else if service.entrypoint.is_empty() && service.command.starts_with("--") {
        service.entrypoint = built.entrypoint;
    }
    built.mounts.append(&mut service.mounts);
    (service.mounts, service.from_image) = (built.mounts, built.from_image);
}

/// Bounds what variables can add. Docker itself builds no more than about 125 layers.
const MAX_INSTRUCTIONS: usize = 1_000;
