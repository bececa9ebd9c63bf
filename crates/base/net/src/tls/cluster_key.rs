//! The shared key of a cluster, and the certificates that members derive from it.
//!
//! Each key gives the key pair of a certificate authority, so all members that know the key have the same one. A member makes
//! a new key pair for itself at each start, and certificates for it. The key itself is never sent.
//!
//! While the key changes, the file holds two keys. A member then trusts both authorities, and its certificate is valid
//! under both. So it can talk to members that know only one of the keys:
//!
//! ```text
//! authority of key 1 ─┐
//!                     ├─ intermediate ── member
//! authority of key 2 ─┘
//! ```

use super::files::{Files, LoadError};
use super::identity::{Identity, MEMBER_NAME};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, IsCa, Issuer, KeyPair};
use ring::hkdf;
use ring::rand::{SecureRandom, SystemRandom};
use std::path::Path;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;

const KEY_BYTES: usize = 32;
/// The bytes before the 32 bytes of an Ed25519 key in PKCS #8 (RFC 8410, section 7).
const ED25519_PKCS8: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// Returns a new key, as 64 hexadecimal digits.
///
/// # Errors
/// The system provides no random numbers.
pub fn new_cluster_key() -> std::io::Result<String> {
    let mut key = [0; KEY_BYTES];
    let filled = SystemRandom::new().fill(&mut key);
    filled.map_err(|_| std::io::Error::other("the system provides no random numbers"))?;
    Ok(hex::encode(key))
}

/// The identity of a member that knows the keys in the file at `path`.
pub(super) fn identity(files: &Files, path: &Path) -> Result<Identity, LoadError> {
    derive(&keys(files, path)?).map_err(|source| LoadError::Derive {
        path: path.to_owned(),
        source,
    })
}

/// One key in each line. Empty lines and those that begin with # are skipped.
fn keys(files: &Files, path: &Path) -> Result<Vec<[u8; KEY_BYTES]>, LoadError> {
    let text = muster_text::decode_keys(files.secret(path));
    let lines = text.lines().map(str::trim).enumerate();
    let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let keys: Vec<_> = lines
        .map(|(index, line)| {
            parse_cluster_key(line).ok_or_else(|| LoadError::ClusterKey {
                path: path.to_owned(),
                line: index + 1,
            })
        })
        .collect::<Result<_, _>>()?;
    if keys.is_empty() {
        return Err(LoadError::NoClusterKey { path: path.to_owned() });
    }
    Ok(keys)
}

/// Parses a key that [`new_cluster_key`] has returned.
pub fn parse_cluster_key(digits: &str) -> Option<[u8; KEY_BYTES]> {
    hex::decode(digits).ok()?.try_into().ok()
}

fn derive(keys: &[[u8; KEY_BYTES]]) -> Result<Identity, rcgen::Error> {
    let intermediate_key = KeyPair::generate_for(&rcgen::PKCS_ED25519)?;
    let intermediate = authority_params("muster members", BasicConstraints::Constrained(0));
    let member_key = KeyPair::generate_for(&rcgen::PKCS_ED25519)?;
    let mut member = CertificateParams::new(vec![MEMBER_NAME.to_owned()])?;
    member.distinguished_name = common_name("muster member");
    let issuer = Issuer::from_params(&intermediate, &intermediate_key);
    let mut chain = vec![member.signed_by(&member_key, &issuer)?.der().clone()];
    let mut authorities = RootCertStore::empty();
    for key in keys {
        let authority = authority(key)?;
        chain.push(intermediate.signed_by(&intermediate_key, &authority)?.der().clone());
        let added = authorities.add(authority.der().clone());
        added.map_err(|_| rcgen::Error::CouldNotParseCertificate)?;
    }
    Ok(Identity {
        chain,
        key: PrivatePkcs8KeyDer::from(member_key.serialize_der()).into(),
        authorities,
    })
}

/// The authority of a key. It is the same on all members.
fn authority(key: &[u8; KEY_BYTES]) -> Result<CertifiedIssuer<'static, KeyPair>, rcgen::Error> {
    let mut pkcs8 = [0; ED25519_PKCS8.len() + KEY_BYTES];
    let (head, seed) = pkcs8.split_at_mut(ED25519_PKCS8.len());
    head.copy_from_slice(&ED25519_PKCS8);
    hkdf::Salt::new(hkdf::HKDF_SHA256, b"muster cluster key")
        .extract(key)
        .expand(&[b"authority of the members"], hkdf::HKDF_SHA256)
        .and_then(|derived| derived.fill(seed))
        .map_err(|_| rcgen::Error::RingUnspecified)?;
    let pair = KeyPair::from_pkcs8_der_and_sign_algo(&pkcs8[..].into(), &rcgen::PKCS_ED25519)?;
    CertifiedIssuer::self_signed(
        authority_params("muster cluster", BasicConstraints::Constrained(1)),
        pair,
    )
}

fn authority_params(name: &str, constraints: BasicConstraints) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name(name);
    params.is_ca = IsCa::Ca(constraints);
    params
}

fn common_name(name: &str) -> DistinguishedName {
    let mut distinguished = DistinguishedName::new();
    distinguished.push(DnType::CommonName, name);
    distinguished
}
