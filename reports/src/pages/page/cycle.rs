//! The drawing of a cycle: its transactions one below the other, and an arrow from the last back to the first.
//!
//! The colours are in `page.css`, so they follow the theme.

use maud::{Html, html};

use crate::CycleRecord;

/// The height of a transaction with its edge, in pixels.
const ROW: usize = 72;
/// The height of a transaction's box.
const BOX: usize = 28;
/// The space above the first box.
const MARGIN: usize = 8;
/// The width of a letter, rounded up.
const LETTER: usize = 8;

/// The cycle as inline SVG. Empty if there is none.
pub(super) fn drawing(cycle: &[CycleRecord]) -> Html {
    if cycle.is_empty() {
        return Html::default();
    }
    let (mut shapes, mut widest) = (Vec::new(), 0_usize);
    for (n, step) in cycle.iter().enumerate() {
        let name = format!("transaction of {} at {:.3} s", step.node, step.began_s);
        let (top, width) = (MARGIN + n * ROW, name.len() * LETTER + 20);
        widest = widest.max(width).max((step.edge.len() + 1 + step.operation.len()) * LETTER);
        let (bottom, down) = (top + BOX, ROW - BOX);
        let arrow = if n + 1 < cycle.len() {
            format!("v{down} m-5 -8 l5 8 l5 -8")
        } else {
            format!("v{down} H8 V{} H36 m-8 -5 l8 5 l-8 5", MARGIN + BOX / 2)
        };
        shapes.push(html! {
            rect x="36" y=(top) width=(width) height=(BOX) rx="6" {}
            text x="46" y=(top + 18) { (name) }
            path d={ "M60 " (bottom) " " (arrow) } {}
            text x="72" y=(bottom + 26) { tspan { (step.edge) } " " (step.operation) }
        });
    }
    let label = format!("A cycle of {} transactions", cycle.len());
    html! {
        div class="wide" {
            svg class="cycle" role="img" aria-label=(label) width=(widest + 80) height=(cycle.len() * ROW + 2 * MARGIN) {
                @for shape in shapes { (shape) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_transaction_has_a_box_and_an_arrow_with_escaped_text() {
        let step = CycleRecord { node: "<b>".into(), began_s: 0.5, edge: "<b>".into(), operation: "<b>".into() };
        let svg = drawing(&[step.clone(), step]).into_string();
        assert_eq!(["<rect", "<path", "&lt;b&gt;", "<b>"].map(|part| svg.matches(part).count()), [2, 2, 6, 0]);
        assert_eq!(drawing(&[]).into_string(), "");
    }
}
