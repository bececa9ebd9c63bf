//! The servers of a directory, and the choice among them.

use crate::config::{Config, Server};
use crate::connection::Connection;
use crate::error::Error;
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tokio_rustls::rustls::ClientConfig;

/// The pause after a server has refused the password of the account for searches. A few failures in a row can lock that account, and
/// so stop the logins at all nodes. Only that server is paused: it may be a replica that has not got a new password yet.
const WRONG_PASSWORD_PAUSE: Duration = Duration::from_secs(600);

/// The servers that a check calls.
#[derive(Clone, Copy, Debug)]
pub enum Servers {
    /// For an operator who may just have corrected the password.
    All,
    /// For a check that repeats by itself. A server that has lately refused the password gets no further attempt.
    NotPaused,
}

#[derive(Debug)]
pub struct Directory {
    config: Config,
    tls: Arc<ClientConfig>,
    /// For each server, whether its last use has failed.
    has_failed: Vec<AtomicBool>,
    /// For each server, when it has refused that password, unless it has accepted it since.
    refusals: Vec<Mutex<Option<(Instant, Error)>>>,
}

impl Directory {
    /// Does not connect yet.
    ///
    /// # Errors
    /// The file of the certificate authority cannot be read.
    pub fn new(config: Config) -> Result<Self, Error> {
        let tls = muster_certificates::client_config(config.authority.as_deref(), None);
        Ok(Self {
            tls: Arc::new(tls.map_err(|error| Error::Other(format!("ldap.authority: {error}")))?),
            has_failed: config.servers.iter().map(|_| AtomicBool::new(false)).collect(),
            refusals: config.servers.iter().map(|_| Mutex::default()).collect(),
            config,
        })
    }

    /// Connects to the first server that answers. Servers whose last use has failed are tried last.
    ///
    /// # Errors
    /// No server answers. The error has the reason for each one.
    pub async fn connect(&self) -> Result<Connection<'_>, Error> {
        let mut order: Vec<_> = (0..self.config.servers.len()).collect();
        order.sort_by_cached_key(|index| self.has_failed[*index].load(Ordering::Relaxed));
        let mut reasons = Vec::new();
        for index in order {
            match self.open_unless_paused(index).await {
                Ok(connection) => return Ok(connection),
                Err(error) => reasons.push(format!("{}: {error}", self.config.servers[index])),
            }
        }
        Err(Error::Other(reasons.join("; ")))
    }

    /// Tries the servers now. Returns each one with the reason why it cannot serve logins, if there is one.
    pub async fn check(&self, servers: Servers) -> Vec<(&Server, Option<Error>)> {
        let checks = (0..self.config.servers.len()).map(|index| async move {
            let opened = match servers {
                Servers::All => self.open(index).await,
                Servers::NotPaused => self.open_unless_paused(index).await,
            };
            let checked = async { opened?.check().await };
            (&self.config.servers[index], checked.await.err())
        });
        join_all(checks).await
    }

    async fn open_unless_paused(&self, index: usize) -> Result<Connection<'_>, Error> {
        let refusal = self.refusals[index].lock().clone();
        match refusal {
            Some((at, error)) if at.elapsed() < WRONG_PASSWORD_PAUSE => Err(error),
            _ => self.open(index).await,
        }
    }

    async fn open(&self, index: usize) -> Result<Connection<'_>, Error> {
        let (server, has_failed) = (&self.config.servers[index], &self.has_failed[index]);
        let opened = Connection::open(&self.config, &self.tls, server, has_failed).await;
        match &opened {
            Ok(_) => *self.refusals[index].lock() = None,
            Err(error @ Error::SearchPassword(_)) => {
                *self.refusals[index].lock() = Some((Instant::now(), error.clone()))
            }
            Err(Error::UnsupportedFilter(_) | Error::Other(_)) => {}
        }
        opened
    }
}

/// Linux has all of 127.0.0.0/8 on its loopback.
#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use muster_resolver::Resolver;
    use std::net::IpAddr;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    /// The answer "success" to a bind with the message id 1 (RFC 4511, 4.2.2).
    const BOUND: [u8; 14] = [0x30, 12, 2, 1, 1, 0x61, 7, 10, 1, 0, 4, 0, 4, 0];

    fn directory_at(host: &str, port: u16) -> Directory {
        let directory = Directory::new(Config {
            servers: vec![Server::parse(&format!("ldap://{host}:{port}")).unwrap()],
            plaintext: true,
            authority: None,
            account: None,
            base_dn: String::new(),
            user_attribute: "uid".to_owned(),
            filter: None,
            groups: Vec::new(),
            timeout: Duration::from_secs(2),
        });
        directory.unwrap()
    }

    #[tokio::test]
    async fn a_check_that_repeats_does_not_call_a_server_that_has_refused_the_password() {
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        server.set_nonblocking(true).unwrap();
        let directory = directory_at("127.0.0.1", server.local_addr().unwrap().port());
        let refusal = Error::SearchPassword("wrong".to_owned());
        *directory.refusals[0].lock() = Some((Instant::now(), refusal.clone()));
        assert_eq!(directory.check(Servers::NotPaused).await[0].1, Some(refusal));
        assert!(server.accept().is_err());
        directory.check(Servers::All).await;
        assert!(server.accept().is_ok());
    }

    #[tokio::test]
    async fn the_address_that_has_worked_is_tried_after_one_that_accepts_and_stays_silent() {
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, port) = (IpAddr::from([127, 0, 0, 2]), silent.local_addr().unwrap().port());
        let working = TcpListener::bind((address, port)).await.unwrap();
        let serving = async {
            let (mut stream, _) = working.accept().await.unwrap();
            stream.read_u8().await.unwrap();
            stream.write_all(&BOUND).await.unwrap();
            std::future::pending::<()>().await;
        };
        Resolver::shared().note_working("localhost", address);
        let directory = directory_at("localhost", port);
        tokio::select! {
            connected = directory.connect() => assert_eq!(connected.err(), None),
            () = serving => unreachable!("the server keeps its connection"),
        }
    }
}
