//! The settings that a node reports to `muster doctor`, in a form that can be compared between nodes.
//!
//! Paths differ between machines, so a file with a secret is reported only as `set`, and compared by a digest of its content.

use super::tree::Settings;
use muster_admin::OwnSettings;
use muster_auth::{FirstPassword, Mode};
use muster_link::ClientTls;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

impl Settings {
    /// Reads the files with secrets. Blocks.
    pub(crate) fn reported(&self, first_password: Option<Arc<FirstPassword>>) -> OwnSettings {
        let tree = serde_json::to_value(self).expect("settings hold texts, numbers and lists");
        let (mut values, mut digests) = (BTreeMap::new(), BTreeMap::new());
        for key in muster_doctor::reported_settings() {
            let given = key.split('.').fold(&tree, |section, name| &section[name]);
            let value = match self.effective(key) {
                Some(value) => value,
                None if key.ends_with("_file") => {
                    let digest = given.as_str().and_then(|path| digest_of(Path::new(path)));
                    digests.extend(digest.map(|digest| (key.to_owned(), digest)));
                    (if given.is_null() { "unset" } else { "set" }).to_owned()
                }
                None => text_of(given),
            };
            values.insert(key.to_owned(), value);
        }
        // Without TLS, anybody at the port for members could get a digest, and guess a password from it.
        let is_protected = self.peer.members_config().is_some() && !self.peer.plaintext_too;
        OwnSettings {
            values,
            digests: is_protected.then_some(digests),
            first_password,
        }
    }

    /// Returns the value of a setting whose default follows from other settings, or which is not reported as it is given.
    fn effective(&self, key: &str) -> Option<String> {
        let [http_tls, grpc_tls] = self.tls.demands().map(|demand| match demand {
            ClientTls::Off => "off",
            ClientTls::Optional => "optional",
            ClientTls::Required => "required",
            ClientTls::Mutual => "mutual",
        });
        let word = match key {
            "access.mode" => match self.access_mode() {
                Mode::Open => "open",
                Mode::Observe => "observe",
                Mode::Enforced => "enforced",
            },
            "tls.http" => http_tls,
            "tls.grpc" => grpc_tls,
            "listen" if self.is_reachable() => "network",
            "listen" => "loopback",
            "peer.proof" if self.peer.cluster_key.is_some() => "cluster key",
            "peer.proof" if self.peer.certificate.is_some() => "certificate",
            "peer.proof" => "none",
            "grpc.port_offset" => {
                return Some((i32::from(self.grpc_listen().port()) - i32::from(self.listen.port())).to_string());
            }
            "access.issuers" => {
                let issuers = self.access.issuers.iter();
                let shared = issuers.map(|it| json!({ "url": it.url, "audiences": it.audiences, "roles": it.roles }));
                return Some(text_of(&shared.collect()));
            }
            // A URL can contain a login.
            "eureka.peers" => {
                let hosts = self
                    .eureka
                    .peers
                    .iter()
                    .map(|url| url.rsplit('@').next().unwrap_or(url));
                return Some(text_of(&hosts.collect()));
            }
            _ => return None,
        };
        Some(word.to_owned())
    }
}

/// The order of a list means nothing in the reported settings.
fn text_of(value: &Value) -> String {
    match value {
        Value::Null => "unset".to_owned(),
        Value::Array(items) => {
            let mut items: Vec<_> = items.iter().map(Value::to_string).collect();
            items.sort();
            format!("[{}]", items.join(", "))
        }
        other => other.to_string(),
    }
}

/// Another encoding, other line ends and another order of the lines make no difference, so a rotation of keys is none either while all
/// nodes have the same keys.
fn digest_of(path: &Path) -> Option<Vec<u8>> {
    // A pipe cannot be read a second time.
    if !path.is_file() {
        return None;
    }
    let text = muster_text::read_lines(path).ok()?;
    let mut lines: Vec<_> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    lines.sort_unstable();
    let digest = ring::digest::digest(&ring::digest::SHA256, lines.join("\n").as_bytes());
    Some(digest.as_ref().to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reported_key_is_a_setting() {
        let settings = Settings::default();
        let tree = serde_json::to_value(&settings).unwrap();
        for key in muster_doctor::reported_settings() {
            let is_declared = tree.pointer(&format!("/{}", key.replace('.', "/"))).is_some();
            assert!(is_declared || settings.effective(key).is_some(), "{key}");
        }
    }

    #[test]
    fn a_secret_is_reported_only_as_set_and_has_a_digest_only_for_members_with_tls() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut settings = Settings::default();
        settings.ldap.bind_password_file = Some(file.path().to_owned());
        settings.eureka.peers = vec!["http://ann:hunter2@eureka/".to_owned()];
        let digest = |settings: &Settings, password: &str| {
            std::fs::write(file.path(), password).unwrap();
            let reported = settings.reported(None);
            assert_eq!(reported.values["ldap.bind_password_file"], "set");
            assert!(!format!("{:?}", reported.values).contains("hunter2"));
            reported.digests.map(|all| all["ldap.bind_password_file"].clone())
        };
        assert_eq!(digest(&settings, "hunter2"), None);
        settings.peer.cluster_key = Some("cluster.key".into());
        assert_eq!(digest(&settings, "hunter2"), digest(&settings, "hunter2\r\n"));
        assert_ne!(digest(&settings, "hunter2"), digest(&settings, "hunter3"));
        settings.peer.plaintext_too = true;
        assert_eq!(digest(&settings, "hunter2"), None);
    }
}
