//! Limits on what multiplies the compiler's work: it copies a scope's name, and checks each range, for every member.

use protox::prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto};

use crate::schema::check_name_length;

/// The largest number of reserved and extension ranges of a type.
const MAX_RANGES: usize = 2_000;

pub(crate) fn check_limits(text: &str) -> Result<(), String> {
    let Ok(file) = super::file(super::OWN, text) else { return Ok(()) };
    let file = file.file_descriptor_proto();
    check_name_length(file.package())?;
    file.service.iter().try_for_each(|service| check_name_length(service.name()))?;
    check_scope(file.package(), &file.message_type, &file.enum_type)
}

fn check_scope(scope: &str, messages: &[DescriptorProto], enums: &[EnumDescriptorProto]) -> Result<(), String> {
    let checked = |name: &str, ranges: usize| {
        let name = format!("{scope}.{name}");
        check_name_length(&name)?;
        if ranges > MAX_RANGES { Err(format!("{name} has more than {MAX_RANGES} ranges of numbers")) } else { Ok(name) }
    };
    for one in enums {
        checked(one.name(), one.reserved_range.len())?;
    }
    for message in messages {
        let name = checked(message.name(), message.reserved_range.len() + message.extension_range.len())?;
        message.oneof_decl.iter().try_for_each(|oneof| check_name_length(oneof.name()))?;
        check_scope(&name, &message.nested_type, &message.enum_type)?;
    }
    Ok(())
}
