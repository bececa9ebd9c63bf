//! The settings for TLS.

use super::section::section;
use muster_link::ClientTls;
use muster_net::tls::Config;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// Whether a listener uses TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TlsMode {
    /// No.
    Off,
    /// Yes.
    Tls,
    /// Yes, and each client needs a certificate.
    Mutual,
}

section! {
    /// TLS for HTTP and gRPC clients. With `certificate` and `key`, both listeners accept only TLS 1.2 and 1.3. The
    /// files are read again every minute, and new connections use the new certificate. UDP pushes are not encrypted.
    /// The section `[peer]` is for the connections between members.
    TlsSettings {
        /// A PEM file with the certificate of this server and the intermediate certificates. Nacos:
        /// `nacos.remote.server.rpc.tls.certChainFile`.
        certificate: Option<PathBuf> = None,
        /// A PEM file with the private key, without a passphrase. Nacos: `nacos.remote.server.rpc.tls.certPrivateKey`.
        key: Option<PathBuf> = None,
        /// A PEM file with the certificate authority of clients. If it is set, clients without such a
        /// certificate are refused. Health probes and Prometheus usually have none: set `http` to `tls` for them.
        /// Nacos: `nacos.remote.server.rpc.tls.trustCollectionCertFile` with `mutualAuthEnable`.
        client_authority: Option<PathBuf> = None,
        /// The mode of the HTTP server: `off`, `tls`, or `mutual` (clients need a certificate). Default: `mutual` if
        /// `client_authority` is set, `tls` if `certificate` is set, otherwise `off`.
        http: Option<TlsMode> = None,
        /// The mode of the gRPC server. Nacos: `nacos.remote.server.rpc.tls.enableTls`.
        grpc: Option<TlsMode> = None,
        /// Accept connections without TLS on the HTTP port, too. Use this only while clients change to TLS.
        http_plaintext_too: bool = false,
        /// The same for the gRPC port. Nacos: `nacos.remote.server.rpc.tls.compatibility`, which is on by default.
        grpc_plaintext_too: bool = false,
    }
}

