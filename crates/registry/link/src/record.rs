//! The settings of the link in the replicated key-value table.

use crate::Error;
use muster_admin_model::migration::NacosSource;
use muster_auth::Auth;
use muster_outbound::{context_path, server_url};
use muster_persistent::Persistent;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

pub(crate) const KEY: &str = muster_auth::LINK_KEY;
/// The format in which a password is plain text. Only version 0.2.0 stores one so.
const PLAIN: u32 = 1;
/// The format in which a password is encrypted for the purpose [`KEY`].
const ENCRYPTED: u32 = 2;
pub(crate) const SERVERS_MAX: usize = 16;
const TEXT_BYTES_MAX: usize = 512;
const KEEP_MINUTES: u32 = 60;

/// Whether the link uses TLS for gRPC. Nacos sets TLS for each port separately. Only the operator switches it off, never a failure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GrpcTls {
    /// If the address of Nacos has `https`.
    AsHttp,
    Off,
}

/// It has no `Debug`, because it can contain a password.
#[derive(Clone, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Record {
    format: u32,
    /// Tells the copies of this link from those of other clusters.
    pub(crate) id: String,
    /// The addresses that the operator has named: URLs without a path.
    pub(crate) servers: Vec<String>,
    pub(crate) prefix: String,
    /// Name and password.
    login: Option<(String, String)>,
    keep_minutes: u32,
    /// The URL at which each member of Nacos answered at the start, by its name. The named addresses can lead elsewhere later.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) members: BTreeMap<String, String>,
    /// Whether the operator has chosen [`GrpcTls::Off`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_plain_grpc: bool,
}

impl Record {
    pub(crate) fn parse(source: NacosSource) -> Result<Self, Error> {
        let invalid = |text: &str| Error::Invalid(text.to_owned());
        let servers: Option<Vec<_>> = source.from.split(',').map(server_url).collect();
        // The error does not quote the address, which may contain a password.
        let mut servers =
            servers.ok_or_else(|| invalid("the address of a Nacos server is host:port or https://host:port"))?;
        servers.sort();
        servers.dedup();
        if servers.len() > SERVERS_MAX {
            return Err(Error::Invalid(format!("a link has at most {SERVERS_MAX} servers")));
        }
        let texts = [&source.user, &source.password, &source.prefix].into_iter().flatten();
        if texts.chain(&servers).any(|text| text.len() > TEXT_BYTES_MAX) {
            return Err(Error::Invalid(format!(
                "a parameter has more than {TEXT_BYTES_MAX} bytes"
            )));
        }
        let prefix =
            context_path(source.prefix.as_deref()).ok_or_else(|| invalid("the prefix is a path such as /nacos"))?;
        if source.user.is_some() != source.password.is_some() {
            return Err(invalid("a login needs a user and a password"));
        }
        Ok(Self {
            format: PLAIN,
            id: format!("{:08x}", rand::random::<u32>()),
            servers,
            prefix: prefix.to_owned(),
            login: source.user.zip(source.password),
            keep_minutes: source.keep_minutes.unwrap_or(KEEP_MINUTES),
            members: BTreeMap::new(),
            has_plain_grpc: false,
        })
    }

    pub(crate) fn with_grpc(self, tls: GrpcTls) -> Self {
        Self {
            has_plain_grpc: tls == GrpcTls::Off,
            ..self
        }
    }

    /// Returns the same link with another login.
    pub(crate) fn with_login(self, user: String, password: String) -> Result<Self, Error> {
        let source = NacosSource {
            from: self.servers.join(","),
            user: Some(user),
            password: Some(password),
            prefix: Some(self.prefix),
            keep_minutes: Some(self.keep_minutes),
        };
        Self::parse(source).map(|record| Self {
            id: self.id,
            members: self.members,
            has_plain_grpc: self.has_plain_grpc,
            ..record
        })
    }

    /// Whether both reach Nacos in the same way.
    pub(crate) fn has_addresses_of(&self, other: &Self) -> bool {
        self.servers == other.servers && self.members == other.members
    }

    /// Returns it as it is stored.
    pub(crate) async fn encrypted(mut self, auth: &Auth, deadline: Instant) -> Result<Self, Error> {
        if let (PLAIN, Some((_, password))) = (self.format, &mut self.login) {
            *password = auth.encrypt(KEY, password, deadline).await.map_err(Error::failed)?;
            self.format = ENCRYPTED;
        }
        Ok(self)
    }

    pub(crate) fn has_login(&self) -> bool {
        self.login.is_some()
    }

    /// Returns the name and the password.
    pub(crate) fn login(self, auth: &Auth) -> Result<Option<(String, String)>, Error> {
        let (ENCRYPTED, Some((user, encrypted))) = (self.format, &self.login) else {
            return Ok(self.login);
        };
        let lost = "this node lacks the key of the password for Nacos; check access.token_secret_file, or run `muster migrate login`";
        let password = auth
            .decrypt(KEY, encrypted)
            .ok_or_else(|| Error::Denied(lost.to_owned()))?;
        Ok(Some((user.clone(), password)))
    }

    /// Returns the link of the cluster, with its revision.
    pub(crate) fn stored(persistent: &Persistent) -> Option<(Self, u64)> {
        let stored = persistent.value(KEY)?;
        let record = Self::decode(&stored.value);
        if record.is_none() {
            tracing::error!("the link with Nacos has an unknown format; run `muster migrate start` again");
        }
        Some((record?, stored.revision))
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let record: Self = serde_json::from_slice(bytes).ok()?;
        ([PLAIN, ENCRYPTED].contains(&record.format) && !record.servers.is_empty()).then_some(record)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("it has only texts and numbers")
    }

    /// How long copies stay while Nacos does not answer.
    pub(crate) fn keep(&self) -> Duration {
        Duration::from_secs(u64::from(self.keep_minutes) * 60)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(from: &str) -> Result<Vec<String>, Error> {
        let source = NacosSource {
            from: from.to_owned(),
            ..NacosSource::default()
        };
        Record::parse(source).map(|record| record.servers)
    }

    #[test]
    fn an_address_is_a_host_and_a_port_and_nothing_else() {
        let servers = parse("a:8848, https://[::1]:443/").unwrap();
        assert_eq!(servers, ["http://a:8848", "https://[::1]:443"]);
        for wrong in ["", "a", ":1", "a:1/x", "a:1?x", "ftp://a:1", "u:secret@a:1", "a:1,"] {
            let error = parse(wrong).unwrap_err();
            assert!(
                matches!(&error, Error::Invalid(text) if !text.contains("secret")),
                "{wrong}"
            );
        }
    }

    #[test]
    fn both_formats_stay_readable_and_a_later_one_is_not_read() {
        let first =
            r#"{"format":1,"id":"1f","servers":["http://a:1"],"prefix":"/nacos","login":["u","p"],"keep_minutes":60}"#;
        assert_eq!(Record::decode(first.as_bytes()).unwrap().encode(), first.as_bytes());
        let second = first.replace(":1,", ":2,");
        assert_eq!(Record::decode(second.as_bytes()).unwrap().encode(), second.as_bytes());
        let with_members = second.replace('}', r#","members":{"b:1":"https://b:1"},"has_plain_grpc":true}"#);
        assert_eq!(
            Record::decode(with_members.as_bytes()).unwrap().encode(),
            with_members.as_bytes()
        );
        assert!(Record::decode(first.replace(":1,", ":3,").as_bytes()).is_none());
    }
}
