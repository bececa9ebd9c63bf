//! Finds out why peers would refuse a certificate that can be read.

use crate::chain::parse;
use muster_model::utc_date_time;
use tokio_rustls::rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;

/// Why peers would refuse a certificate. Times are in seconds since the Unix epoch.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Flaw {
    #[error("the certificate has expired at {}Z; renew it", date(*.0))]
    Expired(u64),
    #[error("the certificate is not valid before {}Z; wait until then, or check the clock", date(*.0))]
    NotYetValid(u64),
    /// It is for another name or purpose.
    #[error("{0}")]
    Unfit(String),
    /// The copy of its issuer in the same file is not valid now. Peers may have a valid copy.
    #[error("its issuer is not valid: {0}")]
    Issuer(Box<Flaw>),
    /// None of the authorities that this node trusts has issued it. Peers may trust other authorities.
    #[error("{0}")]
    UnlistedIssuer(String),
    /// No certificate in a file of trusted authorities is valid now. That concerns the certificates of the peers.
    #[error("none of its authorities is valid: {0}")]
    Authorities(Box<Flaw>),
}

fn date(seconds: u64) -> String {
    utc_date_time(seconds.saturating_mul(1_000))
}

/// Checks what a client checks without knowing the server's name or authority. `chain` is in the order of [`chain_of`](crate::chain_of).
///
/// Only the server's certificate and its issuer count. Chains of public authorities can end with an expired certificate that no client needs.
pub fn flaw_of_server(chain: &[CertificateDer<'_>], now_seconds: u64) -> Option<Flaw> {
    let (own, others) = chain.split_first()?;
    let own = parse(own)?;
    if let Some(flaw) = flaw_of_dates(&own, now_seconds) {
        return Some(flaw);
    }
    if let Ok(Some(usage)) = own.extended_key_usage()
        && !usage.value.server_auth
        && !usage.value.any
    {
        let reason = "the certificate is not for servers; its extendedKeyUsage needs serverAuth";
        return Some(Flaw::Unfit(reason.to_owned()));
    }
    let others = others.iter().filter_map(|other| parse(other));
    let issuers = others.filter(|other| other.subject().as_raw() == own.issuer().as_raw());
    let flaw = flaw_of_all(issuers, now_seconds)?;
    Some(Flaw::Issuer(Box::new(flaw)))
}

/// Checks that one of the trusted authorities is valid. A file can keep old ones.
pub fn flaw_of_authorities(authorities: &[CertificateDer<'_>], now_seconds: u64) -> Option<Flaw> {
    let flaw = flaw_of_all(authorities.iter().filter_map(|one| parse(one)), now_seconds)?;
    Some(Flaw::Authorities(Box::new(flaw)))
}

/// Returns the flaw of the last certificate, if none of them is valid.
fn flaw_of_all<'a>(certificates: impl Iterator<Item = X509Certificate<'a>>, now_seconds: u64) -> Option<Flaw> {
    let mut last = None;
    for certificate in certificates {
        last = Some(flaw_of_dates(&certificate, now_seconds)?);
    }
    last
}

fn flaw_of_dates(certificate: &X509Certificate<'_>, now_seconds: u64) -> Option<Flaw> {
    let validity = certificate.validity();
    let begin = u64::try_from(validity.not_before.timestamp()).unwrap_or(0);
    let end = u64::try_from(validity.not_after.timestamp()).unwrap_or(0);
    if now_seconds > end {
        return Some(Flaw::Expired(end));
    }
    (now_seconds < begin).then_some(Flaw::NotYetValid(begin))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, KeyPair, date_time_ymd};

    const YEAR_2020: u64 = 1_577_836_800;
    const YEAR_2030: u64 = 1_893_456_000;
    const NOW: u64 = 1_700_000_000;

    fn params(name: &str, from: i32, until: i32) -> CertificateParams {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_before = date_time_ymd(from, 1, 1);
        params.not_after = date_time_ymd(until, 1, 1);
        params
    }

    fn authority(name: &str, until: i32) -> CertifiedIssuer<'static, KeyPair> {
        CertifiedIssuer::self_signed(params(name, 2010, until), KeyPair::generate().unwrap()).unwrap()
    }

    #[test]
    fn a_chain_has_a_flaw_if_clients_would_refuse_the_server_or_its_issuer() {
        let (valid, expired, unneeded) = (authority("a", 2040), authority("a", 2020), authority("b", 2020));
        let flaw = |own: CertificateParams, others: &[&CertifiedIssuer<'static, KeyPair>]| {
            let own = own.signed_by(&KeyPair::generate().unwrap(), &valid).unwrap();
            let mut chain = vec![own.der().clone()];
            chain.extend(others.iter().map(|other| other.der().clone()));
            flaw_of_server(&chain, NOW)
        };
        let server = || params("server", 2010, 2040);
        assert_eq!(flaw(server(), &[]), None);
        assert_eq!(flaw(server(), &[&expired, &valid, &unneeded]), None);
        assert_eq!(
            flaw(server(), &[&expired]),
            Some(Flaw::Issuer(Flaw::Expired(YEAR_2020).into()))
        );
        assert_eq!(flaw(params("server", 2010, 2020), &[]), Some(Flaw::Expired(YEAR_2020)));
        assert_eq!(
            flaw(params("server", 2030, 2040), &[]),
            Some(Flaw::NotYetValid(YEAR_2030))
        );
        let mut client = server();
        client.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        assert!(matches!(flaw(client, &[]), Some(Flaw::Unfit(_))));
    }

    #[test]
    fn one_valid_authority_is_enough() {
        let both = [authority("a", 2020).der().clone(), authority("b", 2040).der().clone()];
        assert_eq!(flaw_of_authorities(&both, NOW), None);
        assert_eq!(
            flaw_of_authorities(&both[..1], NOW),
            Some(Flaw::Authorities(Flaw::Expired(YEAR_2020).into()))
        );
    }
}
