//! The steps of a counterexample: its faults, the state of each node after each step, and a diagram of the messages.

use std::fmt::Write as _;

use super::html::escaped;
use super::{Section, page_of_charts};
use crate::steps::Steps;

/// The distance between two nodes and between two messages of the diagram, in pixels.
const LANE: usize = 150;
const ROW: usize = 26;
/// The characters of a step's text that fit into the width of a lane.
const LETTERS_OF_A_LANE: usize = 19;

pub(crate) fn page(steps: &Steps, title: &str, paragraphs: &[String]) -> String {
    let mut head = format!("<h1>{}</h1>", escaped(title));
    head.extend(paragraphs.iter().map(|text| format!("<p>{}</p>", escaped(text))));
    page_of_charts(title, &(head + &faults(steps)), &sections(steps), &[], None)
}

/// The steps that are faults, for the top of a page.
pub(super) fn faults(steps: &Steps) -> String {
    let faults = (1..).zip(&steps.steps).filter(|(_, step)| step.is_fault);
    let items = faults.map(|(number, step)| {
        format!("<li><a href=\"#step-{number}\">step {number}</a><span>{}</span></li>", escaped(&step.text))
    });
    match String::from_iter(items) {
        none if none.is_empty() => none,
        items => {
            format!("<div class=\"violation\"><p><strong>Faults</strong></p><ol class=\"cause\">{items}</ol></div>")
        }
    }
}

pub(super) fn sections(steps: &Steps) -> [Section; 2] {
    [
        Section { id: "steps", title: "Steps", body: table(steps) },
        Section { id: "messages", title: "Messages", body: diagram(steps) },
    ]
}

fn table(steps: &Steps) -> String {
    if steps.steps.is_empty() {
        return String::new();
    }
    let mut out = String::from(
        "<p class=\"hint\">Each node after each step. What has not changed is grey.</p>\
         <div class=\"wide\"><table class=\"steps\"><thead><tr><th>step</th>",
    );
    out.extend(steps.nodes.iter().map(|name| format!("<th>{}</th>", escaped(name))));
    out += "</tr></thead><tbody>";
    let mut before: &[String] = &[];
    for (number, step) in (1..).zip(&steps.steps) {
        let class = if step.is_fault { " class=\"fault\"" } else { "" };
        let _ = write!(out, "<tr id=\"step-{number}\"{class}><td><span>{number}. {}</span></td>", escaped(&step.text));
        for (node, state) in step.states.iter().enumerate() {
            let class = if before.get(node) == Some(state) { " class=\"same\"" } else { "" };
            let _ = write!(out, "<td{class}><span>{}</span></td>", escaped(state).replace(" · ", "<br>"));
        }
        out += "</tr>";
        before = &step.states;
    }
    out + "</tbody></table></div>"
}

fn diagram(steps: &Steps) -> String {
    if steps.steps.iter().all(|step| step.messages.is_empty()) {
        return String::new();
    }
    let x = |node: usize| node.min(steps.nodes.len()) * LANE + LANE / 2;
    let longest = steps.steps.iter().map(|step| step.text.chars().count() + 5).max().unwrap_or(0);
    let width = steps.nodes.len().max(longest.div_ceil(LETTERS_OF_A_LANE)) * LANE;
    let (mut rows, mut y) = (String::new(), ROW);
    for (number, step) in (1..).zip(&steps.steps) {
        // A step that is only a message needs no title beside its arrow.
        let is_message = !step.is_fault && step.messages.len() == 1;
        if !is_message {
            let class = if step.is_fault { "fault" } else { "step" };
            let (top, line, text) = (y + 6, y + 22, escaped(&step.text));
            let _ = write!(
                rows,
                "<g class=\"{class}\"><rect y=\"{top}\" width=\"{width}\" height=\"22\"/>\
                 <text x=\"6\" y=\"{line}\">{number}. {text}</text></g>"
            );
            y += ROW + 4;
        }
        for (from, to, name) in &step.messages {
            y += ROW;
            let (from, to, line, name) = (x(*from), x(*to), y - 9, escaped(name));
            let (left, wing) = (from.min(to) + 10, if from < to { -7 } else { 7 });
            let number = if is_message { format!("{number}. ") } else { String::new() };
            let _ = write!(
                rows,
                "<path d=\"M{from} {}H{to}m{wing} -4l{} 4l{wing} 4\"/><text x=\"{left}\" y=\"{line}\">{number}{name}</text>",
                y - 4,
                -wing
            );
        }
    }
    let height = y + 10;
    let lanes = steps.nodes.iter().enumerate().map(|(node, name)| {
        let (x, name) = (x(node), escaped(name));
        format!("<line x1=\"{x}\" x2=\"{x}\" y1=\"22\" y2=\"{height}\"/><text class=\"node\" x=\"{x}\" y=\"15\">{name}</text>")
    });
    format!(
        "<div class=\"wide\"><svg class=\"sequence\" role=\"img\" aria-label=\"the messages in their order\" \
         width=\"{width}\" height=\"{height}\">{}{rows}</svg></div>",
        String::from_iter(lanes)
    )
}
