//! Generates [`Action`] from the list of fault types, and answers what concerns several types.

use crate::faults::types::{Power, Stop};
use crate::faults::{Action, Family, FaultType, Symptom};

/// Something that is done once for each type of fault, in the order of the list.
pub(crate) trait EachType {
    fn visit<T: FaultType>(&mut self);
}

/// Defines [`Action`] with a variant for each type. Each method passes the question on to that type.
macro_rules! actions {
    ($($variant:ident($type:ident),)*) => {
        /// What a fault does.
        #[derive(Clone, Debug, PartialEq, Eq, Hash)]
        pub enum Action {
            $(
                #[doc = concat!("See [`", stringify!($type), "`].")]
                $variant($type),
            )*
        }

        $(impl From<$type> for Action {
            fn from(action: $type) -> Action {
                Action::$variant(action)
            }
        })*

        impl Action {
            /// The profiles of all types.
            pub const PROFILES: &[Profile] = &[$($type::PROFILE),*];

            pub(crate) fn for_each_type(visitor: &mut impl EachType) {
                $(visitor.visit::<$type>();)*
            }

            /// The facts that hold for every fault of its type.
            pub fn profile(&self) -> &'static Profile {
                match self { $(Action::$variant(_) => &$type::PROFILE,)* }
            }

            /// The nodes that it names, in a fixed order.
            pub fn targets(&self) -> Vec<&Target> {
                match self { $(Action::$variant(action) => action.targets(),)* }
            }

            /// The targets in the order of [`Action::targets`], for replacing them.
            pub fn targets_mut(&mut self) -> Vec<&mut Target> {
                match self { $(Action::$variant(action) => action.targets_mut(),)* }
            }

            /// The features that a world needs for it.
            pub fn needs(&self) -> Vec<Need> {
                match self { $(Action::$variant(action) => action.needs(),)* }
            }

            /// What happens when it begins.
            pub fn sentence(&self, scene: &Scene) -> String {
                match self { $(Action::$variant(action) => action.sentence(scene),)* }
            }

            /// A simpler form, which the shrinker tries. `None` if there is none.
            pub fn milder(&self) -> Option<Action> {
                match self { $(Action::$variant(action) => action.milder().map(Action::$variant),)* }
            }

            /// Its table without the keys that have their defaults, except those in `kept`.
            pub(crate) fn brief_table(&self, kept: &[&str]) -> String {
                match self { $(Action::$variant(action) => crate::syntax::keys::write_brief(action, kept),)* }
            }

            pub(crate) fn own_length(&self, cluster: &Cluster) -> Span {
                match self { $(Action::$variant(action) => action.own_length(cluster),)* }
            }

            pub(crate) fn complete(self, reading: &mut Reading<'_>) -> Option<Action> {
                match self { $(Action::$variant(action) => action.complete(reading).map(Action::$variant),)* }
            }

            pub(crate) fn check(&self, checks: &mut Checks<'_>) {
                match self { $(Action::$variant(action) => action.check(checks),)* }
            }

            /// Shows the key of every type to a visitor. The key of `action` has its value, and a reader sets `action`.
            pub(crate) fn keys(action: &mut Option<Action>, visitor: &mut impl Visitor) {
                $(
                    let mut value = match &*action {
                        Some(Action::$variant(value)) => Some(value.clone()),
                        _ => None,
                    };
                    visitor.key($type::PROFILE.key, $type::PROFILE.summary, &mut value);
                    if let Some(value) = value {
                        *action = Some(Action::$variant(value));
                    }
                )*
            }
        }
    };
}
pub(super) use actions;

impl Action {
    /// Its key in a file.
    pub fn name(&self) -> &'static str {
        self.profile().key
    }

    /// What it happens to.
    pub fn family(&self) -> Family {
        self.profile().family
    }

    /// What others notice of it.
    pub fn symptom(&self) -> Symptom {
        self.profile().symptom
    }

    /// Whether it makes the syncs of a disk wait.
    pub fn delays_disk(&self) -> bool {
        self.family() == Family::Disk && matches!(self.symptom(), Symptom::Hang | Symptom::Slowness)
    }

    /// Whether it makes a process stand still.
    pub fn freezes_process(&self) -> bool {
        self.family() == Family::Process && self.symptom() == Symptom::Hang
    }

    /// How it stops processes, if it does.
    pub fn stop(&self) -> Option<Stop> {
        match self {
            Action::Crash(crash) if crash.power == Power::Lost => Some(Stop::PowerLoss),
            Action::Crash(_) => Some(Stop::Kill),
            Action::RestartLoop(restarts) => Some(restarts.stop),
            Action::RollingRestart(restarts) => Some(restarts.stop),
            Action::Shutdown(_) => Some(Stop::Clean),
            _ => None,
        }
    }

    /// The names and values of the broker settings that it changes.
    pub fn broker_settings(&self) -> impl Iterator<Item = (&String, &String)> {
        let settings = match self {
            Action::AlterBroker(alter) => Some(&alter.settings.0),
            _ => None,
        };
        settings.into_iter().flatten()
    }
}
