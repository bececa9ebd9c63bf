//! How a list of services is sorted.

/// The order of a list of services. Equal ones are sorted by name.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum ServiceOrder {
    /// The worst first.
    #[default]
    State,
    Name,
    /// The most instances first.
    Instances,
    /// The most subscribers first.
    Subscribers,
    /// The latest change first.
    Changed,
}

impl ServiceOrder {
    const ALL: [ServiceOrder; 5] = [
        ServiceOrder::State,
        ServiceOrder::Name,
        ServiceOrder::Instances,
        ServiceOrder::Subscribers,
        ServiceOrder::Changed,
    ];

    pub fn as_str(self) -> &'static str {
        match self {
            ServiceOrder::State => "state",
            ServiceOrder::Name => "name",
            ServiceOrder::Instances => "instances",
            ServiceOrder::Subscribers => "subscribers",
            ServiceOrder::Changed => "changed",
        }
    }

    /// Parses what [`ServiceOrder::as_str`] returns.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|order| order.as_str() == text)
    }
}
