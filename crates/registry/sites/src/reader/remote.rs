//! Sends requests to the nodes of another site, to the next one after each failure.

use crate::protocol::{Answer, FORMAT, Query, Request, Versioned};
use crate::records::{self, SOURCES, Source};
use crate::{Error, Parts, metrics};
use futures_util::TryStreamExt;
use muster_model::Release;
use serde::de::DeserializeOwned;
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// The longest time without a byte. It is more than the home waits.
const STALLED_AFTER: Duration = Duration::from_secs(7);
const ANSWERED_WITHIN: Duration = Duration::from_secs(120);
/// The largest content, if JSON escapes each of its bytes.
const ANSWER_BYTES_MAX: usize = 20 << 20;
/// After all nodes have failed, one without a majority will do for this time.
const MINORITY_FOR: Duration = Duration::from_secs(5);

pub(crate) struct Remote<'a> {
    parts: &'a Parts,
    source: &'a Source,
    server: usize,
    /// Failures in a row.
    failures: usize,
    pub(crate) failed_at: Option<Instant>,
    takes_minority_until: Instant,
    /// Those of the last answer.
    pub(crate) round_trip: Duration,
    pub(crate) bytes: usize,
}

impl<'a> Remote<'a> {
    pub(crate) fn new(parts: &'a Parts, source: &'a Source) -> Self {
        Self {
            parts,
            source,
            server: 0,
            failures: 0,
            failed_at: None,
            takes_minority_until: parts.now(),
            round_trip: Duration::ZERO,
            bytes: 0,
        }
    }

    /// Tries each node once. A refused login is not tried again, because the home counts those.
    pub(crate) async fn ask<T: DeserializeOwned>(&mut self, query: &Query) -> Result<Answer<T>, Error> {
        let mut errors = Vec::new();
        for _ in &self.source.servers {
            match self.ask_one(query).await {
                Err(Error::Failed(error) | Error::Invalid(error)) => errors.push(error),
                answer => return answer,
            }
        }
        errors.sort();
        Err(Error::Failed(errors.join("; ")))
    }

    pub(crate) async fn ask_one<T: DeserializeOwned>(&mut self, query: &Query) -> Result<Answer<T>, Error> {
        self.ask_supported(query, |_| true).await
    }

    /// As [`Self::ask_one`]. The feed names no version, so only a body can show that the release of a node is too old.
    pub(crate) async fn ask_supported<T: DeserializeOwned>(
        &mut self,
        query: &Query,
        is_supported: fn(&T) -> bool,
    ) -> Result<Answer<T>, Error> {
        let (begun, servers) = (self.parts.now(), &self.source.servers);
        let server = &servers[self.server];
        let answer = match self.exchange(server, query).await {
            Ok(answer) if !is_supported(&answer.body) => Err(too_old(server)),
            answer => answer,
        };
        match &answer {
            Ok(answer) => {
                self.failures = 0;
                self.round_trip = (self.parts.now() - begun).saturating_sub(Duration::from_millis(answer.waited_ms));
            }
            Err(_) => {
                (self.server, self.failures) = ((self.server + 1) % servers.len(), self.failures + 1);
                self.failed_at = Some(self.parts.now());
            }
        }
        answer
    }

    /// Whether all nodes have failed since the last answer.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.failures > self.source.servers.len()
    }

    /// Returns the time until the next request after this error.
    pub(crate) fn pause(&self, error: &Error) -> Duration {
        Duration::from_millis(match error {
            Error::Denied(_) => 10_000,
            _ if self.is_exhausted() => 500,
            _ => 20,
        })
    }

    async fn exchange<T: DeserializeOwned>(&mut self, server: &str, query: &Query) -> Result<Answer<T>, Error> {
        let parts = self.parts;
        if self.failures >= self.source.servers.len() {
            self.takes_minority_until = parts.now() + MINORITY_FOR;
        }
        let request = Request {
            format: FORMAT,
            site: records::own_id(parts).await?,
            key: self.source.key,
            has_quorum: parts.members().has_quorum(),
            takes_minority: parts.now() < self.takes_minority_until,
            query,
        };
        let (request, login) = (serde_json::to_string(&request).map_err(Error::failed)?, self.login()?);
        let fetched = self.fetch(server, login.as_deref(), &request).await;
        let (status, body) = fetched.map_err(|error| Error::Failed(format!("cannot reach {server}: {error}")))?;
        self.bytes = body.len();
        metrics::RECEIVED.inc_by(body.len() as u64);
        // The errors of the parser can quote a content.
        let unknown = |_| Error::Failed(format!("{server} does not answer as a site of muster does"));
        match status {
            200 if serde_json::from_slice::<Versioned>(&body).map_err(unknown)?.format == FORMAT => {
                serde_json::from_slice(&body).map_err(unknown)
            }
            200 => Err(Error::Failed(format!(
                "{server} has another format of the feed: upgrade the older site"
            ))),
            400 if body.starts_with(b"this port speaks TLS") => Err(Error::Invalid(format!(
                "{server} accepts only TLS: write its address as https://host:port"
            ))),
            400 => Err(Error::Invalid(format!(
                "{server} refuses the request{}",
                message(&body).unwrap_or_default()
            ))),
            401 | 403 => Err(Error::Denied(format!("{server} refuses the login"))),
            404 => Err(Error::Failed(format!(
                "{server} has no feed: upgrade that site, or check the address and the prefix"
            ))),
            _ => Err(Error::Failed(format!(
                "{server} answers {status}{}",
                message(&body).unwrap_or_default()
            ))),
        }
    }

    async fn fetch(&self, server: &str, login: Option<&str>, request: &str) -> Result<(u16, Vec<u8>), String> {
        let (stalled, end) = (
            |_| format!("no answer within {STALLED_AFTER:?}"),
            self.parts.now() + ANSWERED_WITHIN,
        );
        let (status, mut pieces) = timeout(STALLED_AFTER, self.parts.network.post(server, login, request))
            .await
            .map_err(stalled)??;
        let mut body = Vec::new();
        while let Some(piece) = timeout(STALLED_AFTER, pieces.try_next()).await.map_err(stalled)?? {
            if body.len() + piece.len() > ANSWER_BYTES_MAX || self.parts.now() > end {
                return Err("its answer does not end".to_owned());
            }
            body.extend_from_slice(&piece);
        }
        Ok((status, body))
    }

    fn login(&self) -> Result<Option<String>, Error> {
        let Some((user, encrypted)) = &self.source.login else {
            return Ok(None);
        };
        let lost = || {
            Error::Denied(
                "this node lacks the key of the stored password: check access.token_secret_file, or add the site again"
                    .to_owned(),
            )
        };
        Ok(Some(format!(
            "{user}:{}",
            self.parts.auth.decrypt(SOURCES, encrypted).ok_or_else(lost)?
        )))
    }
}

pub(crate) fn too_old(server: &str) -> Error {
    let previous = Release::PREVIOUS;
    Error::Failed(format!(
        "{server} runs a release of muster before {previous}: upgrade that site"
    ))
}

/// Returns the text of an error of the admin API, for the end of a sentence.
fn message(body: &[u8]) -> Option<String> {
    #[derive(serde::Deserialize)]
    struct Body {
        message: String,
    }
    let Body { message } = serde_json::from_slice(body).ok()?;
    Some(
        ": ".chars()
            .chain(message.chars().filter(|c| !c.is_control()).take(300))
            .collect(),
    )
}
