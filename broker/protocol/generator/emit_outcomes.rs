//! Emits the walk over the error codes of a response, wherever they are nested.

use super::code::Code;
use super::model::{Field, Message, Struct, Type};
use super::types::ident;

/// Emits `ResponseBody::for_each_error` and `throttle_time_ms`. `responses` has the name of each API with its response.
pub fn all(out: &mut Code, responses: &[(&str, &Message)]) {
    out.line("impl ResponseBody {");
    out.line("/// Calls `found` with each error code other than 0: that of the response, and those of its parts.");
    out.line("pub fn for_each_error(&self, found: &mut dyn FnMut(i16)) {");
    out.line("let mut look = |code: i16| if code != 0 { found(code) };");
    out.line("match self {");
    for (api, message) in responses {
        out.line(format!("Self::{api}(part) => {{"));
        walk(out, message, &message.structs[0]);
        out.line("}");
    }
    out.lines(["}", "}", ""]);
    out.line("/// The time for which a quota asks the client to send nothing, in milliseconds (KIP-219).");
    out.lines(["pub fn throttle_time_ms(&self) -> i32 {", "match self {"]);
    for (api, message) in responses {
        if message.structs[0].fields.iter().any(|field| field.name == "ThrottleTimeMs") {
            out.line(format!("Self::{api}(part) => part.throttle_time_ms,"));
        }
    }
    out.lines(["_ => 0,", "}", "}", "}", ""]);
}

fn walk(out: &mut Code, message: &Message, of: &Struct) {
    for field in &of.fields {
        if is_error(field) {
            out.line(format!("look(part.{});", ident(field)));
        } else if let Some(inner) = elements(message, field).filter(|inner| has_errors(message, inner)) {
            let flatten = if field.nullable.is_some() { ".flatten()" } else { "" };
            out.line(format!("for part in part.{}.iter(){flatten} {{", ident(field)));
            walk(out, message, inner);
            out.line("}");
        }
    }
}

fn is_error(field: &Field) -> bool {
    field.ty == Type::I16 && field.name.ends_with("ErrorCode")
}

fn has_errors(message: &Message, of: &Struct) -> bool {
    of.fields.iter().any(|field| is_error(field) || elements(message, field).is_some_and(|of| has_errors(message, of)))
}

/// The struct of an array's elements.
fn elements<'m>(message: &'m Message, field: &Field) -> Option<&'m Struct> {
    let Type::Array(element) = &field.ty else { return None };
    let Type::Struct(name) = &**element else { return None };
    message.find(name)
}
