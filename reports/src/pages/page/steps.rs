//! The steps of a counterexample: its faults, the state of each node after each step, and a diagram of the messages.

use std::path::Path;

use maud::{Html, html};

use super::html::joined;
use super::{Section, page_of_charts};
use crate::ReportError;
use crate::files::steps::Steps;

/// The distance between two nodes and between two messages of the diagram, in pixels.
const LANE: usize = 150;
const ROW: usize = 26;
/// The characters of a step's text that fit into the width of a lane.
const LETTERS_OF_A_LANE: usize = 19;

impl Steps {
    /// Writes a page that shows only these steps, and begins with a title and these paragraphs.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_page(&self, path: &Path, title: &str, paragraphs: &[String]) -> Result<(), ReportError> {
        crate::files::whole_file::write(path, page(self, title, paragraphs)).map_err(ReportError::io(path))
    }
}

fn page(steps: &Steps, title: &str, paragraphs: &[String]) -> String {
    let head = html! {
        h1 { (title) }
        @for text in paragraphs { p { (text) } }
        (faults(steps))
    };
    page_of_charts(title, &head, &sections(steps), &[], None)
}

/// The steps that are faults, for the top of a page.
pub(super) fn faults(steps: &Steps) -> Html {
    let faults = Vec::from_iter((1_usize..).zip(&steps.steps).filter(|(_, step)| step.is_fault));
    if faults.is_empty() {
        return Html::default();
    }
    html! {
        div class="violation" {
            p { strong { "Faults" } }
            ol class="cause" {
                @for (number, step) in faults {
                    li { a href={ "#step-" (number) } { "step " (number) } span { (step.text) } }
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
                    tr id={ "step-" (index + 1) } class=[step.is_fault.then_some("fault")] {
                        td { span { (index + 1) ". " (step.text) } }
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
