//! The connection of a 2.x or 3.x client, made of HTTP/2 and Nacos's payloads without generated code. A test sees every
//! frame and can leave out what a real client does.

mod client;
mod frames;

pub use client::{GrpcClient, Heard, list_of, naming_setup};
pub use frames::{Frames, encode, encode_as};
