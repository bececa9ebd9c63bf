//! The APIs of Nacos 1.x, 2.x and 3.x.

pub(crate) mod ai;
mod catalog;
pub(crate) mod clients;
pub(crate) mod configs;
pub(crate) mod history;
pub(crate) mod instances;
pub(crate) mod members;
pub(crate) mod network;
mod server;
pub(crate) mod services;
mod session;

pub(crate) use catalog::Catalog;
pub(crate) use server::{Nacos, Source};
pub(crate) use session::{Caller, Message, Session};
