//! JSON Schemas: validity, references and canonical text.
//!
//! The crates for JSON Schema validate documents. A registry compares schemas instead, by rules of Confluent's that no
//! crate has; these need a model of the keywords, and with it the check of a schema is a walk.

mod compatibility;
mod references;
mod shape;

use super::Named;
use crate::json::Json;
use references::Resolver;

/// A schema, with the documents that it refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schema {
    /// The schema itself, then its references.
    documents: Vec<Document>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Document {
    /// The name under which others refer to it.
    name: String,
    json: Json,
}

/// A schema inside a document.
#[derive(Clone, Copy, Debug)]
struct Place<'a> {
    json: &'a Json,
    document: usize,
}

impl Schema {
    /// Parses a schema.
    ///
    /// # Errors
    /// If the text is no schema, or a reference leads nowhere. The sentence says why.
    pub fn parse(text: &str, references: &[Named]) -> Result<Schema, String> {
        let json = Json::parse(text).map_err(|error| format!("Invalid JSON: {error}"))?;
        let name = json.get("$id").or(json.get("id")).and_then(Json::as_str).unwrap_or_default().to_owned();
        let mut documents = vec![Document { name, json }];
        for reference in references {
            let json = Json::parse(&reference.text).map_err(|error| format!("{}: {error}", reference.name))?;
            documents.push(Document { name: reference.name.clone(), json });
        }
        let schema = Schema { documents };
        check(&Resolver::new(&schema), schema.root()).map_err(|why| format!("#{why}"))?;
        Ok(schema)
    }

    /// The text without white space. With `normal`, the members of each object are sorted.
    pub fn canonical(&self, normal: bool) -> String {
        let json = &self.documents[0].json;
        if normal { json.sorted().to_string() } else { json.to_string() }
    }

    fn root(&self) -> Place<'_> {
        Place { json: &self.documents[0].json, document: 0 }
    }
}

/// Checks the keywords of a schema and of those inside it. The error begins with the path below `place`.
fn check<'a>(resolver: &Resolver<'a>, place: Place<'a>) -> Result<(), String> {
    match place.json {
        Json::Bool(_) => return Ok(()),
        Json::Object(_) => {}
        other => return Err(format!(": expected type: one of JsonObject or Boolean, found: {other}")),
    }
    resolver.resolve(place).and_then(|_| shape::check_keywords(place.json)).map_err(|why| format!(": {why}"))?;
    for (part, json) in shape::inside(place.json) {
        check(resolver, Place { json, ..place }).map_err(|why| format!("/{part}{why}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
