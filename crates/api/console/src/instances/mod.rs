//! Finds instances by their host, explains their state, registers one, and changes one or several of them.

pub(crate) mod address;
mod drain;
mod many;
mod one;
mod register;
pub(crate) mod routes;
mod selection;
mod texts;
mod undo;
mod why;
