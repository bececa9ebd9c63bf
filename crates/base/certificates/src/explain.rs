//! Errors of TLS as sentences. rustls describes many of them only by the names of its types.

use muster_model::utc_date_time;
use std::error::Error as StdError;
use std::io;
use tokio_rustls::rustls::pki_types::UnixTime;
use tokio_rustls::rustls::{AlertDescription, CertificateError, Error};

const NOT_A_LEAF: &str = "`openssl req` needs `-addext basicConstraints=CA:FALSE` for it";

/// Describes the innermost cause of `error`, which is "connection refused" and not just "client error".
pub fn explain(mut error: &(dyn StdError + 'static)) -> String {
    loop {
        if let Some(error) = error.downcast_ref() {
            return of_tls(error);
        }
        // The source of an I/O error is not the error in it, but the source of that one.
        let wrapped = error.downcast_ref().and_then(io::Error::get_ref);
        match wrapped
            .map(|inner| inner as &(dyn StdError + 'static))
            .or(error.source())
        {
            Some(cause) => error = cause,
            None => return error.to_string(),
        }
    }
}

fn of_tls(error: &Error) -> String {
    use AlertDescription as Alert;
    let text = match error {
        Error::InvalidCertificate(error) => return of_certificate(error),
        Error::General(text) => text,
        Error::InvalidMessage(_) => "the other end does not speak TLS on this port",
        Error::NoCertificatesPresented => "the other end has shown no certificate",
        Error::AlertReceived(Alert::CertificateRequired) => "the server requires a client certificate",
        Error::AlertReceived(Alert::CertificateExpired) => "the other end says that our certificate has expired",
        Error::AlertReceived(Alert::UnknownCA | Alert::DecryptError) => {
            "the other end does not trust the authority that has signed our certificate"
        }
        Error::AlertReceived(Alert::BadCertificate | Alert::UnsupportedCertificate | Alert::CertificateUnknown) => {
            return format!(
                "the other end refuses our certificate. It must have the right name and extendedKeyUsage, and must not be an authority: {NOT_A_LEAF}"
            );
        }
        Error::PeerIncompatible(_)
        | Error::AlertReceived(Alert::ProtocolVersion | Alert::HandshakeFailure | Alert::InsufficientSecurity) => {
            "the TLS handshake has failed: there is no common version (1.2 or 1.3) or cipher, or the server requires a client certificate"
        }
        Error::AlertReceived(alert) => return format!("the other end has ended TLS with alert {}", u8::from(*alert)),
        Error::PeerMisbehaved(_) | Error::InappropriateMessage { .. } | Error::InappropriateHandshakeMessage { .. } => {
            "the other end breaks the rules of TLS"
        }
        other => return other.to_string(),
    };
    text.to_owned()
}

fn of_certificate(error: &CertificateError) -> String {
    let date = |at: &UnixTime| utc_date_time(at.as_secs().saturating_mul(1_000));
    let fault = match error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "is not signed by a trusted authority; name the file with its authority (`--ca` for a command, or a node's setting `authority`, such as `sites.authority`), \
             and check that the intermediate certificates are sent"
        }
        CertificateError::ExpiredContext { not_after, .. } => &format!("has expired at {}Z; renew it", date(not_after)),
        CertificateError::NotValidYetContext { not_before, .. } => {
            &format!("is not valid before {}Z; check the clocks", date(not_before))
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            let expected = expected.to_str();
            // Such as `DnsName("a.example")` and `IpAddress(10.0.0.1)`.
            let names = presented.iter().filter_map(|name| name.split_once('('));
            let names: Vec<_> = names.map(|(_, name)| name.trim_matches(['"', ')'])).collect();
            &match names.join(", ").as_str() {
                "" => format!("is not for {expected}: it has no subjectAltName; issue one that has this name there"),
                names => format!(
                    "is not for {expected}, but for {names}; use such a name, or add this one to its subjectAltName"
                ),
            }
        }
        CertificateError::InvalidPurposeContext { required, .. } => {
            &format!("does not allow {required} in its extendedKeyUsage")
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "is signed in a way that is not supported, such as SHA-1 or P-521"
        }
        CertificateError::Other(other) => match other.0.downcast_ref() {
            Some(webpki::Error::CaUsedAsEndEntity) => &format!("is that of an authority; {NOT_A_LEAF}"),
            Some(webpki::Error::EndEntityUsedAsCa) => "is signed by one that is not marked as an authority",
            Some(webpki::Error::UnsupportedCertVersion) => {
                "has the old version 1; issue it with a subjectAltName, for which `openssl x509 -req` needs `-extfile`"
            }
            Some(webpki::Error::UnsupportedCriticalExtension) => "has a critical extension that is not supported",
            _ => "breaks a constraint of its authority, or a rule of X.509",
        },
        _ => "is damaged, or breaks a rule of X.509",
    };
    format!("the certificate {fault}")
}
