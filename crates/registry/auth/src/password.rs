//! Hashes and checks passwords.
//!
//! New passwords are hashed with argon2id. Those of users that were imported from Nacos are bcrypt hashes until the user logs in.
//!
//! Both are slow, so that nobody finds the password behind a stolen hash. Nobody guesses 128 random bits, so a password that was
//! generated has a quick hash. Thousands of services can then log in at once.

use crate::AccountError;
use crate::records::{BCRYPT_COST_MAX, PASSWORD_BYTES_MAX};
use argon2::password_hash::PasswordHasher;
use argon2::{Argon2, Params, PasswordVerifier};
use bcrypt::HashParts;
use muster_model::QUICK_HASH;
use ring::digest;
use ring::rand::{SecureRandom, SystemRandom};
use std::collections::HashSet;
use std::sync::LazyLock;

/// 12 MiB and 3 passes: one of the equally strong choices of the OWASP password storage cheat sheet, and the quickest of them here
/// (15 ms).
const MEMORY_KIB: u32 = 12 * 1024;
const PASSES: u32 = 3;

/// How a generated password starts. Random digits follow.
const GENERATED: &str = "muster_";
/// The hexadecimal digits of 128 bits.
const GENERATED_DIGITS: usize = 32;
/// Random digits almost always contain at least this many different ones. Typed digits often contain fewer.
const DIFFERENT_DIGITS_MIN: usize = 8;

/// What the password of an unknown user is compared with, so that the answer takes as long as for a known one.
static OF_NOBODY: LazyLock<String> = LazyLock::new(|| hash(&hex::encode(random::<16>())));

fn argon2() -> Argon2<'static> {
    Argon2::from(Params::new(MEMORY_KIB, PASSES, 1, None).expect("the parameters are in range"))
}

/// Returns random bytes of the system.
pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new()
        .fill(&mut bytes)
        .expect("the system has a source of random numbers");
    bytes
}

pub(crate) fn check(password: &str) -> Result<(), AccountError> {
    let fits = (1..=PASSWORD_BYTES_MAX).contains(&password.len());
    if fits { Ok(()) } else { Err(AccountError::BadPassword) }
}

/// Whether the console or `muster user create --generate` has made the password.
fn is_generated(password: &str) -> bool {
    let digits = password.strip_prefix(GENERATED).unwrap_or_default().as_bytes();
    let different: HashSet<_> = digits.iter().collect();
    digits.len() == GENERATED_DIGITS
        && digits.iter().all(u8::is_ascii_hexdigit)
        && different.len() >= DIFFERENT_DIGITS_MIN
}

/// Returns a random password, which nodes check much faster than one that a person has chosen.
pub fn generate_password() -> String {
    format!("{GENERATED}{}", hex::encode(random::<16>()))
}

/// Returns a random secret with its quick hash.
pub(crate) fn generate() -> (String, String) {
    let secret = generate_password();
    let hash = quick_hash(&secret);
    (secret, hash)
}

/// Returns the SHA-256 of a text in hexadecimal digits.
pub(crate) fn sha256(text: &str) -> String {
    hex::encode(digest::digest(&digest::SHA256, text.as_bytes()).as_ref())
}

fn quick_hash(password: &str) -> String {
    format!("{QUICK_HASH}{}", sha256(password))
}

/// Whether [`verify`] checks this hash within microseconds.
pub(crate) fn is_quick(hash: &str) -> bool {
    hash.starts_with(QUICK_HASH)
}

/// Returns a new hash. Unless the password was generated, this takes some milliseconds of CPU time and 12 MiB of memory.
pub(crate) fn hash(password: &str) -> String {
    if is_generated(password) {
        return quick_hash(password);
    }
    let hashed = argon2().hash_password_with_salt(password.as_bytes(), &random::<16>());
    hashed.expect("salt and password have an allowed length").to_string()
}

