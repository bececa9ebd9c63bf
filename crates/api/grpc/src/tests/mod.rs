//! The server on loopback, with tonic's client.

mod access;
mod asking;
mod client;
mod connecting;
mod cut_off;
mod draining;
mod ending;
mod hostile;
mod idle;
mod naming;
mod pushing;
mod rig;
