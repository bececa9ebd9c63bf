//! The settings of a node.
//!
//! [`Layers`] reads them from defaults, a file, the environment and flags, in this order, and reports wrong ones with
//! their source. [`Settings::check`] checks the values. Further methods of [`Settings`] create the configuration of
//! each crate.

mod backup;
mod check;
mod console;
mod dns;
mod drains;
mod egress;
mod issuers;
mod layers;
mod ldap;
pub(crate) mod log_filter;
mod member_list;
mod parts;
mod peer;
mod peer_port;
mod pods;
mod print;
mod reported;
mod section;
mod sites;
mod spelling;
mod suggestion;
mod timing;
mod tls;
mod tree;

pub use check::Problem;
pub use layers::{Layers, LoadError};
pub(crate) use member_list::GRPC_PORT_OFFSET;
pub use member_list::{MemberList, MemberListError};
pub use peer::PeerSettings;
pub use print::{changed_keys, config_page, print_effective};
pub use sites::SitesSettings;
pub use tls::{TlsMode, TlsSettings};
pub use tree::{
    AccessMode, EphemeralSettings, EurekaSettings, GrpcSettings, HttpSettings, LogFormat, LogSettings,
    MembershipSettings, NamingSettings, PersistentSettings, PushSettings, RaftSettings, RaftSync, Settings,
    ShutdownSettings, SourceSettings, TracingSettings, UdpSettings, WebhookSettings,
};
