//! The HTTP client of the commands for operators.

use crate::config::Config;
use crate::error::Error;
use crate::servers::{Answer, Call, Repeat, Servers};
use bytes::Bytes;
use hyper::Method;
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

/// Sends the requests of operators over HTTP. Clones are cheap and share the connections.
///
/// The commands of `muster` use it, such as `muster service` and `muster instance`. It knows several servers and uses one of them as
/// long as that one answers. If a server fails, the client sends the request to the next one, unless that could make a change twice.
/// Then the caller gets [`Error::OutcomeUnknown`].
///
/// - [`Client::keep_registered`] registers an ephemeral instance and sends its beats.
/// - [`Client::watch`] reports changes of a service. It receives UDP pushes and also polls, in case pushes do not
///   arrive.
///
/// Before its first call of an operator to a server, the client asks for the server's version. It fails with [`Error::ServerTooOld`] if
/// that is older than the previous release.
///
/// The client starts no tasks. Both methods only work while the caller polls their futures.
///
/// It uses Nacos's HTTP API v1 for naming, and muster's own API for operators. Types come from `muster_model` and
/// [`answers`](crate::answers).
#[derive(Clone)]
pub struct Client {
    pub(crate) servers: Arc<Servers>,
    pub(crate) timeout: Duration,
    is_strong: bool,
}

impl Client {
    /// Creates a client. It connects when it sends the first request.
    ///
    /// # Errors
    /// [`Error::BadServer`], [`Error::BadFile`].
    pub fn new(config: &Config) -> Result<Self, Error> {
        Ok(Self {
            servers: Arc::new(Servers::new(config)?),
            timeout: config.timeout,
            is_strong: false,
        })
    }

    /// Returns a client whose reads see every acknowledged persistent write. They fail at a server that reaches no majority, and then go
    /// to the next one.
    #[must_use]
    pub fn with_strong_reads(&self, is_strong: bool) -> Self {
        Self {
            is_strong,
            ..self.clone()
        }
    }

    pub(crate) async fn get(&self, path: &str, parameters: &[(&str, String)]) -> Result<Answer, Error> {
        let mut parameters = Cow::Borrowed(parameters);
        if self.is_strong {
            parameters.to_mut().push(("consistency", "strong".to_owned()));
        }
        self.call(Method::GET, path, &parameters, Repeat::Harmless).await
    }

    pub(crate) async fn call(
        &self,
        method: Method,
        path: &str,
        parameters: &[(&str, String)],
        repeat: Repeat,
    ) -> Result<Answer, Error> {
        self.call_with_timeout(method, path, parameters, repeat, self.timeout)
            .await
    }

    pub(crate) async fn call_with_timeout(
        &self,
        method: Method,
        path: &str,
        parameters: &[(&str, String)],
        repeat: Repeat,
        timeout: Duration,
    ) -> Result<Answer, Error> {
        self.servers
            .call(Call {
                method,
                path,
                parameters,
                secrets: &[],
                content: Bytes::new(),
                repeat,
                timeout,
            })
            .await
    }
}
