//! The ids that the stand-in makes up, and the names by which clients know an image.

use std::hash::Hash;

use tribunal_language::ImageKind;
use tribunal_sim::stable_hash;

/// The name that Docker shows for an image: without its default registry, and with a tag.
pub(crate) fn short_name(image: &str) -> String {
    let name = image.strip_prefix("docker.io/").unwrap_or(image);
    let name = name.strip_prefix("library/").unwrap_or(name);
    if ImageKind::without_tag(name) == name { format!("{name}:latest") } else { name.to_owned() }
}

pub(crate) fn image_id(image: &str) -> String {
    format!("sha256:{}", identifier(&short_name(image)))
}

/// The beginning of an id is enough.
pub(crate) fn is_id_of(id: &str, image: &str) -> bool {
    let digits = id.strip_prefix("sha256:").unwrap_or(id);
    digits.len() >= 10 && image_id(image).starts_with(&format!("sha256:{digits}"))
}

/// Whether `wanted` is a name or the id of the image.
pub(crate) fn is_image(wanted: &str, image: &str) -> bool {
    short_name(wanted) == short_name(image) || is_id_of(wanted, image)
}

pub(crate) fn identifier(of: &impl Hash) -> String {
    (0..4_u8).map(|part| format!("{:016x}", stable_hash(&(of, part)))).collect()
}

/// The name of a volume's folder.
pub(crate) fn volume(name: &str) -> String {
    format!("volume-{:.12}", identifier(&name))
}
