//! The properties of a user's program: what turns their checks on, and the results of those checks.

use crate::Property;

impl Property {
    /// The property of a user's program that has this name.
    pub fn of_program(name: &str) -> Option<Property> {
        Property::from_name(name).filter(|property| property.is_of_program())
    }

    /// Whether it is a property of a user's program, and not of the cluster and its workloads.
    pub fn is_of_program(self) -> bool {
        self.kind() == crate::PropertyKind::Program
    }

    /// The part of a scenario that turns the check of a program's property on. `None` for the other properties.
    pub fn enabled_by(self) -> Option<&'static str> {
        Some(match self {
            Property::AtLeastOnce => "a delivery's `guarantee`",
            Property::AtMostOnce => "a delivery's `guarantee`",
            Property::DeliveryChecked => "any delivery",
            Property::Expect => "`must` or `sometimes`",
            Property::FilteredOut => "a delivery's `filter`",
            Property::LastValue => "a delivery's `last_value`",
            Property::OrderPerKey => "a delivery's `order_per_key`",
            Property::Program => "any command or app",
            Property::SilentLoss => "`healthy_records`, which a hunt sets",
            Property::Verify => "an app's `verify`",
            _ => return None,
        })
    }

    /// Whether further output can end its violation, so that a check must wait for that.
    pub fn awaits_output(self) -> bool {
        matches!(self, Property::AtLeastOnce | Property::LastValue)
    }
}

/// The result of one check of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProgramCheck {
    /// What was checked.
    pub property: Property,
    /// The number of input records that the check covers.
    pub cases: usize,
    /// The violation in a sentence. `None` if the property held.
    pub violation: Option<String>,
}

impl ProgramCheck {
    /// A result.
    pub fn new(property: Property, cases: usize, violation: Option<String>) -> ProgramCheck {
        ProgramCheck { property, cases, violation }
    }
}
