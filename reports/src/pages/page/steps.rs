//! The steps of a counterexample: its faults, the state of each node after each step, and a diagram of the messages.

use std::path::Path;

use maud::{Html, html};

use super::html::{href, joined};
use super::{Section, page_of_charts};
use crate::ReportError;
use crate::files::steps::{StepRecord, Steps};

/// The distance between two nodes and between two messages of the diagram, in pixels.
const LANE: usize = 150;
const ROW: usize = 26;
/// The characters of a step's text that fit into the width of a lane.
const LETTERS_OF_A_LANE: usize = 19;

impl Steps {
    /// Writes a page that shows only these steps, and begins with a title and these paragraphs. It links to
    /// `scenario`, which is a file in its own folder.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_page(
        &self,
        path: &Path,
        title: &str,
        paragraphs: &[String],
        scenario: &Path,
    ) -> Result<(), ReportError> {
        let scenario = path.parent().and_then(|folder| href(scenario, folder));
        crate::files::whole_file::write(path, page(self, title, paragraphs, scenario.as_deref()))
            .map_err(ReportError::io(path))
    }
}

fn page(steps: &Steps, title: &str, paragraphs: &[String], scenario: Option<&str>) -> String {
    let head = html! {
        h1 { (title) }
        @for text in paragraphs { p { (text) } }
        (faults(steps))
        @if let Some(address) = scenario {
            p { a href=(address) { "The scenario" } " repeats these steps with " code { "tribunal run" } "." }
        }
    };
    page_of_charts(title, &head, &sections(steps), &[], None)
}

/// The steps that are faults or have effects, and the harm, for the top of a page.
pub(super) fn faults(steps: &Steps) -> Html {
    let has_consequences = |step: &StepRecord| !step.effects.is_empty() || step.harm.is_some();
    let numbered = (1_usize..).zip(&steps.steps);
    let notable = Vec::from_iter(numbered.filter(|(_, step)| step.is_fault || has_consequences(step)));
    if notable.is_empty() {
        return Html::default();
    }
    let title = if steps.steps.iter().any(has_consequences) { "What happens" } else { "Faults" };
    html! {
        div class="violation" {
            p { strong { (title) } }
            ol class="cause" {
                @for (number, step) in notable {
                    li {
                        a href={ "#step-" (number) } { "step " (number) }
                        span {
                            (step.text)
                            @for effect in &step.effects { br; "→ " (effect) }
                            @if let Some(harm) = &step.harm { br; strong { "→ " (harm) } }
                        }
                    }
                }
            }
        }
    }
}

pub(super) fn sections(steps: &Steps) -> [Section; 2] {
    [
        Section { id: "steps", title: "Steps", body: table(steps) },
        Section { id: "messages", title: "Messages", body: diagram(steps) },
    ]
}

fn table(steps: &Steps) -> Html {
    if steps.steps.is_empty() {
        return Html::default();
    }
    let lines = |state: &str| joined(state.split(" · ").map(|line| html! { (line) }), &html! { br; });
    html! {
        p class="hint" { "Each node after each step. What has not changed is grey." }
        div class="wide" { table class="steps" {
            thead { tr { th { "step" } @for name in &steps.nodes { th { (name) } } } }
            tbody {
                @for (index, step) in steps.steps.iter().enumerate() {
                    @let before = steps.steps[..index].last();
                    tr id={ "step-" (index + 1) } class=[(step.is_fault || step.harm.is_some()).then_some("fault")] {
                        td { span { (index + 1) ". " (step.text) @if let Some(harm) = &step.harm { br; "→ " (harm) } } }
                        @for (node, state) in step.states.iter().enumerate() {
                            @let is_same = before.is_some_and(|before| before.states.get(node) == Some(state));
                            td class=[is_same.then_some("same")] { span { (lines(state)) } }
                        }
                    }
                }
            }
        } }
    }
}

fn diagram(steps: &Steps) -> Html {
    if steps.steps.iter().all(|step| step.messages.is_empty()) {
        return Html::default();
    }
    let x = |node: usize| node.min(steps.nodes.len()) * LANE + LANE / 2;
    let longest = steps.steps.iter().map(|step| step.text.chars().count() + 5).max().unwrap_or(0);
    let width = steps.nodes.len().max(longest.div_ceil(LETTERS_OF_A_LANE)) * LANE;
    let (mut rows, mut y) = (Vec::new(), ROW);
    for (number, step) in (1_usize..).zip(&steps.steps) {
        // A step that is only a message needs no title beside its arrow.
        let is_message = !step.is_fault && step.messages.len() == 1;
        if !is_message {
            rows.push(html! {
                g class=(if step.is_fault { "fault" } else { "step" }) {
                    rect y=(y + 6) width=(width) height="22" {}
                    text x="6" y=(y + 22) { (number) ". " (step.text) }
                }
            });
            y += ROW + 4;
        }
        for (from, to, name) in &step.messages {
            y += ROW;
            let (from, to) = (x(*from), x(*to));
            let wing = if from < to { -7 } else { 7 };
            let arrow = format!("M{from} {}H{to}m{wing} -4l{} 4l{wing} 4", y - 4, -wing);
            rows.push(html! {
                path d=(arrow) {}
                text x=(from.min(to) + 10) y=(y - 9) { @if is_message { (number) ". " } (name) }
            });
        }
    }
    let height = y + 10;
    html! {
        div class="wide" {
            svg class="sequence" role="img" aria-label="the messages in their order" width=(width) height=(height) {
                @for (node, name) in steps.nodes.iter().enumerate() {
                    line x1=(x(node)) x2=(x(node)) y1="22" y2=(height) {}
                    text class="node" x=(x(node)) y="15" { (name) }
                }
                @for row in rows { (row) }
            }
        }
    }
}
