//! Parameters and headers with which Nacos selects another operation at the same method and path.
//!
//! An endpoint lists those whose operation muster does not offer. A request with one of them is answered with 501 before its handler
//! runs. Otherwise the handler would do what the sender has not asked for, such as to remove a configuration instead of its beta release.

use crate::failure::Failure;
use hyper::header::HeaderMap;
use muster_wire::Form;
use std::fmt;

/// An operation that muster does not offer, and how a request selects it.
#[derive(Clone, Copy, Debug)]
pub struct Unsupported {
    name: &'static str,
    trigger: Trigger,
    why: &'static str,
}

/// Blank values select nothing, because clients send them by default.
#[derive(Clone, Copy, Debug)]
enum Trigger {
    /// The parameter is true, in any spelling.
    Flag,
    /// The parameter has a value. If it is repeated, a blank one does not hide the others.
    Parameter,
    /// The header has a value.
    Header,
}

impl Unsupported {
    /// Selected by a parameter that is true.
    pub const fn flag(name: &'static str, why: &'static str) -> Self {
        let trigger = Trigger::Flag;
        Self { name, trigger, why }
    }

    /// Selected by a parameter that is not blank.
    pub const fn parameter(name: &'static str, why: &'static str) -> Self {
        let trigger = Trigger::Parameter;
        Self { name, trigger, why }
    }

    /// Selected by a header that is not blank.
    pub const fn header(name: &'static str, why: &'static str) -> Self {
        let trigger = Trigger::Header;
        Self { name, trigger, why }
    }

    fn is_selected(&self, form: &Form<'_>, headers: &HeaderMap) -> bool {
        match self.trigger {
            Trigger::Flag => form.strict_flag(self.name) == Ok(Some(true)),
            Trigger::Parameter => form.all(self.name).any(|value| !value.trim().is_empty()),
            Trigger::Header => {
                let mut values = headers.get_all(self.name).iter();
                values.any(|value| !value.as_bytes().trim_ascii().is_empty())
            }
        }
    }
}

/// Names the parameter or header, for the OpenAPI document.
impl fmt::Display for Unsupported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.trigger {
            Trigger::Flag => write!(f, "`{}=true`", self.name),
            Trigger::Parameter => write!(f, "`{}`", self.name),
            Trigger::Header => write!(f, "the header `{}`", self.name),
        }
    }
}

/// Fails if a request selects one of these operations.
pub fn refuse(operations: &[Unsupported], form: &Form<'_>, headers: &HeaderMap) -> Result<(), Failure> {
    match operations.iter().find(|operation| operation.is_selected(form, headers)) {
        Some(selected) => Err(Failure::NotOffered(selected.why)),
        None => Ok(()),
    }
}
