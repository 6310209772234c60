//! Catches panics in a run, with their location, and keeps them off the terminal.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;

thread_local! {
    static CATCHING: Cell<bool> = const { Cell::new(false) };
    static PLACE: RefCell<String> = const { RefCell::new(String::new()) };
}

/// A panic that was caught.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Panic {
    message: String,
    /// Its file and line.
    place: String,
}

impl fmt::Display for Panic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.message, self.place)
    }
}

/// Calls `work`. If it panics, nothing is printed and the panic is the error.
pub(crate) fn caught<T>(work: impl FnOnce() -> T) -> Result<T, Panic> {
    static HOOK: Once = Once::new();
    HOOK.call_once(install_hook);
    let outer = CATCHING.replace(true);
    let done = catch_unwind(AssertUnwindSafe(work));
    CATCHING.set(outer);
    done.map_err(|payload| Panic { message: message_of(&*payload).to_owned(), place: PLACE.take() })
}

/// Makes a panic inside [`caught`] note its place and print nothing. Other panics are printed as before.
fn install_hook() {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        if CATCHING.get() {
            let place = info.location().map(|place| format!("{}:{}", place.file(), place.line()));
            PLACE.set(place.unwrap_or_default());
        } else {
            before(info);
        }
    }));
}

fn message_of(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    text.or_else(|| panic.downcast_ref::<String>().map(String::as_str)).unwrap_or("a panic without a text")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_reported_with_its_location() {
        assert_eq!(caught(|| 3), Ok(3));
        let said = caught(|| panic!("index {} of {}", 5, 3)).expect_err("it panicked").to_string();
        assert!(said.starts_with("index 5 of 3 at ") && said.contains("panics.rs:"), "{said}");
        let said = caught(|| caught(|| panic!("inner"))).expect("the outer one does not");
        assert!(said.expect_err("it panicked").to_string().starts_with("inner at "));
    }
}
