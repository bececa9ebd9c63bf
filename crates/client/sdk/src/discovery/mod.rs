//! The discovery client: registers instances, and finds those of other services.
//!
//! Programs call the functions in [`client`]. [`worker`] is the task behind them, and describes how the parts work together.

mod address;
mod address_endpoint;
mod builder;
mod client;
mod configs;
mod configuration;
mod delta;
mod dialer;
mod disk;
mod drain;
mod due;
mod followed_settings;
mod instance;
mod login;
mod publications;
#[cfg(feature = "operator")]
pub(crate) mod raw;
mod registration;
mod server_list;
mod service;
mod session;
mod shared;
mod stored_lists;
mod subscriptions;
mod transport;
mod watched_configs;
mod worker;

pub use builder::NamingBuilder;
pub use client::Naming;
pub use configs::{ConfigWatch, Configs};
pub use drain::Drained;
pub use instance::Instance;
pub use registration::Registration;
pub use service::Service;
#[cfg(feature = "operator")]
pub(crate) use watched_configs::md5_of;
