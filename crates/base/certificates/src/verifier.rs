//! Decides whether the certificate of a server is trusted.
//!
//! The rules are those of rustls, with one addition that curl has, too: a certificate that is itself in the list of authorities needs no
//! issuer. `openssl req -x509` makes such certificates. It marks them as authorities, which rustls refuses for a server.

use crate::chain::parse;
use std::sync::LazyLock;
use std::time::Duration;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use x509_parser::certificate::X509Certificate;
use x509_parser::time::ASN1Time;

/// The authorities of this machine, or those that `SSL_CERT_FILE` and `SSL_CERT_DIR` name. They are read at the first handshake that
/// needs them.
static OF_THIS_MACHINE: LazyLock<Result<Trusted, Error>> = LazyLock::new(|| {
    let found = rustls_native_certs::load_native_certs();
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(found.certs.iter().cloned());
    if roots.is_empty() {
        let why = found
            .errors
            .first()
            .map_or(String::new(), |error| format!(" ({error})"));
        return Err(Error::General(format!(
            "this machine has no list of authorities{why}; install the package ca-certificates, or set SSL_CERT_FILE"
        )));
    }
    Ok(Trusted {
        roots,
        certificates: found.certs,
    })
});

/// A list of authorities, in two forms.
#[derive(Debug)]
pub(crate) struct Trusted {
    pub(crate) roots: RootCertStore,
    pub(crate) certificates: Vec<CertificateDer<'static>>,
}

#[derive(Debug)]
pub(crate) struct Verifier {
    /// `None`: the certificate authorities of this machine.
    pub(crate) trusted: Option<Trusted>,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let trusted = match &self.trusted {
            Some(trusted) => trusted,
            None => OF_THIS_MACHINE.as_ref().map_err(Error::clone)?,
        };
        let parsed = ParsedCertificate::try_from(shown)?;
        let fields = parse(shown).ok_or(CertificateError::BadEncoding)?;
        if trusted.certificates.iter().any(|known| known == shown) {
            check_validity(&fields, now)?;
            if has_only_the_common_name(&fields, name) {
                return Ok(ServerCertVerified::assertion());
            }
        } else if fields.is_ca() && fields.subject().as_raw() == fields.issuer().as_raw() {
            // rustls would only say that it is a certificate authority.
            return Err(CertificateError::UnknownIssuer.into());
        } else {
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &trusted.roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
        }
        verify_server_name(&parsed, name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn check_validity(certificate: &X509Certificate<'_>, time: UnixTime) -> Result<(), CertificateError> {
    let unix = |at: ASN1Time| UnixTime::since_unix_epoch(Duration::from_secs(at.timestamp().try_into().unwrap_or(0)));
    let validity = certificate.validity();
    match (unix(validity.not_before), unix(validity.not_after)) {
        (not_before, _) if time < not_before => Err(CertificateError::NotValidYetContext { time, not_before }),
        (_, not_after) if time > not_after => Err(CertificateError::ExpiredContext { time, not_after }),
        _ => Ok(()),
    }
}

/// Whether `name` is the common name of a certificate without alternative names. `openssl req` adds none unless it is asked to.
fn has_only_the_common_name(certificate: &X509Certificate<'_>, name: &ServerName<'_>) -> bool {
    let mut common_names = certificate
        .subject()
        .iter_common_name()
        .filter_map(|one| one.as_str().ok());
    matches!(certificate.subject_alternative_name(), Ok(None))
        && common_names.any(|one| one.eq_ignore_ascii_case(&name.to_str()))
}
