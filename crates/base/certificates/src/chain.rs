//! The certificates that a server or a client shows.

use crate::files::Error;
use std::path::Path;
use tokio_rustls::rustls::crypto::ring::sign::any_supported_type;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::ParsedCertificate;
use x509_parser::certificate::X509Certificate;

pub(crate) fn parse(certificate: &[u8]) -> Option<X509Certificate<'_>> {
    Some(x509_parser::parse_x509_certificate(certificate).ok()?.1)
}

/// Returns when a certificate ends, in seconds since the Unix epoch. `None` if it cannot be read.
pub fn ends_at(certificate: &[u8]) -> Option<u64> {
    parse(certificate)?.validity().not_after.timestamp().try_into().ok()
}

/// Orders `certificates` as TLS sends them: first that of `key`, then each issuer after what it has signed. The paths are only for errors.
///
/// # Errors
/// The key belongs to none of the certificates, or one of the two is of a kind that rustls does not support.
pub fn chain_of(
    (key_path, key): (&Path, &PrivateKeyDer<'_>),
    (path, mut certificates): (&Path, Vec<CertificateDer<'static>>),
) -> Result<Vec<CertificateDer<'static>>, Error> {
    const UNSUPPORTED: &str = "the private key is damaged, or is none of these: RSA with 2048 to 4096 bits, ECDSA with P-256 or P-384, Ed25519";
    let key = any_supported_type(key).map_err(|_| Error::new(key_path, UNSUPPORTED))?;
    let public = key.public_key().ok_or_else(|| Error::new(key_path, UNSUPPORTED))?;
    let has_key = |one: &CertificateDer<'_>| parse(one).is_some_and(|one| one.public_key().raw == public.as_ref());
    let own = certificates.iter().position(has_key).ok_or_else(|| {
        let reason = format!("the private key does not belong to a certificate in {}", path.display());
        Error::new(key_path, reason)
    })?;
    if let Err(error) = ParsedCertificate::try_from(&certificates[own]) {
        return Err(Error::new(path, crate::explain::explain(&error)));
    }
    let mut chain = vec![certificates.remove(own)];
    while let Some(issuer) = chain.last().and_then(|last| issuer_of(last, &certificates)) {
        chain.push(certificates.remove(issuer));
    }
    chain.extend(certificates);
    Ok(chain)
}

fn issuer_of(certificate: &[u8], others: &[CertificateDer<'_>]) -> Option<usize> {
    let signed = parse(certificate)?;
    let is_issuer = |other: X509Certificate<'_>| other.subject().as_raw() == signed.issuer().as_raw();
    others.iter().position(|other| parse(other).is_some_and(is_issuer))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, CertifiedIssuer, DnType, KeyPair};

    fn named(name: &str) -> CertificateParams {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params
    }

    fn chain(key: Vec<u8>, certificates: &[&CertificateDer<'static>]) -> Result<Vec<CertificateDer<'static>>, String> {
        let certificates = certificates.iter().copied().cloned().collect();
        let key = PrivateKeyDer::Pkcs8(key.into());
        chain_of((Path::new("a.key"), &key), (Path::new("a.crt"), certificates)).map_err(|error| error.to_string())
    }

    #[test]
    fn a_chain_is_put_in_order_and_needs_its_key() {
        let new_key = || KeyPair::generate().unwrap();
        let root = CertifiedIssuer::self_signed(named("root"), new_key()).unwrap();
        let middle = CertifiedIssuer::signed_by(named("middle"), new_key(), &root).unwrap();
        let key = new_key();
        let leaf = named("leaf").signed_by(&key, &middle).unwrap();
        let (a, b, c) = (leaf.der(), middle.der(), root.der());
        for order in [[a, b, c], [a, c, b], [b, a, c], [b, c, a], [c, a, b], [c, b, a]] {
            assert_eq!(
                chain(key.serialize_der(), &order).unwrap(),
                [a.clone(), b.clone(), c.clone()]
            );
        }
        assert_eq!(
            chain(new_key().serialize_der(), &[a, b]).unwrap_err(),
            "a.key: the private key does not belong to a certificate in a.crt"
        );
        assert!(chain(vec![0; 40], &[a]).unwrap_err().contains("RSA with 2048"));
    }

    #[test]
    fn the_end_of_a_certificate_is_read_before_and_after_2050() {
        for (year, end) in [(2020, 1_577_836_800), (4096, 67_090_118_400)] {
            let mut params = named("a");
            params.not_after = rcgen::date_time_ymd(year, 1, 1);
            let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
            assert_eq!(ends_at(certificate.der()), Some(end));
            assert_eq!(ends_at(&certificate.der()[..100]), None);
        }
    }
}
