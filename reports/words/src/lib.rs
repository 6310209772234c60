//! Numbers, lists and durations as sentences have them. Reports and the sentences of faults share this spelling.

/// A list names this many items, and counts the rest.
const LISTED: usize = 4;

/// A number with commas between thousands.
pub fn thousands(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `1 fault`, `1,200 faults`.
pub fn count(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", thousands(count), if count == 1 { "" } else { "s" })
}

/// `a, b and c`.
pub fn list(items: impl IntoIterator<Item = impl ToString>) -> String {
    let mut items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    if items.len() > LISTED + 1 {
        let rest = items.split_off(LISTED).len();
        items.push(format!("{rest} more"));
    }
    match items.pop() {
        Some(last) if !items.is_empty() => format!("{} and {last}", items.join(", ")),
        only => only.unwrap_or_default(),
    }
}

/// A share of 1 in percent. It is rounded down, and has as many digits as it needs not to look like 100%.
pub fn percent(share: f64) -> String {
    let digits = (1..4).find(|digits| share * 100.0 < 100.0 - 10_f64.powi(-digits)).unwrap_or(4);
    let scale = 10_f64.powi(digits);
    format!("{}%", (share * 100.0 * scale + 1e-6).floor() / scale)
}

/// A duration in the unit that suits it.
pub fn duration(seconds: f64) -> String {
    match seconds {
        // A time that was measured must not read as none.
        5e-5..=5e-4 => format!("{:.1} ms", seconds * 1e3),
        ..0.9995 => format!("{:.0} ms", seconds * 1e3),
        _ => format!("{seconds:.1} s"),
    }
}
