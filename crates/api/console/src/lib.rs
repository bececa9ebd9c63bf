//! The web console.
//!
//! A function in `handlers` fills a view such as [`ServicesPage`], and the pure function `render` returns its HTML.
//! `maud` escapes every text, so names
//! and metadata of hostile clients are shown as they are.
//!
//! - A [`Frame`] surrounds each page: navigation, the state of the cluster, the options of the visitor.
//! - [`Texts`] has all texts in all languages.
//! - `configs` has the pages for configurations.
//! - [`STYLE`] and [`SCRIPT`] are inside the binary.
//!
//! Every page works without the script. The content security policy allows no inline script and no `style` attribute.

mod access;
mod address;
mod ask;
mod assets;
mod bars;
mod basis;
mod changes;
mod checks;
mod compare;
mod configs;
mod connect;
mod drain;
mod examples;
mod format;
mod handlers;
mod hour;
mod icons;
mod layout;
mod many;
mod map;
mod members;
mod metadata;
mod migration;
mod namespaces;
mod new_service;
mod nodes;
mod notice;
mod number;
mod page;
mod password;
mod permissions;
mod reasons;
mod secrets;
mod service;
mod services;
mod statistics;
mod subscribers;
mod switcher;
mod switches;
mod target;
mod texts;
mod tokens;
mod trace;
mod traces;
mod why;

pub use access::{
    AccessPage, AccessRows, AccountKind, AccountQuestion, ClientRow, EventRow, RoleRow, UserRow, client_secret,
    delete_account,
};
pub use address::AddressPage;
pub use ask::{Act, InstanceQuestion, delete_service};
pub use assets::{Asset, SCRIPT, SCRIPT_PATH, STYLE, STYLE_PATH, compressed};
pub use changes::{ChangeList, ChangePage, ChangeRow, ChangedValue, ChangesPage, Delivery, DeliveryRow, Told};
pub use checks::{CheckQuestion, CheckView};
pub use compare::{ComparePage, DifferenceRow, Listed};
pub use connect::ConnectPage;
pub use drain::{DrainPage, Serving};
pub use examples::{Connection, Library};
pub use handlers::{RegisteredBy, api};
pub use many::{Effect, ManyQuestion};
pub use map::{MapEdge, MapNode, MapPage, MapQuery, Relation};
pub use maud::Markup;
pub use members::{NewNode, NodeRemoval};
pub use namespaces::{NamespaceQuestion, NamespaceView, NamespacesPage, delete_namespace};
pub use new_service::NewService;
pub use nodes::{NodeRow, NodeState, NodesPage, transfer_leader};
pub use notice::{Notice, Refused, SignIn, to_sign_in};
pub use page::{ClusterStrip, Frame, Options, Section, Theme, Visitor};
pub use password::change_password;
pub use secrets::{new_client_secret, new_signing_keys};
pub use service::{InstanceRow, ServicePage, SettingsView, Tab};
pub use services::{Cause, ServiceRow, ServicesPage, ServicesQuery};
pub use statistics::StatisticsPage;
pub use subscribers::SubscriberRow;
pub use switcher::{Finder, NamespaceRow};
pub use switches::{SwitchQuestion, SwitchRow, SwitchesPage};
pub use target::{ManyAct, Target, page_of};
pub use texts::Texts;
pub use tokens::{TokenRow, end_tokens};
pub use trace::{SpanEvent, SpanRow, TracePage};
pub use traces::{MissingSpans, TraceRow, TracesPage, TracesQuery};
pub use why::WhyPage;
