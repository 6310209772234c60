//! The state that all requests to the stand-in share.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;

use tokio::sync::mpsc;
use tribunal_contract::SortedSet;
use tribunal_hosts::{BrokerAccess, Environment, Programs};
use tribunal_language::Image;
use tribunal_protocol::Str;

use crate::container::Container;
use crate::exec_request::Exec;
use crate::inventory::Inventory;
use crate::run::Run;

/// The containers of one stand-in, and what stands for them. Other files add its methods, by topic.
pub(crate) struct Engine {
    /// `None` for a cluster without faults and checks.
    pub(crate) run: Option<Rc<dyn Run>>,
    pub(crate) images: Vec<Image>,
    /// The variables of the run's programs.
    pub(crate) environment: Environment,
    /// The folder that has those of the containers, and the path at which programs see it.
    pub(crate) folder: (PathBuf, String),
    pub(crate) containers: RefCell<Vec<Rc<Container>>>,
    pub(crate) commands: RefCell<Vec<Rc<Exec>>>,
    pub(crate) inventory: RefCell<Inventory>,
    pub(crate) brokers: Brokers,
    /// The containers whose own command has begun, and may call tools.
    pub(crate) scripts: mpsc::UnboundedSender<Rc<Container>>,
    /// The names of the data folders that exist.
    pub(crate) databases: RefCell<SortedSet<String>>,
    pub(crate) port_of_absent_services: u16,
    /// The numbers of the ports and of the unnamed volumes so far.
    pub(crate) ports: Cell<u16>,
    pub(crate) volumes: Cell<u64>,
    pub(crate) said: RefCell<SortedSet<String>>,
}

impl Engine {
    /// An engine without containers. `folder` is the one for their files, with the path at which programs see it.
    pub(crate) fn new(
        run: Option<Rc<dyn Run>>,
        environment: Environment,
        folder: (PathBuf, String),
        scripts: mpsc::UnboundedSender<Rc<Container>>,
        port_of_absent_services: u16,
    ) -> Engine {
        Engine {
            run,
            environment,
            folder,
            scripts,
            port_of_absent_services,
            images: Vec::new(),
            containers: RefCell::default(),
            commands: RefCell::default(),
            inventory: RefCell::default(),
            brokers: Brokers::default(),
            databases: RefCell::default(),
            ports: Cell::default(),
            volumes: Cell::default(),
            said: RefCell::default(),
        }
    }

    /// Says something once, beside the verdict.
    pub(crate) fn note(&self, note: String) {
        if !self.said.borrow_mut().insert(note.clone()) {
            return;
        }
        if Programs::current().is_none() {
            eprintln!("note: {}", tribunal_language::text::one_line(&note));
        }
        if let Some(run) = &self.run {
            run.note(note);
        }
    }
}

pub(crate) type AccessAndFault = (BrokerAccess, Option<usize>);

#[derive(Default)]
pub(crate) struct Brokers {
    /// Whether the first container has settings that the brokers can get only at their start.
    pub(crate) need_new_start: Cell<bool>,
    /// Whether the user has asked nothing of the run's brokers, so that no container needs them.
    pub(crate) are_plain: Cell<bool>,
    /// The settings of the first container that they have stood for.
    pub(crate) settings: RefCell<Option<Vec<String>>>,
    /// The topics that the run had before that.
    pub(crate) own_topics: RefCell<Option<Vec<Str>>>,
    /// For one broker or with `None` for all: what containers have done to it, and the fault that does that.
    pub(crate) access: RefCell<BTreeMap<Option<u32>, AccessAndFault>>,
}
