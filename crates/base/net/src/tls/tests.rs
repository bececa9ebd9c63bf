//! TLS handshakes over loopback, with certificates that the tests create.

mod accepting;
mod members;
mod renewal;
