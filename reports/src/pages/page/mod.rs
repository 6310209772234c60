//! Pages. Each page is one file with its styles, scripts and data, and loads nothing from elsewhere.
//!
//! The scripts in `assets/page` were written for this project.

mod answer;
mod availability;
mod cursor;
mod cycle;
mod drill;
mod html;
mod hunt;
mod output;
mod overview;
mod run;
mod sequence;
mod spacetime;
mod steps;
mod timeline;

use maud::json::Json;
use maud::{DOCTYPE, Html, html};
use serde::Serialize;

use crate::pages::charts::{Overlay, Panel, Scene};

pub(crate) use cursor::Cursor;
pub use drill::DrillPage;
pub(crate) use html::{folded, paragraphs, table};
pub use hunt::write_interrupted_hunt_page;
pub use hunt::{hunt_file, write_hunt_page};
pub(crate) use run::RunPage;

const CSS: &str = include_str!("../../../assets/page/page.css");
const SCRIPTS: [&str; 8] = [
    include_str!("../../../assets/page/chart.js"),
    include_str!("../../../assets/page/timeline.js"),
    include_str!("../../../assets/page/spacetime.js"),
    include_str!("../../../assets/page/log.js"),
    include_str!("../../../assets/page/cluster.js"),
    include_str!("../../../assets/page/lanes.js"),
    include_str!("../../../assets/page/link.js"),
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
    overlay: &'d Overlay,
    timeline: timeline::Timeline,
    spacetime: spacetime::SpaceTime,
    cluster: Option<Cursor>,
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
                    @for section in &sections { li { a href={ "#" (section.id) } { (section.title) } } }
                    li class="last" { button id="theme" type="button" title="light or dark" { "dark" } }
                } }
                main {
                    (head)
                    @for section in &sections { section id=(section.id) { h2 { (section.title) } (section.body) } }
                }
                script type="application/json" id="data" { (Json(data)) }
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

/// A page whose data is charts only.
pub(crate) fn page_of_charts(
    title: &str,
    head: &Html,
    sections: &[Section],
    panels: &[Panel],
    marks: Option<(&Scene, &Overlay)>,
) -> String {
    let none = (Scene::default(), Overlay::default());
    let (scene, overlay) = marks.unwrap_or((&none.0, &none.1));
    let to = panels.iter().find(|panel| panel.timed).map_or(1.0, |panel| panel.x.to);
    let (timeline, spacetime) = Default::default();
    let data = PageData { from: 0.0, to, panels, scene, overlay, timeline, spacetime, cluster: None };
    document(title, head, sections, &data)
}
