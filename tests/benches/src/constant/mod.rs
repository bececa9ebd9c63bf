//! Servers that return constant responses, made of the libraries below muster's own servers. They show the rate that
//! the machine, the kernel and the libraries allow.

mod grpc;
mod http;

use anyhow::Result;
use std::net::SocketAddr;

/// Serves HTTP and gRPC until the process is ended.
///
/// # Errors
/// Fails if an address is in use.
pub async fn serve(http: SocketAddr, grpc: SocketAddr) -> Result<()> {
    tokio::try_join!(http::serve(http), grpc::serve(grpc))?;
    Ok(())
}
