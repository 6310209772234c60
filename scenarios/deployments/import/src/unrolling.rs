//! Turns a script into its simple commands: a function's body stands for each call, and a loop's body for each item. Nothing is run.

use tribunal_contract::{SortedMap, SortedSet};

use crate::input::is_in;
use crate::variables::{self, Variables};

/// The most calls and loops around a command.
const DEEPEST: u32 = 8;

/// Gives the text of a mounted file.
pub(crate) type Files<'f> = &'f mut dyn FnMut(&str) -> Option<String>;

struct Unrolling<'t, 'v> {
    functions: SortedMap<&'t str, Vec<&'t str>>,
    variables: &'v mut Variables,
    files: Files<'v>,
    /// The number of bytes that expansions may still add.
    room: usize,
    depth: u32,
    commands: Vec<Vec<String>>,
}

/// The words of each command. Quotes are dropped, so that the commands inside `sh -c '…'` count too. Plain assignments change
/// `variables`, and a variable without a known value stays as it is written.
pub(crate) fn commands<'v>(text: &str, variables: &'v mut Variables, files: Files<'v>) -> Vec<Vec<String>> {
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    let lines = Vec::from_iter(lines.map(|line| line.split(" # ").next().unwrap_or(line)));
    let text = lines.join("\n").replace("\\\n", " ").replace("\n--", " --").replace(['"', '\'', '\\'], "");
    // An array is read as the text of its items.
    let text = text.replace("[@]}", "}").replace("[*]}", "}");
    let (functions, room, commands) = (SortedMap::new(), text.len() * 16 + (1 << 20), Vec::new());
    let mut all = Unrolling { functions, variables, files, room, depth: 0, commands };
    all.block(&Vec::from_iter(text.split(['\n', ';', '&', '|']).filter(|command| !command.trim().is_empty())));
    all.commands
}

/// A program's name without its folder and `.sh`.
pub(crate) fn program(word: &str) -> &str {
    word.rsplit(['/', '(']).next().unwrap_or(word).trim_end_matches(')').trim_end_matches(".sh")
}

fn words(command: &str) -> impl Iterator<Item = &str> {
    let is_prefix = |word: &&str| {
        word.starts_with('-') || is_in("{ bash sh exec export env declare local readonly then do", program(word))
    };
    command.split_whitespace().skip_while(is_prefix)
}

/// The name of the function that a command begins to define, and what follows that name.
fn definition(command: &str) -> Option<(&str, &str)> {
    let (before, rest) = command.split_once("()").or_else(|| {
        let at = command.find("function ")? + "function ".len();
        Some(command.split_at(command[at..].find(' ').map_or(command.len(), |length| at + length)))
    })?;
    let name = before.split_whitespace().next_back()?;
    let is_name = name.chars().all(|letter| variables::is_in_name(letter) || letter == '-');
    let has_body = rest.trim().is_empty() || rest.trim_start().starts_with('{');
    (is_name && has_body && words(before).next() != Some("echo")).then_some((name, rest))
}

/// The place of the command that closes what the first one opens. `change` is what a command adds to the nesting.
fn closing(commands: &[&str], change: impl Fn(&str) -> i32) -> usize {
    let mut open = 0;
    let closes = |command: &&str| {
        open += change(command);
        open == 0 && change(command) < 0
    };
    commands.iter().position(closes).unwrap_or(commands.len() - 1)
}

fn of_braces(command: &str) -> i32 {
    command
        .split_whitespace()
        .map(|word| i32::from(word == "{" || word.ends_with("(){")) - i32::from(word == "}"))
        .sum()
}

fn of_loops(command: &str) -> i32 {
    words(command).next().map_or(0, |first| i32::from(is_in("for until while", first)) - i32::from(first == "done"))
}

/// The variables that `[IFS=SEPARATORS] read NAMES` sets from a line. The last gets the rest.
fn fields(command: &[String], line: &str) -> Option<Variables> {
    let at = command.iter().position(|word| word == "read")?;
    let given = command[..at].iter().find_map(|word| word.strip_prefix("IFS=")).filter(|given| !given.is_empty());
    let names =
        command[at + 1..].iter().filter(|word| !word.starts_with('-')).take_while(|word| !word.starts_with('<'));
    let names = Vec::from_iter(names.cloned());
    let line = Vec::from_iter(line.split_whitespace()).join(" ");
    let values = line.splitn(names.len(), |letter| given.unwrap_or(" ").contains(letter)).map(str::to_owned);
    Some(names.into_iter().zip(values.chain(std::iter::repeat(String::new()))).collect())
}

