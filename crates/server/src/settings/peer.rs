//! The settings for the connections between members.

use super::section::section;
use muster_net::tls::{MembersConfig, Proof};
use std::path::PathBuf;

section! {
    /// How the members prove to each other that they belong to this cluster. The connections between them then use TLS.
    /// A cluster on several machines needs either `cluster_key` or certificates, unless `access.mode` is `open` by name. The
    /// files are read again every minute and at SIGHUP.
    PeerSettings {
        /// A file with the shared key of the cluster, which is the same on all members: `muster key new > cluster.key`.
        /// While the key changes, the file holds the old and the new key, each in a line of its own.
        cluster_key: Option<PathBuf> = None,
        /// Instead of `cluster_key`: a PEM file with the certificate of this member and the intermediate certificates.
        certificate: Option<PathBuf> = None,
        /// A PEM file with the private key of the certificate.
        key: Option<PathBuf> = None,
        /// A PEM file with the certificate authority of the members.
        authority: Option<PathBuf> = None,
        /// A DNS name that the certificates of all members contain. Other certificates of the same authority do not make
        /// a member.
        certificate_name: String = "member.muster".to_owned(),
        /// Also speak without TLS with members that do not use it yet. Use this only while the members change to TLS.
        plaintext_too: bool = false,
    }
}

impl PeerSettings {
    /// How this node proves that it is a member. `None`: the members use plaintext.
    pub fn members_config(&self) -> Option<MembersConfig> {
        let proof = match (&self.cluster_key, &self.certificate) {
            (Some(path), _) => Proof::ClusterKey(path.clone()),
            (None, Some(certificate)) => Proof::Certificate {
                certificate: certificate.clone(),
                key: self.key.clone()?,
                authority: self.authority.clone()?,
                name: self.certificate_name.clone(),
            },
            (None, None) => return None,
        };
        Some(MembersConfig {
            proof,
            plaintext_too: self.plaintext_too,
        })
    }

    pub(super) fn check(&self) -> Vec<(&'static str, String)> {
        let files = [
            ("peer.certificate", &self.certificate),
            ("peer.key", &self.key),
            ("peer.authority", &self.authority),
        ];
        let set = files.iter().filter(|(_, path)| path.is_some()).count();
        let mut wrong = Vec::new();
        if set > 0 && self.cluster_key.is_some() {
            wrong.push(("peer.cluster_key", "cannot be used together with certificates"));
        } else if set > 0 {
            let missing = files.iter().filter(|(_, path)| path.is_none());
            let why = "must be set together with `peer.certificate`, `peer.key` and `peer.authority`";
            wrong.extend(missing.map(|(key, _)| (*key, why)));
        }
        if self.plaintext_too && set == 0 && self.cluster_key.is_none() {
            wrong.push((
                "peer.plaintext_too",
                "has no effect, because the members do not use TLS",
            ));
        }
        wrong.into_iter().map(|(key, why)| (key, why.to_owned())).collect()
    }
}
