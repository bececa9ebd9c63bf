//! A connection of the load generator.

use super::scenario::Protocol;
use crate::{grpc, http};
use anyhow::Result;
use std::net::SocketAddr;

pub(super) enum Line {
    Http(http::Connection),
    Grpc(Box<grpc::Client>),
}

impl Line {
    pub(super) async fn open(protocol: Protocol, server: SocketAddr) -> Result<Self> {
        Ok(match protocol {
            Protocol::Http => Self::Http(http::Connection::open(server).await?),
            Protocol::Grpc => Self::Grpc(Box::new(grpc::Client::connect(server, None).await?)),
            // A call that fails has no message.
            Protocol::Etcd => Self::Grpc(Box::new(
                grpc::Client::open(server, None, "/etcdserverpb.KV/Put", b"").await?,
            )),
        })
    }

    /// Sends a request. Returns whether its answer is successful.
    pub(super) async fn call(&mut self, request: &[u8]) -> Result<bool> {
        match self {
            Self::Http(connection) => Ok(connection.exchange(request).await? == 200),
            Self::Grpc(client) => client.exchange(request).await,
        }
    }
}
