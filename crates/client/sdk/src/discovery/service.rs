//! The name of a service.

use std::fmt;

/// The group of a service that does not name one.
const DEFAULT_GROUP: &str = "DEFAULT_GROUP";

/// The name of a service, in a group.
///
/// Most functions take anything that can be made a `Service`: `"orders"`, or `"PAYMENT@@orders"` with a group.
///
/// ```
/// use muster_sdk::Service;
///
/// let orders = Service::new("orders").in_group("PAYMENT");
/// assert_eq!(orders, "PAYMENT@@orders".into());
/// assert_eq!(Service::from("orders").group(), "DEFAULT_GROUP");
/// ```
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Service {
    group: String,
    name: String,
}

impl Service {
    /// Returns the service `name` in the group `DEFAULT_GROUP`.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            group: DEFAULT_GROUP.to_owned(),
            name: name.into(),
        }
    }

    /// Returns the service of the same name in another group.
    #[must_use]
    pub fn in_group(self, group: impl Into<String>) -> Self {
        Self {
            group: group.into(),
            ..self
        }
    }

    /// The name without the group.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The group.
    pub fn group(&self) -> &str {
        &self.group
    }
}

impl From<&str> for Service {
    fn from(text: &str) -> Self {
        match text.split_once("@@") {
            Some((group, name)) => Self::new(name).in_group(group),
            None => Self::new(text),
        }
    }
}

impl From<String> for Service {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl From<&Service> for Service {
    fn from(service: &Service) -> Self {
        service.clone()
    }
}

/// `GROUP@@NAME`, as Nacos writes it.
impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@@{}", self.group, self.name)
    }
}
