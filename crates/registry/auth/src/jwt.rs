//! Splits, verifies and encodes JSON Web Tokens (RFC 7519), whatever they contain.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hmac;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The longest token that is looked at. One of Entra ID with 200 groups, the most that it lists, has 11 KB.
pub(crate) const TOKEN_BYTES_MAX: usize = 32 * 1_024;

/// The parts of a token whose signature is not verified yet.
pub(crate) struct Parts<'t> {
    /// Names the algorithm and the key, in base64.
    pub(crate) header: &'t str,
    claims: &'t str,
    /// What was signed.
    pub(crate) signed: &'t str,
    pub(crate) signature: Vec<u8>,
}

impl<'t> Parts<'t> {
    pub(crate) fn split(token: &'t str) -> Option<Self> {
        if token.len() > TOKEN_BYTES_MAX {
            return None;
        }
        let (signed, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        Some(Self {
            header,
            claims,
            signed,
            signature: URL_SAFE_NO_PAD.decode(signature).ok()?,
        })
    }

    /// Returns what the header says.
    pub(crate) fn parse_header<H: DeserializeOwned>(&self) -> Option<H> {
        parse(self.header)
    }

    /// Returns what the token says. Verify the signature first.
    pub(crate) fn claims<C: DeserializeOwned>(&self) -> Option<C> {
        parse(self.claims)
    }
}

fn parse<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}

/// Returns the claims of a token with this header, if the key has signed it.
pub(crate) fn verify_hmac<C: DeserializeOwned>(key: &hmac::Key, header: &str, token: &str) -> Option<C> {
    let token = Parts::split(token)?;
    let is_signed = || hmac::verify(key, token.signed.as_bytes(), &token.signature).is_ok();
    (token.header == header && is_signed()).then(|| token.claims())?
}

/// Returns a token with this header, which is in base64.
pub(crate) fn encode<S: AsRef<[u8]>>(header: &str, claims: &impl Serialize, sign: impl FnOnce(&[u8]) -> S) -> String {
    let claims = serde_json::to_vec(claims).expect("text keys and plain values");
    let signed = format!("{header}.{}", URL_SAFE_NO_PAD.encode(claims));
    let signature = URL_SAFE_NO_PAD.encode(sign(signed.as_bytes()));
    format!("{signed}.{signature}")
}
