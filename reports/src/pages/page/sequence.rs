//! The path of a record as a sequence diagram. Its labels are HTML, so that they wrap on a narrow screen.

use maud::{Html, html};

use crate::{PathRow, RecordPath};

pub(super) fn diagram(path: &RecordPath) -> Html {
    let steps = path.rows.iter().filter_map(|row| Some((row, row.harmed.as_ref().or(row.compared.as_ref())?)));
    let mut lanes = Vec::<&String>::new();
    for name in steps.clone().flat_map(|(_, step)| step.peer.iter().chain([&step.process])) {
        lanes.extend((!lanes.contains(&name)).then_some(name));
    }
    let middle =
        |name| (lanes.iter().take_while(|lane| **lane != name).count() as f64 + 0.5) * 100.0 / lanes.len() as f64;
    let compared = path.compared.as_deref().unwrap_or_default();
    let rows = steps.enumerate().map(|(index, (row, step))| {
        let [own, peer] = [&step.process, step.peer.as_ref().unwrap_or(&step.process)].map(middle);
        let direction = match step.peer {
            None => "event",
            Some(_) if (own < peer) == step.is_read => "left",
            Some(_) => "right",
        };
        let (class, label) = match row {
            PathRow { harmed: None, .. } => ("absent", format!("only for {compared}:")),
            PathRow { compared: None, .. } if path.compared.is_some() => ("extra", format!("{:.3} s", step.time_s)),
            PathRow { differs: true, .. } => ("extra", format!("{:.3} s", step.time_s)),
            _ => ("same", format!("{:.3} s", step.time_s)),
        };
        let other = row.compared.as_ref().filter(|_| row.differs);
        let called_at = row.harmed.as_ref().map(|own| format!("{:.3}", own.time_s));
        let extent = format!("margin-left:{:.2}%;width:{:.2}%", own.min(peer), (own - peer).abs());
        html! {
            li class=(class) data-call-at=[called_at] {
                p {
                    @if path.first_difference == Some(index) { strong { "First difference:" } " " }
                    span class="hint" { (label) } " " (step.process) " " (step.text) " "
                    code { (step.code.as_deref().unwrap_or_default()) }
                    @if let Some(other) = other { br; span class="hint" { "for " (compared) ":" } " " (other.text) }
                }
                div class=(direction) style=(extent) {}
            }
        }
    });
    html! {
        div class="sequence" style={ "--lanes:" (lanes.len()) } {
            p {
                "The path of " strong { (path.harmed) } "."
                @if path.compared.is_some() {
                    " It is compared with " (compared) ". Orange steps happen only to the harmed record or end "
                    "differently for it, and dashed ones happen only to the other."
                }
            }
            div class="lanes" { @for name in &lanes { b { (name) } } }
            ol { @for row in rows { (row) } }
        }
    }
}
