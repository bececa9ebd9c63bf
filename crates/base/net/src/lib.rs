//! What all listeners of this node share.
//!
//! - [`tls`]: TLS and plaintext on one port, and certificates that are renewed while the node runs.
//! - [`listener`]: how the TCP listeners are bound, and how they accept.
//! - [`main_port`]: HTTP and gRPC on one port.
//! - [`proxies`]: the addresses of clients behind a proxy.
//! - [`limiter`], [`client_stream`] and [`timer`]: limits on the number and on the idle time of connections.
//! - [`request_bytes`]: a limit on the memory of requests that arrive slowly.
//! - [`request_rate`]: a limit on the requests of one address in a second.
//! - [`catch_panic`] and [`timeout`]: limits on one request.
//! - [`fair_queue`]: a queue for requests that read many services.
//! - [`readiness`]: whether the node serves, cheap enough to ask at every request.
//! - [`silence`]: whether the machine at the other end of a connection is gone.
//! - [`connections`]: the clients' long-lived connections, as other listeners see them.

pub mod catch_panic;
pub mod client_stream;
pub mod connections;
pub mod fair_queue;
pub mod limiter;
pub mod link;
pub mod listener;
pub mod main_port;
pub mod metrics;
pub mod proxies;
pub mod readiness;
pub mod request_bytes;
pub mod request_rate;
pub mod silence;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod timeout;
pub mod timer;
pub mod tls;
