//! The text of options and their values.

use std::fmt::Write;

use protox::prost_reflect::prost_types::uninterpreted_option::NamePart;
use protox::prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};

/// An option and its value as text.
pub(super) type Setting = (String, String);

/// The form of a file's text.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// Keeps every option and value.
    Exact,
    /// As releases up to 846490e0 stored it, with some options missing or damaged. It only serves to find those versions.
    Legacy,
}

impl Form {
    /// A value that only the exact form has.
    pub(super) fn exact(self, value: Option<impl ToString>) -> Option<String> {
        value.filter(|_| self == Form::Exact).map(|value| value.to_string())
    }

    pub(super) fn written(self, options: &[UninterpretedOption]) -> impl Iterator<Item = Setting> {
        let part =
            |part: &NamePart| if part.is_extension { format!("({})", part.name_part) } else { part.name_part.clone() };
        options
            .iter()
            .map(move |option| (option.name.iter().map(part).collect::<Vec<_>>().join("."), self.value(option)))
    }

    fn value(self, option: &UninterpretedOption) -> String {
        if let Some(value) = &option.identifier_value {
            value.clone()
        } else if let Some(value) = option.positive_int_value {
            value.to_string()
        } else if let Some(value) = option.negative_int_value {
            value.to_string()
        } else if let Some(value) = option.double_value {
            self.float(&value.to_string())
        } else if let Some(value) = &option.string_value {
            self.quoted(value)
        } else if self == Form::Legacy {
            format!("{{\n{}\n}}", option.aggregate_value())
        } else {
            format!("{{\n{}\n}}", aggregate(option.aggregate_value()))
        }
    }

    /// A floating-point number, given in Rust's notation. A large one must not look like an integer.
    pub(super) fn float(self, text: &str) -> String {
        match text.parse::<f64>() {
            _ if self == Form::Legacy => text.to_owned(),
            Ok(value) if value.is_nan() => "nan".to_owned(),
            Ok(value) if value.abs() >= 1e18 || text == "-0" => format!("{value:?}"),
            _ => text.to_owned(),
        }
    }

    pub(super) fn quoted(self, bytes: &[u8]) -> String {
        let mut out = String::from("\"");
        for chunk in bytes.utf8_chunks() {
            for c in chunk.valid().chars() {
                match c {
                    '"' | '\\' | '\n' | '\r' | '\t' => out.extend(c.escape_default()),
                    c if c.is_control() && (c.is_ascii() || self == Form::Legacy) => {
                        _ = write!(out, "\\{:03o}", u32::from(c))
                    }
                    c => out.push(c),
                }
            }
            match self {
                Form::Exact => chunk.invalid().iter().for_each(|byte| _ = write!(out, "\\{byte:03o}")),
                Form::Legacy => out += &String::from_utf8_lossy(chunk.invalid()),
            }
        }
        out + "\""
    }
}

/// The inside of braces. `protox` puts a space between all tokens and escapes strings byte by byte. Other parsers need
/// signs and dotted names in one piece, and read such escapes as Latin-1.
fn aggregate(mut rest: &str) -> String {
    let mut out = String::new();
    loop {
        let (tokens, string) = rest.split_at(rest.find('"').unwrap_or(rest.len()));
        out += &tokens.replace("- ", "-").replace(" . ", ".").replace(" / ", "/");
        let Some((bytes, after)) = string.strip_prefix('"').and_then(unescaped) else { return out + string };
        out += &Form::Exact.quoted(&bytes);
        rest = after;
    }
}

/// The bytes of a string that `protox` has escaped, and the text after its closing quote.
fn unescaped(text: &str) -> Option<(Vec<u8>, &str)> {
    let (mut bytes, mut at) = (Vec::new(), 0);
    loop {
        let (byte, length) = match text.as_bytes()[at..] {
            [b'"', ..] => return Some((bytes, &text[at + 1..])),
            [b'\\', b'x', ..] => (u8::from_str_radix(text.get(at + 2..at + 4)?, 16).ok()?, 4),
            [b'\\', b'n', ..] => (b'\n', 2),
            [b'\\', b'r', ..] => (b'\r', 2),
            [b'\\', b't', ..] => (b'\t', 2),
            [b'\\', byte @ (b'\\' | b'"' | b'\''), ..] => (byte, 2),
            [] | [b'\\', ..] => return None,
            [byte, ..] => (byte, 1),
        };
        bytes.push(byte);
        at += length;
    }
}

pub(super) fn interpreted(options: &[(&str, Option<String>)]) -> Vec<Setting> {
    options.iter().filter_map(|(name, value)| Some(((*name).to_owned(), value.clone()?))).collect()
}

pub(super) fn file_options(file: &FileDescriptorProto, form: Form) -> Vec<Setting> {
    let Some(options) = &file.options else { return Vec::new() };
    let text = |value: &Option<String>| value.as_ref().map(|value| form.quoted(value.as_bytes()));
    let flag = |value: Option<bool>| value.map(|value| value.to_string());
    let speed = options.optimize_for.map(|_| options.optimize_for().as_str_name().to_owned());
    let mut found = interpreted(&[
        ("java_package", text(&options.java_package)),
        ("java_outer_classname", text(&options.java_outer_classname)),
        ("java_multiple_files", flag(options.java_multiple_files)),
        ("java_string_check_utf8", flag(options.java_string_check_utf8)),
        ("optimize_for", speed),
        ("go_package", text(&options.go_package)),
        ("cc_generic_services", flag(options.cc_generic_services)),
        ("java_generic_services", flag(options.java_generic_services)),
        ("py_generic_services", flag(options.py_generic_services)),
        ("deprecated", flag(options.deprecated)),
        ("cc_enable_arenas", flag(options.cc_enable_arenas)),
        ("objc_class_prefix", text(&options.objc_class_prefix)),
        ("csharp_namespace", text(&options.csharp_namespace)),
        ("swift_prefix", text(&options.swift_prefix)),
        ("php_class_prefix", text(&options.php_class_prefix)),
        ("php_namespace", text(&options.php_namespace)),
        ("php_metadata_namespace", text(&options.php_metadata_namespace)),
        ("ruby_package", text(&options.ruby_package)),
    ]);
    found.extend(form.written(&options.uninterpreted_option));
    found
}
