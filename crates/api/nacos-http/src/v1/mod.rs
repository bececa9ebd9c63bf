//! Nacos's API v1. Successful answers are text or bare JSON, failures are a status and a text.
//!
//! Later versions answer much the same in another form. They use the functions of this module.

pub(crate) mod beat;
pub(crate) mod catalog;
pub(crate) mod cluster;
pub(crate) mod console;
mod endpoints;
mod failure;
pub(crate) mod health;
pub(crate) mod instance;
pub(crate) mod list;
pub(crate) mod metadata;
pub(crate) mod namespaces;
mod notice;
pub(crate) mod operator;
mod opt_in;
mod poll_only;
pub(crate) mod service;

pub(crate) use endpoints::apis;
