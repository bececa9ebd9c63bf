//! The public keys of external issuers, and of clients that have no secret: a JSON Web Key Set (RFC 7517).
//!
//! A key fits only algorithms of its own kind, and none of them has a shared secret. So nobody can use a public key as the secret of an
//! HMAC.

use crate::TokenFault;
use crate::jwt::Parts;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey};
use serde::Deserialize;
use serde_json::Value;

/// The algorithms that a token can be signed with.
pub(crate) const ALGORITHMS: [&str; 10] = [
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA", "Ed25519",
];
/// The most keys of an issuer that are used. Issuers have up to ten.
const KEYS_MAX: usize = 30;

/// What a token says about its signature.
#[derive(Deserialize)]
pub(crate) struct Header {
    pub(crate) alg: String,
    pub(crate) kid: Option<String>,
    pub(crate) typ: Option<String>,
    /// Extensions that must be understood.
    pub(crate) crit: Option<Value>,
}

/// A public key of an issuer or of an OAuth2 client.
pub(crate) struct IssuerKey {
    id: Option<String>,
    /// The only algorithm that the issuer uses it with. `None`: all that fit.
    algorithm: Option<String>,
    kind: Kind,
}

enum Kind {
    Rsa(RsaPublicKeyComponents<Vec<u8>>),
    /// A key on a curve, with the name of its only algorithm.
    Curve(&'static str, UnparsedPublicKey<Vec<u8>>),
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Value>,
}

#[derive(Deserialize)]
struct Jwk {
    kty: String,
    kid: Option<String>,
    alg: Option<String>,
    #[serde(rename = "use")]
    usage: Option<String>,
    crv: Option<String>,
    n: Option<String>,
    e: Option<String>,
    x: Option<String>,
    y: Option<String>,
}

/// Returns the keys of a key set that can verify signatures. Others are skipped, as the RFC demands.
///
/// # Errors
/// The document is no key set.
pub(crate) fn parse(document: &[u8]) -> serde_json::Result<Vec<IssuerKey>> {
    let set: KeySet = serde_json::from_slice(document)?;
    let keys = set.keys.into_iter().filter_map(|key| {
        let key: Jwk = serde_json::from_value(key).ok()?;
        IssuerKey::new(key)
    });
    Ok(keys.take(KEYS_MAX).collect())
}

/// Checks that one of the keys has signed a token.
pub(crate) fn verify(keys: &[IssuerKey], header: &Header, token: &Parts<'_>) -> Result<(), TokenFault> {
    let (id, algorithm) = (header.kid.as_deref(), header.alg.as_str());
    let fitting: Vec<_> = keys.iter().filter(|key| key.fits(id, algorithm)).collect();
    if fitting.is_empty() {
        return Err(TokenFault::Key);
    }
    let has_signed = |key: &&IssuerKey| key.has_signed(algorithm, token.signed.as_bytes(), &token.signature);
    let is_signed = fitting.iter().any(has_signed);
    is_signed.then_some(()).ok_or(TokenFault::Signature)
}

impl IssuerKey {
    fn new(key: Jwk) -> Option<Self> {
        if key.usage.is_some_and(|usage| usage != "sig") {
            return None;
        }
        let kind = match (key.kty.as_str(), key.crv.as_deref()) {
            ("RSA", _) => Kind::Rsa(RsaPublicKeyComponents {
                n: number(key.n)?,
                e: number(key.e)?,
            }),
            ("EC", Some("P-256")) => {
                let point = point(key.x, key.y)?;
                Kind::Curve(
                    "ES256",
                    UnparsedPublicKey::new(&signature::ECDSA_P256_SHA256_FIXED, point),
                )
            }
            ("EC", Some("P-384")) => {
                let point = point(key.x, key.y)?;
                Kind::Curve(
                    "ES384",
                    UnparsedPublicKey::new(&signature::ECDSA_P384_SHA384_FIXED, point),
                )
            }
            ("OKP", Some("Ed25519")) => {
                Kind::Curve("EdDSA", UnparsedPublicKey::new(&signature::ED25519, bytes(key.x)?))
            }
            _ => return None,
        };
        Some(Self {
            id: key.kid,
            algorithm: key.alg,
            kind,
        })
    }

