//! Pages. Each page is one file with its styles, scripts and data, and loads nothing from elsewhere.
//!
//! The scripts in `assets/page` were written for this project.

mod answer;
mod availability;
mod cursor;
mod cycle;
mod drill;
mod head;
mod html;
mod hunt;
mod latency;
mod output;
mod overview;
mod run;
mod scoped;
mod sequence;
mod spacetime;
mod steps;
mod timeline;
mod topics;

use maud::json::Json;
use maud::{DOCTYPE, Html, html};
use serde::Serialize;

use crate::pages::charts::{Panel, Scene};

pub(crate) use cursor::Cursor;
pub use drill::DrillPage;
pub(crate) use html::{folded, paragraphs, table};
pub use hunt::write_interrupted_hunt_page;
pub use hunt::{hunt_file, write_hunt_page};
pub(crate) use run::RunPage;
pub(crate) use scoped::{Part, scoped};

const CSS: &str = include_str!("../../../assets/page/page.css");
const SCRIPTS: [&str; 10] = [
    include_str!("../../../assets/page/chart.js"),
    include_str!("../../../assets/page/timeline.js"),
    include_str!("../../../assets/page/spacetime.js"),
    include_str!("../../../assets/page/log.js"),
    include_str!("../../../assets/page/cluster.js"),
    include_str!("../../../assets/page/lanes.js"),
    include_str!("../../../assets/page/link.js"),
    include_str!("../../../assets/page/save.js"),
    include_str!("../../../assets/page/scopes.js"),
    include_str!("../../../assets/page/page.js"),
];

/// The data that the scripts of a page draw.
#[derive(Debug, Serialize)]
struct PageData<'d> {
    /// The range of time that charts over simulated time show, in seconds.
    from: f64,
    to: f64,
    panels: &'d [Panel],
    scene: &'d Scene,
    timeline: timeline::Timeline,
    spacetime: spacetime::SpaceTime,
    cluster: Option<Cursor>,
    /// The topics and groups that the reader can choose in place of the cluster.
    #[serde(skip)]
    parts: &'d [Part],
    /// The chart of the offsets of each partition that the reader can choose, after the partition's name.
    #[serde(skip)]
    offsets: &'d [(String, Panel)],
}

/// A section of a page: its anchor, its title and its contents.
pub(crate) struct Section {
    pub(crate) id: &'static str,
    pub(crate) title: &'static str,
    pub(crate) body: Html,
}

impl Section {
    fn is_empty(&self) -> bool {
        self.body.clone().into_string().is_empty()
    }
}

/// Assembles a page. `head` stands above the first section. A section without a body is left out.
fn document(title: &str, head: &Html, sections: &[Section], data: &PageData<'_>) -> String {
    let sections = Vec::from_iter(sections.iter().filter(|section| !section.is_empty()));
    let page = html! {
        (DOCTYPE) "\n"
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) }
                link rel="icon" href="data:,";
                style { "\n" (Html::from_already_escaped_const(CSS)) }
            }
            body {
                nav aria-label="sections" { ul {
                    @if !data.parts.is_empty() { li { (scoped::control(data.parts)) } }
                    @for section in &sections { li { a href={ "#" (section.id) } { (section.title) } } }
                    li class="last" { button id="theme" type="button" title="light or dark" { "dark" } }
                } }
                main {
                    (head)
                    @for section in &sections { section id=(section.id) { h2 { (section.title) } (section.body) } }
                }
                script type="application/json" id="data" { (Json(data)) }
                // The script reads each of these only when it is chosen, so that a large page opens quickly.
                @for part in data.parts { script type="application/json" data-part=(part.scope.to_string()) { (Json(part)) } }
                @for (partition, panel) in data.offsets {
                    script type="application/json" data-offsets-of=(partition) { (Json(panel)) }
                }
                script { @for script in SCRIPTS { "\n" (Html::from_already_escaped_const(script)) } }
            }
        }
        "\n"
    };
    page.into_string()
}

/// The placeholders into which the script draws these charts.
pub(crate) fn charts(ids: &[&str]) -> Html {
    html! { @for id in ids { div data-panels=(id) {} } }
}

/// The placeholders of those of these charts that exist.
pub(crate) fn existing_charts(ids: &[&str], panels: &[Panel]) -> Html {
    charts(&Vec::from_iter(ids.iter().copied().filter(|id| panels.iter().any(|panel| panel.id == *id))))
}

/// A page whose data is charts only. With a `scene`, it also has the charts of those topics and groups.
pub(crate) fn page_of_charts(
    title: &str,
    head: &Html,
    sections: &[Section],
    panels: &[Panel],
    scene: Option<(&Scene, &[Part])>,
) -> String {
    let no_scene = Scene::default();
    let (scene, parts) = scene.unwrap_or((&no_scene, &[]));
    let to = panels.iter().find(|panel| panel.timed).map_or(1.0, |panel| panel.x.to);
    let (timeline, spacetime) = Default::default();
    let data = PageData { from: 0.0, to, panels, scene, timeline, spacetime, cluster: None, parts, offsets: &[] };
    document(title, head, sections, &data)
}
