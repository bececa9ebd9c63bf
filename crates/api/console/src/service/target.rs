//! The instances that a page is about, and what can be done to several of them.

use crate::html::Texts;
use crate::html::format::{hidden_fields, link};
use crate::request::key::{key_parameters, service_link};
use maud::Html;
use muster_model::ServiceKey;
use muster_operations::latest_edits::LatestEdit;

/// The most addresses in a title.
const TITLED_MAX: usize = 3;

/// Instances, as the address of a page names them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Target {
    /// Some instances of a service, by their addresses.
    OfService(ServiceKey, Vec<String>),
    /// All instances at a host, or at `host:port`, in all namespaces.
    AtHost(String),
}

impl Target {
    /// The instances that an edit has changed.
    pub(crate) fn of_edit(service: &ServiceKey, edit: &LatestEdit) -> Self {
        let addresses = edit.reversals.iter().map(|it| it.address.clone());
        Target::OfService(service.clone(), addresses.collect())
    }

    fn parameters(&self) -> Vec<(&str, &str)> {
        match self {
            Target::OfService(service, addresses) => {
                let addresses = addresses.iter().map(|address| ("address", address.as_str()));
                key_parameters(service).into_iter().chain(addresses).collect()
            }
            Target::AtHost(host) => vec![("host", host.as_str())],
        }
    }

    /// The address of a page about these instances.
    pub(crate) fn link(&self, page: &str) -> String {
        link(page, &self.parameters())
    }

    /// Hidden fields that name them.
    pub(crate) fn fields(&self) -> Html {
        hidden_fields(&self.parameters())
    }

    /// The page that lists them.
    pub(crate) fn page(&self) -> String {
        match self {
            Target::OfService(service, _) => service_link(service),
            Target::AtHost(_) => self.link("address"),
        }
    }

    /// What they have in common: the name of the service, or the host.
    pub(crate) fn name(&self) -> &str {
        match self {
            Target::OfService(service, _) => service.name().as_str(),
            Target::AtHost(host) => host,
        }
    }

    /// The addresses, for a title.
    pub(crate) fn title(&self) -> String {
        match self {
            Target::OfService(_, addresses) if addresses.len() > TITLED_MAX => {
                let more = addresses.len() - TITLED_MAX;
                format!("{} +{more}", addresses[..TITLED_MAX].join(", "))
            }
            Target::OfService(_, addresses) => addresses.join(", "),
            Target::AtHost(host) => host.clone(),
        }
    }
}

/// What can be done to several instances at once.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum BatchAction {
    Disable,
    Enable,
    Weight,
    Metadata,
    Deregister,
}

impl BatchAction {
    pub(crate) const ALL: [BatchAction; 5] = [
        BatchAction::Disable,
        BatchAction::Enable,
        BatchAction::Weight,
        BatchAction::Metadata,
        BatchAction::Deregister,
    ];

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            BatchAction::Disable => "disable",
            BatchAction::Enable => "enable",
            BatchAction::Weight => "weight",
            BatchAction::Metadata => "metadata",
            BatchAction::Deregister => "deregister",
        }
    }

    /// Parses what [`BatchAction::as_str`] returns.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|act| act.as_str() == text)
    }

    /// The button that asks whether to do it.
    pub(crate) fn ask(self, texts: Texts) -> &'static str {
        match self {
            BatchAction::Disable => texts.disable_ask(),
            BatchAction::Enable => texts.enable_ask(),
            BatchAction::Weight => texts.weight_ask(),
            BatchAction::Metadata => texts.metadata_ask(),
            BatchAction::Deregister => texts.deregister_ask(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{GroupName, NamespaceId, ServiceName};

    #[test]
    fn a_link_names_each_instance_and_a_title_the_first_ones() {
        let name = ServiceName::parse("orders").unwrap();
        let service = ServiceKey::new(NamespaceId::public(), GroupName::default_group(), name);
        let of = |count: usize| {
            let addresses = (1..=count).map(|host| format!("10.0.0.{host}:80"));
            Target::OfService(service.clone(), addresses.collect())
        };
        assert_eq!(of(1).link("drain"), "drain?name=orders&address=10.0.0.1%3A80");
        assert_eq!(of(2).title(), "10.0.0.1:80, 10.0.0.2:80");
        assert_eq!(of(5).title(), "10.0.0.1:80, 10.0.0.2:80, 10.0.0.3:80 +2");
        assert_eq!(
            Target::AtHost("10.0.0.1".to_owned()).link("drain"),
            "drain?host=10.0.0.1"
        );
    }
}
