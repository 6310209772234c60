//! A command that a client has asked to run in a container.

use std::cell::Cell;
use std::rc::Rc;

use serde_json::{Value, json};

use crate::container::Container;
use crate::names::identifier;

pub(crate) struct Exec {
    pub(crate) id: String,
    pub(crate) container: Rc<Container>,
    pub(crate) asked: Value,
    pub(crate) code: Cell<Option<i32>>,
}

impl Exec {
    pub(crate) fn new(number: usize, container: Rc<Container>, asked: Value) -> Exec {
        Exec { id: identifier(&number), container, asked, code: Cell::new(None) }
    }

    pub(crate) fn describe(&self) -> Value {
        json!({ "ID": self.id, "ContainerID": self.container.id, "ExitCode": self.code.get(), "Running": self.code.get().is_none() })
    }
}
