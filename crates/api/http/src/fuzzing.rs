//! The HTTP server on a connection in memory, for the fuzz targets.

use crate::Config;
use crate::api::Api;
use crate::connections::HEAD_BYTES_MAX;
use crate::metrics::HTTP_PANICS;
use crate::service::HttpService;
use crate::stage::{Node, ServerState};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use muster_auth::Auth;
use muster_model::Networks;
use muster_naming::Naming;
use muster_runtime::{Clock, SourceShare};
use std::convert::Infallible;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const BODY_BYTES_MAX: usize = 64 * 1_024;

pub struct FuzzedHttp(HttpService);

impl FuzzedHttp {
    /// A server that serves. Has to be called within a runtime.
    pub fn new(naming: Naming, auth: Auth, clock: Clock, apis: impl FnOnce(&Arc<ServerState>) -> Vec<Api>) -> Self {
        let config = Config {
            access: muster_auth::Mode::Open,
            listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
            is_only_local: false,
            also_listen: None,
            prefix: "/nacos".to_owned(),
            body_bytes_max: BODY_BYTES_MAX,
            request_bytes_max: 1 << 20,
            connections_max: 1,
            page_rows_max: crate::PAGE_ROWS_MAX,
            source_share: SourceShare::default(),
            allowed_origins: Vec::new(),
            span_networks: Networks::default(),
            write_timeout: Duration::from_secs(3),
            version: "0".to_owned(),
            standalone: true,
            set_log_level: |_, _| Ok(()),
            tls: None,
        };
        let service = HttpService::new(config, clock, Vec::new());
        service.advance(Node::Serving { naming, auth }, apis(&service.state));
        Self(service)
    }

    /// The response to a client that sends these bytes and then closes its sending side.
    pub async fn answer(&self, sent: &[u8]) -> Vec<u8> {
        let (ours, mut theirs) = tokio::io::duplex(64 * 1_024);
        let client = &self.0.limits.open(SocketAddr::from(([10, 0, 0, 5], 51_234)));
        let service = service_fn(|request| async move { Ok::<_, Infallible>(self.0.respond(request, client).await) });
        let connection = http1::Builder::new()
            .max_buf_size(HEAD_BYTES_MAX)
            .half_close(true)
            .serve_connection(TokioIo::new(ours), service);
        let client = async {
            let mut answer = Vec::new();
            // Fails if the server refuses the request before it has read all of it.
            let _ = theirs.write_all(sent).await;
            let _ = theirs.shutdown().await;
            let _ = theirs.read_to_end(&mut answer).await;
            answer
        };
        let (_, answer) = tokio::join!(connection, client);
        answer
    }

    /// The number of panics in handlers, over all servers of this process.
    pub fn panics() -> u64 {
        HTTP_PANICS.get()
    }
}
