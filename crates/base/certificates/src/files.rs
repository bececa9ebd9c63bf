//! Reads certificates and private keys from the content of files.

use std::path::{Path, PathBuf};
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::parse_x509_certificate;

const DAMAGED: &str = "is not PEM, or is damaged: a part of the text is missing or was changed";
/// The first byte of DER. The second one is a length that text does not contain there.
const SEQUENCE: u8 = 0x30;
const JAVA_KEY_STORE: &[u8] = b"\xfe\xed\xfe\xed";

/// Why a file cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {reason}")]
pub struct Error {
    pub path: PathBuf,
    /// What is wrong, and how to mend it.
    pub reason: String,
}

impl Error {
    pub(crate) fn new(path: &Path, reason: impl ToString) -> Self {
        Self {
            path: path.to_owned(),
            reason: reason.to_string(),
        }
    }
}

/// Returns the certificates in `content`, at least one. `path` is only for errors.
///
/// # Errors
/// There is no certificate, or a damaged one.
pub fn certificates(path: &Path, content: &[u8]) -> Result<Vec<CertificateDer<'static>>, Error> {
    if parse_x509_certificate(content).is_ok_and(|(rest, _)| rest.is_empty()) {
        return Ok(vec![content.to_vec().into()]);
    }
    let text = pem_text(path, content, "certificate")?;
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    match found {
        Ok(found) if found.is_empty() => Err(missing(path, &text, "certificate")),
        Ok(found) if found.iter().all(|one| parse_x509_certificate(one).is_ok()) => Ok(found),
        _ => Err(Error::new(path, DAMAGED)),
    }
}

/// Returns certificates as the certificate authorities that are trusted. `path` is only for errors.
///
/// # Errors
/// None of them can be used. Lists of public authorities can contain some that rustls does not know.
pub fn authorities(path: &Path, certificates: &[CertificateDer<'static>]) -> Result<RootCertStore, Error> {
    let mut roots = RootCertStore::empty();
    match roots.add_parsable_certificates(certificates.iter().cloned()) {
        (0, _) => Err(Error::new(
            path,
            "holds no certificate that can be used as an authority",
        )),
        _ => Ok(roots),
    }
}

/// Returns the first private key in `content`: PKCS #8, PKCS #1 or SEC 1. `path` is only for errors.
///
/// # Errors
/// There is no key, or it is damaged or encrypted.
pub fn private_key(path: &Path, content: &[u8]) -> Result<PrivateKeyDer<'static>, Error> {
    if let Ok(key) = PrivateKeyDer::try_from(content) {
        return Ok(key.clone_key());
    }
    let text = pem_text(path, content, "private key")?;
    PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|error| match error {
        _ if text.contains("ENCRYPTED") => Error::new(
            path,
            "the private key has a passphrase; `openssl pkey -in FILE -out NEW` writes it without one",
        ),
        pem::Error::NoItemsFound => missing(path, &text, "private key"),
        // The error of the library can contain a line of the key.
        _ => Error::new(path, DAMAGED),
    })
}

/// Returns `content` as the strict text that the parser needs.
fn pem_text(path: &Path, content: &[u8], wanted: &str) -> Result<String, Error> {
    let convert = match content {
        _ if content.starts_with(JAVA_KEY_STORE) => {
            "a key store of Java; `keytool -importkeystore` and `openssl pkcs12`"
        }
        [SEQUENCE, 0x80..=0x84, ..] => "binary, perhaps PKCS #12; `openssl pkcs12 -in FILE -nodes` or `openssl pkey`",
        _ => {
            let text = muster_text::decode_keys(content);
            // `cat` joins files that lack the last line end, and text from YAML is indented.
            let text = text.replace("----------BEGIN", "-----\n-----BEGIN");
            return Ok(text.lines().flat_map(|line| [line.trim(), "\n"]).collect());
        }
    };
    Err(Error::new(
        path,
        format!("holds no {wanted} in PEM or DER. It is {convert} can convert it"),
    ))
}

