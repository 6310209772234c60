//! Options that a schema defines or imports, such as `(confluent.field_meta)`.

use protox::prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption,
};

/// The largest number of messages inside each other in an option. `protox` reads them by recursion, without a bound.
const MAX_DEPTH: usize = 50;

/// The options of one declaration, as they were written.
type List = Vec<UninterpretedOption>;

/// The [`List`] of a declaration. Each kind has a type of its own for it.
macro_rules! list {
    ($declaration:expr) => {
        &mut $declaration.options.get_or_insert_default().uninterpreted_option
    };
}

/// Refuses options that would overflow the stack.
pub(super) fn check_depth(file: &FileDescriptorProto) -> Result<(), String> {
    let mut file = file.clone();
    let is_deep = |option: &UninterpretedOption| option.name.len() + depth(option.aggregate_value()) > MAX_DEPTH;
    match lists(&mut file).iter().any(|list| list.iter().any(is_deep)) {
        true => Err(format!("an option has more than {MAX_DEPTH} messages inside each other")),
        false => Ok(()),
    }
}

/// A compiled file with the custom options of its text. The compiler's descriptors have no place for them.
pub(super) fn restored(compiled: &FileDescriptorProto, written: &FileDescriptorProto) -> FileDescriptorProto {
    let (mut compiled, mut written) = (compiled.clone(), written.clone());
    for (to, from) in lists(&mut compiled).into_iter().zip(lists(&mut written)) {
        *to = from.drain(..).filter(|option| option.name.first().is_some_and(|part| part.is_extension)).collect();
    }
    compiled
}

/// The deepest nesting of brackets in Protobuf's text format, outside strings and comments.
fn depth(text: &str) -> usize {
    let (mut bytes, mut open, mut deepest) = (text.bytes(), 0_usize, 0);
    while let Some(byte) = bytes.next() {
        match byte {
            b'{' | b'<' | b'[' => open += 1,
            b'}' | b'>' | b']' => open = open.saturating_sub(1),
            b'#' => _ = bytes.find(|byte| *byte == b'\n'),
            b'"' | b'\'' => {
                while let Some(inner) = bytes.next().filter(|inner| *inner != byte) {
                    if inner == b'\\' {
                        bytes.next();
                    }
                }
            }
            _ => {}
        }
        deepest = deepest.max(open);
    }
    deepest
}

/// The lists of all declarations. Their order is the same before and after compilation.
fn lists(file: &mut FileDescriptorProto) -> Vec<&mut List> {
    let mut found = vec![list!(file)];
    of_fields(&mut file.extension, &mut found);
    of_enums(&mut file.enum_type, &mut found);
    of_messages(&mut file.message_type, &mut found);
    for service in &mut file.service {
        found.push(list!(service));
        found.extend(service.method.iter_mut().map(|method| list!(method)));
    }
    found
}

fn of_messages<'a>(messages: &'a mut [DescriptorProto], found: &mut Vec<&'a mut List>) {
    for message in messages {
        found.push(list!(message));
        found.extend(message.oneof_decl.iter_mut().map(|oneof| list!(oneof)));
        found.extend(message.extension_range.iter_mut().map(|range| list!(range)));
        of_fields(&mut message.field, found);
        of_fields(&mut message.extension, found);
        of_enums(&mut message.enum_type, found);
        of_messages(&mut message.nested_type, found);
    }
}

fn of_fields<'a>(fields: &'a mut [FieldDescriptorProto], found: &mut Vec<&'a mut List>) {
    found.extend(fields.iter_mut().map(|field| list!(field)));
}

fn of_enums<'a>(enums: &'a mut [EnumDescriptorProto], found: &mut Vec<&'a mut List>) {
    for one in enums {
        found.push(list!(one));
        found.extend(one.value.iter_mut().map(|value| list!(value)));
    }
}
