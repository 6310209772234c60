//! Protobuf schemas: parsing, references and canonical text. `protox` compiles them, as `protoc` would.
//!
//! A client may send a schema as text, or as a `FileDescriptorProto` in Base64, as Python's does. The registry keeps and
//! returns text in both cases.

mod built_in;
mod compatibility;
mod limits;
mod literals;
mod options;
mod print;
pub(crate) mod values;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use protox::Compiler;
use protox::file::{ChainFileResolver, File, FileResolver, GoogleFileResolver};
use protox::prost_reflect::prost::Message;
use protox::prost_reflect::prost_types::FileDescriptorProto;

pub(super) use self::limits::check_limits;
use self::literals::Form;
use super::Named;

/// The name of the schema's own file.
const OWN: &str = "default.proto";

/// A compiled schema.
#[derive(Clone, Debug, PartialEq)]
pub struct Schema {
    /// The file as it was written: types have the names that the text gives them.
    written: FileDescriptorProto,
    /// The files of the schema with their types resolved, the schema's own last.
    compiled: Vec<FileDescriptorProto>,
}

impl Schema {
    /// Parses a schema. References are the files that it imports.
    ///
    /// # Errors
    /// If the text is no schema. The sentence says why, and where.
    pub fn parse(text: &str, references: &[Named]) -> Result<Schema, String> {
        let own = file(OWN, text)?;
        let written = own.file_descriptor_proto().clone();
        let mut files = vec![own];
        for reference in references {
            files.push(file(&reference.name, &reference.text)?);
        }
        files.iter().try_for_each(|file| options::check_depth(file.file_descriptor_proto()))?;
        let mut resolver = ChainFileResolver::new();
        resolver.add(Files(files));
        resolver.add(built_in::BuiltIn);
        resolver.add(GoogleFileResolver::new());
        let mut compiler = Compiler::with_file_resolver(resolver);
        compiler.include_imports(true);
        compiler.open_file(OWN).map_err(|error| describe(&error))?;
        Ok(Schema { written, compiled: compiler.file_descriptor_set().file })
    }

    /// The text as Confluent's registry writes it. With `normal`, fields are sorted by number and types are named in full.
    pub fn canonical(&self, normal: bool) -> String {
        self.text(normal, Form::Exact)
    }

    /// The text in [`Form::Legacy`].
    pub(super) fn legacy_text(&self, normal: bool) -> String {
        self.text(normal, Form::Legacy)
    }

    fn text(&self, normal: bool, form: Form) -> String {
        match normal {
            true => print::file(&options::restored(self.own(), &self.written), true, form),
            false => print::file(&self.written, false, form),
        }
    }

    /// The compiled file in Base64, for `format=serialized`.
    pub fn serialized(&self) -> String {
        BASE64.encode(self.own().encode_to_vec())
    }

    fn own(&self) -> &FileDescriptorProto {
        self.compiled.iter().find(|file| file.name() == OWN).unwrap_or(&self.written)
    }
}

fn file(name: &str, text: &str) -> Result<File, String> {
    let parsed = File::from_source(name, text);
    let Err(error) = parsed else { return parsed.map_err(|error| describe(&error)) };
    // Only a text without white space can be Base64.
    let bytes = BASE64.decode(text.trim()).map_err(|_| describe(&error))?;
    let mut proto = FileDescriptorProto::decode(bytes.as_slice()).map_err(|error| error.to_string())?;
    proto.name = Some(name.to_owned());
    Ok(File::from_file_descriptor_proto(proto))
}

fn describe(error: &protox::Error) -> String {
    let mut said = error.to_string();
    let mut cause = std::error::Error::source(error);
    while let Some(inner) = cause {
        let inner_said = inner.to_string();
        if !said.contains(&inner_said) {
            said = format!("{said}: {inner_said}");
        }
        cause = inner.source();
    }
    said
}

struct Files(Vec<File>);

impl FileResolver for Files {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        self.0.iter().find(|file| file.name() == name).cloned().ok_or_else(|| protox::Error::file_not_found(name))
    }
}

#[cfg(test)]
mod tests;