/// Says what a file holds instead, because files are easily confused.
fn missing(path: &Path, text: &str, wanted: &str) -> Error {
    let mut labels = text
        .lines()
        .filter_map(|line| line.strip_prefix("-----BEGIN ")?.split_once("-----"));
    match labels.next() {
        Some((_, rest)) if !rest.is_empty() => Error::new(path, DAMAGED),
        Some((label, _)) => Error::new(path, format!("holds no {wanted} in PEM, but a block \"BEGIN {label}\"")),
        None => Error::new(path, format!("holds no {wanted}: no line begins with -----BEGIN")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn generated() -> rcgen::CertifiedKey<rcgen::KeyPair> {
        rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap()
    }

    /// Returns a text as different tools save it.
    fn as_saved(text: &str) -> Vec<Vec<u8>> {
        let utf_16 = format!("\u{feff}{text}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        let texts = [
            text.to_owned(),
            format!("\u{feff}{text}"),
            text.replace('\n', "\r\n"),
            text.trim_end().to_owned(),
            format!("    {}", text.replace('\n', " \n    ")),
            format!("Bag Attributes\n    friendlyName: caf\u{e9}\n{text}\n\n"),
        ];
        texts.into_iter().map(String::into_bytes).chain([utf_16]).collect()
    }

    #[test]
    fn a_certificate_and_a_key_are_the_same_however_they_were_saved() {
        let (made, path) = (generated(), Path::new("f"));
        let (der, key) = (made.cert.der(), made.signing_key.serialize_der());
        let both = made.signing_key.serialize_pem() + &made.cert.pem();
        for content in as_saved(&made.cert.pem())
            .into_iter()
            .chain([der.to_vec(), both.clone().into()])
        {
            assert_eq!(certificates(path, &content).unwrap(), std::slice::from_ref(der));
        }
        for content in as_saved(&made.signing_key.serialize_pem())
            .into_iter()
            .chain([key.clone(), both.into()])
        {
            assert_eq!(private_key(path, &content).unwrap().secret_der(), key);
        }
        let joined = made.cert.pem().trim_end().repeat(2);
        assert_eq!(certificates(path, joined.as_bytes()).unwrap().len(), 2);
    }

    #[test]
    fn a_wrong_file_is_named_with_the_cause_and_without_the_key() {
        let made = generated();
        let (certificate, key) = (made.cert.pem(), made.signing_key.serialize_pem());
        let without_line_3 = |text: &str| text.replace(&format!("{}\n", text.lines().nth(2).unwrap()), "");
        let block = |label: &str, head: &str| {
            format!("-----BEGIN {label}-----\n{head}AAAA\n-----END {label}-----\n").into_bytes()
        };
        for (content, cause) in [
            (
                key.clone().into_bytes(),
                "no certificate in PEM, but a block \"BEGIN PRIVATE KEY\"",
            ),
            (block("CERTIFICATE REQUEST", ""), "\"BEGIN CERTIFICATE REQUEST\""),
            (without_line_3(&certificate).into_bytes(), "damaged"),
            (certificate.as_bytes()[..200].to_vec(), "damaged"),
            (Vec::new(), "no line begins with -----BEGIN"),
            (b"\x30\x82\x09\x00\x02\x01\x03\x30".to_vec(), "openssl pkcs12"),
            (b"\xfe\xed\xfe\xed\0\0\0\x02".to_vec(), "keytool"),
        ] {
            let said = certificates(Path::new("f"), &content).unwrap_err().to_string();
            assert!(said.starts_with("f: ") && said.contains(cause), "{said}");
        }
        for (content, cause) in [
            (
                certificate.into_bytes(),
                "no private key in PEM, but a block \"BEGIN CERTIFICATE\"",
            ),
            (block("ENCRYPTED PRIVATE KEY", ""), "passphrase"),
            (
                block(
                    "RSA PRIVATE KEY",
                    "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n",
                ),
                "passphrase",
            ),
            (block("OPENSSH PRIVATE KEY", ""), "\"BEGIN OPENSSH PRIVATE KEY\""),
            (key.replace('\n', " ").into_bytes(), "damaged"),
            (key.replace('\n', "\\n").into_bytes(), "damaged"),
        ] {
            let said = private_key(Path::new("f"), &content).unwrap_err().to_string();
            assert!(
                said.contains(cause) && !said.contains(key.lines().nth(1).unwrap()),
                "{said}"
            );
        }
    }
}
