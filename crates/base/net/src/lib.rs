//! The network code that all listeners of a node share.
//!
//! - [`tls`]: TLS and plaintext on one port, and certificates that are renewed while the node runs.
//! - [`listener`]: binds the TCP listeners and accepts connections.
//! - [`main_port`]: HTTP and gRPC on one port.
//! - [`proxies`]: the addresses of clients behind a proxy.
//! - [`limiter`], [`client_stream`] and [`timer`]: limits on the number and on the idle time of connections.
//! - [`request_bytes`]: a limit on the memory of requests that arrive slowly.
//! - [`request_rate`]: a rate limit for each client address, in requests per second.
//! - [`catch_panic`] and [`timeout`]: handle a request whose handler panics or takes too long.
//! - [`fair_queue`]: a queue for requests that read many services.
//! - [`cut_off`]: when a node without a majority asks a client to try another node.
//! - [`silence`]: detects that the machine at the other end of a connection is gone.
//! - [`connections`]: the clients' long-lived connections, as other listeners see them.

pub mod catch_panic;
pub mod client_stream;
pub mod connections;
pub mod cut_off;
pub mod fair_queue;
pub mod limiter;
pub mod link;
pub mod listener;
pub mod main_port;
pub mod metrics;
pub mod proxies;
pub mod request_bytes;
pub mod request_rate;
pub mod silence;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod timeout;
pub mod timer;
pub mod tls;