    /// Whether this can be the key that a token names. A token without an id can have any key.
    pub(crate) fn fits(&self, id: Option<&str>, algorithm: &str) -> bool {
        let is_named = id.is_none_or(|id| self.id.as_deref() == Some(id));
        let algorithm = usual_name(algorithm);
        let is_allowed = self
            .algorithm
            .as_deref()
            .is_none_or(|only| usual_name(only) == algorithm);
        let is_possible = match &self.kind {
            Kind::Rsa(_) => rsa(algorithm).is_some(),
            Kind::Curve(only, _) => *only == algorithm,
        };
        is_named && is_allowed && is_possible
    }

    /// Whether this key has signed `signed`. Ask [`IssuerKey::fits`] first.
    pub(crate) fn has_signed(&self, algorithm: &str, signed: &[u8], signature: &[u8]) -> bool {
        match &self.kind {
            Kind::Rsa(key) => rsa(algorithm).is_some_and(|padding| key.verify(padding, signed, signature).is_ok()),
            Kind::Curve(_, key) => key.verify(signed, signature).is_ok(),
        }
    }
}

/// RFC 9864 gives EdDSA a second name.
fn usual_name(algorithm: &str) -> &str {
    if algorithm == "Ed25519" { "EdDSA" } else { algorithm }
}

fn rsa(algorithm: &str) -> Option<&'static RsaParameters> {
    Some(match algorithm {
        "RS256" => &signature::RSA_PKCS1_2048_8192_SHA256,
        "RS384" => &signature::RSA_PKCS1_2048_8192_SHA384,
        "RS512" => &signature::RSA_PKCS1_2048_8192_SHA512,
        "PS256" => &signature::RSA_PSS_2048_8192_SHA256,
        "PS384" => &signature::RSA_PSS_2048_8192_SHA384,
        "PS512" => &signature::RSA_PSS_2048_8192_SHA512,
        _ => return None,
    })
}

/// Decodes base64. Some issuers write it with padding, or with the standard alphabet.
fn bytes(text: Option<String>) -> Option<Vec<u8>> {
    let text = text?.trim_end_matches('=').replace('+', "-").replace('/', "_");
    URL_SAFE_NO_PAD.decode(text).ok()
}

/// Decodes a number. `ring` refuses zeros at its start, which some issuers write.
fn number(text: Option<String>) -> Option<Vec<u8>> {
    Some(bytes(text)?.into_iter().skip_while(|byte| *byte == 0).collect())
}

