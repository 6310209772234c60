//! The control that chooses the cluster, a topic or a group, and the pieces of a page that follow it.

use maud::{Html, html};
use serde::Serialize;

use crate::Scope;
use crate::pages::charts::{Panel, Scene};

/// A page has the charts of this many topics, and of as many groups.
const MOST_PARTS: usize = 30;

/// The charts of a topic or a group.
#[derive(Debug, Serialize)]
pub(crate) struct Part {
    #[serde(skip)]
    pub(crate) scope: Scope,
    pub(crate) panels: Vec<Panel>,
    pub(crate) scene: Scene,
    /// The partition to which the page moves when this part is chosen.
    pub(crate) partition: Option<String>,
    /// The number of topics, or else of groups, that the run has.
    #[serde(skip)]
    pub(crate) of_its_kind: usize,
}

impl Part {
    /// Those topics and groups that get charts on a page, each with the number of its kind. The worst of each kind must be first.
    pub(crate) fn chosen(scopes: &[Scope]) -> Vec<(&Scope, usize)> {
        let kinds = scopes.chunk_by(|a, b| a.is_group() == b.is_group());
        kinds.flat_map(|same_kind| same_kind.iter().take(MOST_PARTS).map(|scope| (scope, same_kind.len()))).collect()
    }
}

/// The control.
pub(super) fn control(parts: &[Part]) -> Html {
    html! {
        select id="scope" aria-label="topic or group" {
            option value="" { (Scope::Cluster.to_string()) }
            @for same_kind in parts.chunk_by(|a, b| a.scope.is_group() == b.scope.is_group()) {
                optgroup label=(label_of(same_kind)) {
                    @for part in same_kind { option value=(part.scope.to_string()) { (part.scope.to_string()) } }
                }
            }
        }
    }
}

/// The heading of the topics or of the groups in the control.
fn label_of(same_kind: &[Part]) -> String {
    let plural = if same_kind[0].scope.is_group() { "groups" } else { "topics" };
    let note = crate::figures::selection::worst_of(same_kind.len(), same_kind[0].of_its_kind, plural);
    if note.is_empty() { plural.to_owned() } else { note }
}

/// A piece of the page with a version for each scope, of which the script shows the chosen one. Empty if all versions are.
pub(crate) fn scoped<'s>(versions: impl IntoIterator<Item = (&'s Scope, Html)>) -> Html {
    let mut versions = Vec::from_iter(versions);
    versions.retain(|(_, body)| !body.clone().into_string().is_empty());
    html! {
        @for (scope, body) in versions {
            @let is_cluster = *scope == Scope::Cluster;
            div data-scope=(if is_cluster { String::new() } else { scope.to_string() }) hidden[!is_cluster] { (body) }
        }
    }
}