impl TlsSettings {
    pub(super) fn http_scheme(&self) -> &'static str {
        match self.mode(self.http) {
            TlsMode::Off => "http",
            TlsMode::Tls | TlsMode::Mutual => "https",
        }
    }

    fn mode(&self, asked: Option<TlsMode>) -> TlsMode {
        match asked {
            Some(mode) => mode,
            None if self.certificate.is_none() => TlsMode::Off,
            None if self.client_authority.is_some() => TlsMode::Mutual,
            None => TlsMode::Tls,
        }
    }

    /// For each listener: the key and value of its mode, and the key and value of its plaintext setting.
    fn listeners(&self) -> [(&'static str, TlsMode, &'static str, bool); 2] {
        [
            (
                "tls.http",
                self.mode(self.http),
                "tls.http_plaintext_too",
                self.http_plaintext_too,
            ),
            (
                "tls.grpc",
                self.mode(self.grpc),
                "tls.grpc_plaintext_too",
                self.grpc_plaintext_too,
            ),
        ]
    }

    pub(super) fn check(&self) -> Vec<(&'static str, String)> {
        let mut wrong = Vec::new();
        match (&self.certificate, &self.key) {
            (Some(_), None) => wrong.push(("tls.key", "must be set together with `tls.certificate`")),
            (None, Some(_)) => wrong.push(("tls.certificate", "must be set together with `tls.key`")),
            _ => {}
        }
        let has_neither = self.certificate.is_none() && self.key.is_none();
        for (key, mode, plaintext_key, plaintext_too) in self.listeners() {
            if mode != TlsMode::Off && has_neither {
                wrong.push((key, "needs `tls.certificate` and `tls.key`"));
            }
            if mode == TlsMode::Mutual && self.client_authority.is_none() {
                wrong.push((key, "needs `tls.client_authority`"));
            }
            if mode == TlsMode::Off && plaintext_too {
                wrong.push((plaintext_key, "has no effect, because this listener does not use TLS"));
            }
        }
        let asks = self.listeners().iter().any(|(_, mode, ..)| *mode == TlsMode::Mutual);
        if self.client_authority.is_some() && !asks {
            let why = "has no effect, because no listener requires client certificates: set `tls.certificate`, and `tls.http` or `tls.grpc` to mutual";
            wrong.push(("tls.client_authority", why));
        }
        wrong.into_iter().map(|(key, why)| (key, why.to_owned())).collect()
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let listeners = self.listeners();
        let open = listeners.iter().filter(|(.., plaintext_too)| *plaintext_too);
        open.map(|(_, mode, key, _)| match mode {
            TlsMode::Mutual => format!("{key} is set: clients without TLS need no certificate"),
            _ => format!("{key} is set: connections without TLS are accepted"),
        })
        .collect()
    }

    fn config(&self, asked: Option<TlsMode>, plaintext_too: bool) -> Option<Config> {
        let mode = self.mode(asked);
        if mode == TlsMode::Off {
            return None;
        }
        Some(Config {
            certificate: self.certificate.clone()?,
            key: self.key.clone()?,
            client_authority: self.client_authority.clone().filter(|_| mode == TlsMode::Mutual),
            plaintext_too,
        })
    }

    /// Whether gRPC clients can connect without TLS or without a certificate, although HTTP clients cannot.
    pub(super) fn demands_less_of_grpc(&self) -> bool {
        let least = |(_, mode, _, plaintext_too)| if plaintext_too { TlsMode::Off } else { mode };
        let [http, grpc] = self.listeners().map(least);
        grpc < http
    }

    /// What the listeners for HTTP and for gRPC demand of clients.
    pub fn demands(&self) -> [ClientTls; 2] {
        self.listeners().map(|(_, mode, _, plaintext_too)| match mode {
            TlsMode::Off => ClientTls::Off,
            _ if plaintext_too => ClientTls::Optional,
            TlsMode::Tls => ClientTls::Required,
            TlsMode::Mutual => ClientTls::Mutual,
        })
    }

    /// The TLS configuration of the HTTP server. `None` if it does not use TLS.
    pub fn http_config(&self) -> Option<Config> {
        self.config(self.http, self.http_plaintext_too)
    }

    /// The TLS configuration of the gRPC server. `None` if it does not use TLS.
    pub fn grpc_config(&self) -> Option<Config> {
        self.config(self.grpc, self.grpc_plaintext_too)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(change: impl FnOnce(&mut TlsSettings)) -> TlsSettings {
        let mut settings = TlsSettings::default();
        change(&mut settings);
        settings
    }

    fn refused(change: impl FnOnce(&mut TlsSettings)) -> Vec<&'static str> {
        with(change).check().into_iter().map(|(key, _)| key).collect()
    }

    fn certified(tls: &mut TlsSettings) {
        tls.certificate = Some("tls.crt".into());
        tls.key = Some("tls.key".into());
    }

    #[test]
    fn without_a_certificate_no_listener_uses_tls() {
        let settings = TlsSettings::default();
        assert_eq!((settings.http_config(), settings.grpc_config()), (None, None));
    }

    #[test]
    fn with_certificate_and_key_both_listeners_use_tls() {
        let settings = with(certified);
        assert_eq!(settings.check(), vec![]);
        let config = settings.http_config().unwrap();
        assert_eq!(Some(&config), settings.grpc_config().as_ref());
        assert_eq!((config.client_authority, config.plaintext_too), (None, false));
    }

    #[test]
    fn both_listeners_require_client_certificates_unless_one_is_set_to_tls() {
        let authority = |tls: &mut TlsSettings| {
            certified(tls);
            tls.client_authority = Some("ca.crt".into());
        };
        let both = with(authority);
        assert!(both.http_config().unwrap().client_authority.is_some());
        assert!(both.grpc_config().unwrap().client_authority.is_some());
        let probed = with(|tls| {
            authority(tls);
            tls.http = Some(TlsMode::Tls);
        });
        assert_eq!(probed.check(), vec![]);
        assert_eq!(probed.http_config().unwrap().client_authority, None);
        assert!(probed.grpc_config().unwrap().client_authority.is_some());
    }

    #[test]
    fn a_listener_can_do_without_tls_or_accept_both() {
        let settings = with(|tls| {
            certified(tls);
            tls.http = Some(TlsMode::Off);
            tls.grpc_plaintext_too = true;
        });
        assert_eq!(settings.check(), vec![]);
        assert_eq!(settings.http_config(), None);
        assert!(settings.grpc_config().unwrap().plaintext_too);
        assert_eq!(
            settings.warnings(),
            ["tls.grpc_plaintext_too is set: connections without TLS are accepted"]
        );
    }

    #[test]
    fn incomplete_settings_are_refused_by_the_key_that_is_missing_or_has_no_effect() {
        assert_eq!(refused(|tls| tls.key = Some("k".into())), ["tls.certificate"]);
        assert_eq!(refused(|tls| tls.certificate = Some("c".into())), ["tls.key"]);
        assert_eq!(refused(|tls| tls.http = Some(TlsMode::Tls)), ["tls.http"]);
        assert_eq!(refused(|tls| tls.grpc_plaintext_too = true), ["tls.grpc_plaintext_too"]);
        assert_eq!(
            refused(|tls| tls.client_authority = Some("a".into())),
            ["tls.client_authority"]
        );
        assert_eq!(
            refused(|tls| {
                certified(tls);
                tls.grpc = Some(TlsMode::Mutual);
            }),
            ["tls.grpc"]
        );
        assert_eq!(
            refused(|tls| {
                certified(tls);
                tls.client_authority = Some("a".into());
                (tls.http, tls.grpc) = (Some(TlsMode::Tls), Some(TlsMode::Tls));
            }),
            ["tls.client_authority"]
        );
    }
}