/// Whether `password` belongs to `hash`. Without a hash it does not, but that takes as long.
pub(crate) fn verify(password: &str, hash: Option<&str>) -> bool {
    match hash {
        Some(hash) if is_bcrypt(hash) => bcrypt::verify(password, hash).unwrap_or(false),
        // The time of the comparison tells about the hash, and nothing about the password.
        Some(hash) if is_quick(hash) => quick_hash(password) == hash,
        Some(hash) => argon2().verify_password(password.as_bytes(), hash).is_ok(),
        None => {
            let _ = argon2().verify_password(password.as_bytes(), OF_NOBODY.as_str());
            false
        }
    }
}

/// Whether the hash is of another kind than those of [`hash`].
pub(crate) fn is_bcrypt(hash: &str) -> bool {
    hash.starts_with("$2")
}

/// Fails if [`verify`] cannot check the hash in reasonable time.
pub(crate) fn check_imported(hash: &str) -> Result<(), AccountError> {
    let is_fine = if is_bcrypt(hash) {
        let parts = hash.parse::<HashParts>();
        parts.is_ok_and(|parts| parts.get_cost() <= BCRYPT_COST_MAX)
    } else {
        let start = argon2_start();
        hash.starts_with(&start)
    };
    if is_fine { Ok(()) } else { Err(AccountError::BadHash) }
}

fn argon2_start() -> String {
    format!("$argon2id$v=19$m={MEMORY_KIB},t={PASSES},p=1$")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hash of the default password `nacos` in Nacos 1 and 2.
    const OF_NACOS: &str = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu";

    #[test]
    fn a_hash_belongs_to_its_password_only() {
        let hashed = hash("secret");
        assert!(hashed.starts_with(&argon2_start()), "{hashed}");
        assert!(verify("secret", Some(&hashed)));
        assert!(!verify("Secret", Some(&hashed)));
        assert_ne!(hash("secret"), hashed, "the salt differs");
    }

    #[test]
    fn only_a_generated_password_has_a_quick_hash() {
        let generated = "muster_7c9e6679f1b34d20a8e5c07d1f6a92b3";
        let hashed = hash(generated);
        assert!(is_quick(&hashed) && !hashed.contains(generated));
        assert!(verify(generated, Some(&hashed)));
        assert!(!verify("muster_7c9e6679f1b34d20a8e5c07d1f6a92b4", Some(&hashed)));
        let typed = format!("muster_{}", "12345678".repeat(4).replace('8', "1"));
        for chosen in [
            "muster_",
            "muster_7c9e6679",
            &generated[7..],
            &typed,
            "muster_correct-horse-battery-staple1234",
        ] {
            assert!(!is_generated(chosen), "{chosen}");
        }
        assert_eq!(check_imported(&hashed), Err(AccountError::BadHash));
    }

    #[test]
    fn hashes_of_nacos_are_understood() {
        assert!(verify("nacos", Some(OF_NACOS)));
        assert!(!verify("nacos2", Some(OF_NACOS)));
        assert!(is_bcrypt(OF_NACOS) && !is_bcrypt(&hash("a")));
    }

    #[test]
    fn no_password_belongs_to_an_unknown_user_or_a_damaged_hash() {
        assert!(!verify("", None));
        for damaged in ["", "$2a$10$", "$argon2id$", "secret"] {
            assert!(!verify("secret", Some(damaged)), "{damaged}");
        }
    }

    #[test]
    fn only_hashes_that_can_be_checked_quickly_are_imported() {
        assert_eq!(check_imported(OF_NACOS), Ok(()));
        assert_eq!(check_imported(&hash("a")), Ok(()));
        let slow = OF_NACOS.replace("$10$", "$15$");
        for refused in [
            &slow,
            "",
            "nacos",
            "$2a$10$short",
            "$argon2id$v=19$m=9999999,t=3,p=1$c2FsdHNhbHQ$aGFzaA",
        ] {
            assert_eq!(check_imported(refused), Err(AccountError::BadHash), "{refused}");
        }
    }
}
