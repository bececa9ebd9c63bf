//! The certificate authority of a cluster, and the certificates that it issues for servers.

use super::plan::ClusterName;
use anyhow::Context;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData, SerialNumber,
};
use time::{Duration, OffsetDateTime};
use x509_parser::pem::parse_x509_pem;

/// A name in the certificates of all nodes. nginx verifies one name for all servers of an upstream.
pub(super) const NODE_NAME: &str = "node.muster";
/// Apple's systems refuse a server's certificate that is valid for more than 825 days.
pub(super) const SERVER_VALID_FOR: Duration = Duration::days(730);
const AUTHORITY_VALID_FOR: Duration = Duration::days(20 * 365);
/// The clock of another machine may be behind.
const VALID_BEFORE: Duration = Duration::days(1);

/// Returns a private key for ECDSA with P-256 in PEM, which all clients support.
pub(super) fn new_key() -> anyhow::Result<String> {
    Ok(KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?.serialize_pem())
}

pub(super) struct Authority {
    cluster: ClusterName,
    key: KeyPair,
    now: OffsetDateTime,
}

impl Authority {
    pub(super) fn new(cluster: &ClusterName, key: &str, now: OffsetDateTime) -> anyhow::Result<Self> {
        Ok(Self {
            cluster: cluster.clone(),
            key: parse_key(key)?,
            now,
        })
    }

    pub(super) fn own_certificate(&self) -> anyhow::Result<String> {
        Ok(self.own_params()?.self_signed(&self.key)?.pem())
    }

    /// Whether a client that trusts `certificate` accepts what this authority issues.
    pub(super) fn is_named_by(&self, certificate: &str) -> bool {
        let Ok((_, pem)) = parse_x509_pem(certificate.as_bytes()) else {
            return false;
        };
        let has_key = |parsed: x509_parser::prelude::X509Certificate| {
            parsed.public_key().raw == self.key.subject_public_key_info()
        };
        pem.parse_x509().is_ok_and(has_key) && !self.is_foreign(certificate)
    }

    /// Whether `certificate` names another authority as its issuer.
    pub(super) fn is_foreign(&self, certificate: &str) -> bool {
        let Ok((_, pem)) = parse_x509_pem(certificate.as_bytes()) else {
            return false;
        };
        let own_name = format!("CN={}", self.common_name("authority"));
        pem.parse_x509()
            .is_ok_and(|parsed| parsed.issuer().to_string() != own_name)
    }

    /// Returns a certificate for a server. `hosts` has DNS names and IP addresses.
    pub(super) fn issue(&self, server: &str, hosts: &[String], key: &str) -> anyhow::Result<String> {
        let mut params = self.params(server, hosts, SERVER_VALID_FOR)?;
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        params.use_authority_key_identifier_extension = true;
        let issuer = Issuer::new(self.own_params()?, &self.key);
        Ok(params.signed_by(&parse_key(key)?, &issuer)?.pem())
    }

    fn own_params(&self) -> anyhow::Result<CertificateParams> {
        let mut params = self.params("authority", &[], AUTHORITY_VALID_FOR)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        Ok(params)
    }

    fn params(&self, subject: &str, hosts: &[String], valid_for: Duration) -> anyhow::Result<CertificateParams> {
        let mut params = CertificateParams::new(hosts)?;
        params.distinguished_name = DistinguishedName::new();
        params
            .distinguished_name
            .push(DnType::CommonName, self.common_name(subject));
        (params.not_before, params.not_after) = (self.now - VALID_BEFORE, self.now + valid_for);
        // rcgen would derive it from the key, which a renewal keeps. Firefox refuses a serial number that it has seen with another certificate.
        params.serial_number = Some(SerialNumber::from_slice(&rand::random::<[u8; 16]>()));
        Ok(params)
    }

    fn common_name(&self, subject: &str) -> String {
        format!("{} {subject}", self.cluster)
    }
}

/// The errors of the parser can quote the key, so they are dropped.
fn parse_key(pem: &str) -> anyhow::Result<KeyPair> {
    KeyPair::from_pem(pem).ok().context("it is no private key in PKCS #8")
}