impl<'t> Unrolling<'t, '_> {
    fn block(&mut self, mut rest: &[&'t str]) {
        while let Some(&first) = rest.first() {
            let mut last = 0;
            if let Some((name, opening)) = definition(first) {
                last = closing(rest, of_braces);
                self.functions.insert(name, [&[opening], &rest[last.min(1)..last]].concat());
            } else if of_loops(first) > 0 && self.may_nest() {
                last = closing(rest, of_loops);
                self.unroll(&rest[..=last], &rest[last + 1..]);
            } else if let Some((name, _)) = words(first).next().and_then(|word| word.split_once("=(")) {
                last = rest.iter().position(|command| command.contains(')')).unwrap_or(0);
                let items = self.expand(&rest[..=last].join(" "));
                self.variables.insert(name.to_owned(), items.split(['(', ')']).nth(1).unwrap_or_default().to_owned());
            } else {
                self.simple(first);
            }
            rest = &rest[last + 1..];
        }
    }

    fn may_nest(&self) -> bool {
        self.depth < DEEPEST && self.room > 0
    }

    fn expand(&mut self, text: &str) -> String {
        let whole = if self.room > 0 {
            variables::expand(text, self.variables, &mut SortedSet::new())
        } else {
            text.to_owned()
        };
        self.room = self.room.saturating_sub(whole.len() + 1);
        whole
    }

    fn words(&mut self, command: &str) -> Vec<String> {
        words(&self.expand(command)).map(str::to_owned).collect()
    }

    /// Reads commands while these variables have these values.
    fn with(&mut self, own: Variables, commands: &[&'t str]) {
        let outer =
            Vec::from_iter(own.into_iter().map(|(name, value)| (self.variables.insert(name.clone(), value), name)));
        self.depth += 1;
        self.block(commands);
        self.depth -= 1;
        for (value, name) in outer {
            _ = match value {
                Some(value) => self.variables.insert(name, value),
                None => self.variables.remove(&name),
            };
        }
    }

    fn simple(&mut self, command: &str) {
        let words = self.words(command);
        for (name, value) in words.iter().map_while(|word| word.split_once('=')) {
            if name.chars().all(variables::is_in_name) {
                self.variables.insert(name.to_owned(), value.replace('`', "$"));
            }
        }
        if let Some((_, line)) = words.join(" ").split_once("<<<").filter(|(_, line)| !line.contains('$')) {
            self.variables.extend(fields(&words, line).unwrap_or_default());
        }
        match words.first().map(String::as_str) {
            Some("echo") if !command.contains('>') => {}
            Some(name) if let Some(body) = self.functions.get(name).filter(|_| self.may_nest()) => {
                self.call(&body.clone(), &words[1..]);
            }
            Some(_) => self.commands.push(words),
            None => {}
        }
    }

    fn call(&mut self, body: &[&'t str], mut arguments: &[String]) {
        for part in body.split_inclusive(|command| words(command).next() == Some("shift")) {
            let each = (1..=9).map(|place| (place.to_string(), arguments.get(place - 1).cloned().unwrap_or_default()));
            self.with(each.chain([("@".to_owned(), arguments.join(" "))]).collect(), part);
            let shifted = part.last().and_then(|last| words(last).nth(1)?.parse().ok()).unwrap_or(1);
            arguments = &arguments[arguments.len().min(shifted)..];
        }
    }

    /// `whole` goes from the loop's head to its `done`.
    fn unroll(&mut self, whole: &[&'t str], following: &[&str]) {
        let head = self.words(whole[0]);
        let rounds = self.rounds(&head, whole[whole.len() - 1], following);
        self.commands.push(head);
        let mut is_read = rounds.is_some();
        for own in rounds.unwrap_or_default() {
            is_read = self.may_nest();
            if !is_read {
                break;
            }
            self.with(own, &whole[1..]);
        }
        // Its variables then stay unknown, which a remark tells.
        if !is_read {
            self.with(Variables::new(), &whole[1..]);
        }
    }

    /// The variables of each round of a loop. `None` unless they are all known.
    fn rounds(&mut self, head: &[String], end: &str, following: &[&str]) -> Option<Vec<Variables>> {
        if let [first, name, _, items @ ..] = head
            && first == "for"
        {
            let items = match items {
                [reader, file] if ["$(cat", "$(<", "`cat"].contains(&reader.as_str()) => {
                    (self.files)(file.trim_end_matches([')', '`']))?
                }
                items => items.join(" "),
            };
            let each = items.split_whitespace().map(|item| [(name.clone(), item.to_owned())].into());
            return (!items.contains(['$', '`', '{', '*'])).then(|| each.collect());
        }
        let input = self.expand(end);
        let text = match (input.split_once('<').map(|(_, input)| input), self.commands.last().map(Vec::as_slice)) {
            (Some(input), _) if let Some(mark) = input.strip_prefix('<') => {
                let end = following.iter().position(|line| line.trim() == mark.trim_start_matches('-').trim())?;
                self.expand(&following[..end].join("\n"))
            }
            (Some(file), _) => (self.files)(file.trim())?,
            (None, Some([cat, file])) if cat == "cat" => (self.files)(file)?,
            _ => return None,
        };
        // Such a loop usually skips them.
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        lines.map(|line| fields(head, line)).collect()
    }
}
