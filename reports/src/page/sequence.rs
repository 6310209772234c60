//! The path of a record as a sequence diagram. Its labels are HTML, so that they wrap on a narrow screen.

use super::html::escaped;
use crate::{PathRow, RecordPath};

pub(super) fn diagram(path: &RecordPath) -> String {
    let steps = path.rows.iter().filter_map(|row| Some((row, row.harmed.as_ref().or(row.compared.as_ref())?)));
    let mut lanes = Vec::<&String>::new();
    for name in steps.clone().flat_map(|(_, step)| step.peer.iter().chain([&step.process])) {
        lanes.extend((!lanes.contains(&name)).then_some(name));
    }
    let middle =
        |name| (lanes.iter().take_while(|lane| **lane != name).count() as f64 + 0.5) * 100.0 / lanes.len() as f64;
    let compared = escaped(path.compared.as_deref().unwrap_or_default());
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
        let other =
            other.map(|other| format!("<br><span class=\"hint\">for {compared}:</span> {}", escaped(&other.text)));
        let time = row.harmed.as_ref().map_or(String::new(), |own| format!(" data-call-at=\"{:.3}\"", own.time_s));
        format!(
            "<li class=\"{class}\"{time}><p>{}<span class=\"hint\">{label}</span> {} {} <code>{}</code>{}</p>\
             <div class=\"{direction}\" style=\"margin-left:{:.2}%;width:{:.2}%\"></div></li>",
            if path.first_difference == Some(index) { "<strong>First difference:</strong> " } else { "" },
            escaped(&step.process),
            escaped(&step.text),
            escaped(step.code.as_deref().unwrap_or_default()),
            other.unwrap_or_default(),
            own.min(peer),
            (own - peer).abs()
        )
    });
    let legend = path.compared.as_ref().map(|_| format!(" It is compared with {compared}. Orange steps happen only to the harmed record or end differently for it, and dashed ones happen only to the other."));
    format!(
        "<div class=\"sequence\" style=\"--lanes:{}\"><p>The path of <strong>{}</strong>.{}</p><div class=\"lanes\">{}</div><ol>{}</ol></div>",
        lanes.len(),
        escaped(&path.harmed),
        legend.unwrap_or_default(),
        String::from_iter(lanes.iter().map(|name| format!("<b>{}</b>", escaped(name)))),
        String::from_iter(rows)
    )
}