/// Returns a point on a curve in the form of `ring`. The first byte says that both coordinates follow.
fn point(x: Option<String>, y: Option<String>) -> Option<Vec<u8>> {
    let mut point = vec![4];
    point.extend(bytes(x)?);
    point.extend(bytes(y)?);
    Some(point)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// A key and signatures of the text `signed`, made with Python's `cryptography`.
    const N: &str = "0Iz21xeRdUZglJnakR2nc_P-JxXgp8kf_A3t6yNENCD9eS04C6amsU2GNNbjyGaxz3UKw1_9Fw0116DXy_JRmds_pzmGDDKtiZxofFC2c0_zMYj6-7y_P2I8wxAWSVit8R53xx7EwcaSw0_KoaO5RCLNaA4jOFxp0f3HGX3DFXLxCONGVnqJiScMyHFEH7ZsP2qmD9xdRRcfzFnAboOs-qogyfZXjsbBtemxqOkpFBAxxBC7HiFI1GznA8YFvN4WIYvq1kk1iwsXEcbhYJZpmJq9lFEi3RyRf8lfa9HYVftp0ZR2Gtb-tXvU4zvx2JPtFSMIJUwZwr9IWYVdP_u5Yw";
    const RS256: &str = "YJsXW1UV9PBnNDXM3YlN87BAB4pEh8571sIxP8uRxdjfc7G-5z5p4Rku74L9IVvENvYUNwKSml98uTp3PDfO0iJoCRWS19KPiraFTFSPmkm5Pyq0PBhT9gLX8ihaCtWJ644Isvibdyebi8Ak0_mRGWhaojrsgCXTCMsNylYcjFoH8MEFpQTMwEuaU7jN6Amoozn_jOOt_VH870NmfW-ywIwAMNAYWEKe21-k9lkBFywc__A08Fcz1CS4-Zxl6FgLKP6vW702Xt_jj1NGv1-bp3_hRc7qBtTYQyoajHHUQPNG-jOE7u4mb77UOjb6JHRXE_EMCNP4smvHf99gUZKPQA";
    const PS256: &str = "zKE8MaYGfHqfM_IdgI_sj6EH-XhY8rBRb_AJphKDysAU0SIXmhyj6OdCi8vSq-sXU8efezLc4BtuMPQoieEok3VNTs7L5di-c0LM-4uAWg3VJkkle4ei-oou3cJVlj1nfXCikBW91c_tkfR4oJNKQChyzkrdY_696d9fH5OoHULFB24njb-ZUk8TXxNfq13hiEsVBmBWFaRYzhdiWRrZlfFHvg7bt6WdrFNufOGJHTANz0B77JYXeS8_ukwVzG4YzrR8jG_Ep2H5RuT8CE2_bLrxVa60bA8jHpkrCAA9Oefm9t_BhTW5l5JX4iZ_dncPePaO-9AkP2iVhc3idQTCHQ";

    fn keys(keys: Value) -> Vec<IssuerKey> {
        parse(json!({ "keys": keys }).to_string().as_bytes()).unwrap()
    }

    #[test]
    fn an_rsa_key_verifies_both_of_its_paddings_and_nothing_else() {
        let keys = keys(json!([{ "kty": "RSA", "kid": "a", "use": "sig", "n": N, "e": "AQAB" }]));
        let key = &keys[0];
        for (algorithm, signature) in [("RS256", RS256), ("PS256", PS256)] {
            let signature = URL_SAFE_NO_PAD.decode(signature).unwrap();
            assert!(key.has_signed(algorithm, b"signed", &signature), "{algorithm}");
            assert!(!key.has_signed(algorithm, b"other", &signature), "{algorithm}");
            assert!(!key.has_signed("RS384", b"signed", &signature), "{algorithm}");
        }
        assert!(key.fits(Some("a"), "RS512") && key.fits(None, "PS384"));
        for (id, algorithm) in [
            ("b", "RS256"),
            ("a", "HS256"),
            ("a", "ES256"),
            ("a", "none"),
            ("a", "rs256"),
        ] {
            assert!(!key.fits(Some(id), algorithm), "{id} {algorithm}");
        }
    }

    #[test]
    fn a_key_can_be_in_standard_base64_and_eddsa_has_two_names() {
        let standard = format!("{}==", N.replace('-', "+").replace('_', "/"));
        let keys = keys(json!([
            { "kty": "RSA", "n": standard, "e": "AQAB" },
            { "kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "x": "AAAA" },
        ]));
        assert!(keys[0].has_signed("RS256", b"signed", &URL_SAFE_NO_PAD.decode(RS256).unwrap()));
        assert!(keys[1].fits(None, "Ed25519") && keys[1].fits(None, "EdDSA") && !keys[0].fits(None, "Ed25519"));
    }

    #[test]
    fn an_algorithm_in_the_key_excludes_the_others() {
        let keys = keys(json!([{ "kty": "RSA", "alg": "RS256", "n": N, "e": "AQAB" }]));
        assert!(keys[0].fits(None, "RS256"));
        assert!(!keys[0].fits(None, "PS256"));
        assert!(!keys[0].fits(Some("a"), "RS256"), "the key has no id");
    }

    #[test]
    fn keys_that_cannot_verify_signatures_are_skipped() {
        let skipped = json!([
            { "kty": "RSA", "use": "enc", "n": N, "e": "AQAB" },
            { "kty": "RSA", "n": N },
            { "kty": "oct", "k": "AAAA" },
            { "kty": "EC", "crv": "secp256k1", "x": "AAAA", "y": "AAAA" },
            { "kid": "a" },
            7,
        ]);
        assert!(keys(skipped).is_empty());
        for document in ["", "{}", "[]", r#"{"keys":7}"#] {
            assert!(parse(document.as_bytes()).is_err(), "{document}");
        }
    }
}
