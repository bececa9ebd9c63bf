//! The entry of a person.

use ldap3::SearchEntry;

/// Active Directory: flags that an administrator sets, and flags that the server computes.
const FLAGS: &str = "userAccountControl";
const COMPUTED_FLAGS: &str = "msDS-User-Account-Control-Computed";
const DISABLED: u64 = 0x2;
const LOCKED_OUT: u64 = 0x10;
/// Active Directory: the end of the account in units of 100 ns since 1601, or 0.
const EXPIRES: &str = "accountExpires";
const MS_FROM_1601_TO_1970: u64 = 11_644_473_600_000;
/// OpenLDAP's password policy.
const LOCKED_SINCE: &str = "pwdAccountLockedTime";
/// 389 Directory Server and FreeIPA.
const IS_LOCKED: &str = "nsAccountLock";

/// The name by which groups of the kind `posixGroup` list their members, whatever name people log in with.
pub(crate) const UID: &str = "uid";

/// The attributes by which servers say that an account is locked.
pub(crate) const LOCKS: [&str; 5] = [FLAGS, COMPUTED_FLAGS, EXPIRES, LOCKED_SINCE, IS_LOCKED];

/// The attributes that identify an entry for ever: in Active Directory, in 389 Directory Server, and in OpenLDAP.
pub(crate) const IDS: [&str; 3] = ["objectGUID", "nsUniqueId", "entryUUID"];

#[derive(Debug)]
pub struct Entry {
    pub dn: String,
    /// The values of the user attribute as the directory spells them, sorted.
    pub names: Vec<String>,
    found: SearchEntry,
}

impl Entry {
    pub(crate) fn new(found: SearchEntry, user_attribute: &str) -> Self {
        let mut names = values(&found, user_attribute).to_vec();
        names.sort();
        let dn = found.dn.clone();
        Self { dn, names, found }
    }

    /// Returns the only `uid` as the directory spells it, or of several the one that is `name`. A further one may be another person's.
    pub(crate) fn uid(&self, name: &str) -> Option<&str> {
        match values(&self.found, UID) {
            [only] => Some(only),
            all => all.iter().map(String::as_str).find(|uid| fold(uid) == fold(name)),
        }
    }

    /// What tells this entry from an earlier one with the same name. Empty if the server shows nothing like that.
    pub fn id(&self) -> &[u8] {
        // The library takes each value that is UTF-8 for a text.
        let of = |attribute: &str| match values(&self.found, attribute).first() {
            Some(text) => Some(text.as_bytes()),
            None => self.found.bin_attrs.get(attribute)?.first().map(Vec::as_slice),
        };
        IDS.into_iter().find_map(of).unwrap_or_default()
    }

    /// Whether the account is disabled, locked or has expired. `now_ms` counts from the epoch.
    pub fn is_locked(&self, now_ms: u64) -> bool {
        let text = |attribute| values(&self.found, attribute).first();
        let number = |attribute| text(attribute).and_then(|text| text.parse::<u64>().ok());

        // Active Directory
        let is_disabled = number(FLAGS).is_some_and(|flags| flags & DISABLED != 0);
        let is_locked_out = number(COMPUTED_FLAGS).is_some_and(|flags| flags & LOCKED_OUT != 0);
        let has_expired = match number(EXPIRES) {
            // 0 means never.
            None | Some(0) => false,
            // In steps of 100 ns.
            Some(end) => end / 10_000 <= now_ms + MS_FROM_1601_TO_1970,
        };
        // OpenLDAP
        let has_lock_time = text(LOCKED_SINCE).is_some();
        // 389 Directory Server
        let has_lock_flag = text(IS_LOCKED).is_some_and(|text| text.eq_ignore_ascii_case("true"));

        is_disabled || is_locked_out || has_expired || has_lock_time || has_lock_flag
    }
}

/// Servers spell the name of an attribute as their schema does.
fn values<'e>(entry: &'e SearchEntry, attribute: &str) -> &'e [String] {
    let found = entry
        .attrs
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(attribute));
    found.map_or(&[], |(_, values)| values)
}

/// Returns a name without the differences in case and spaces that directories usually ignore. Only the directory knows whether two
/// names are the same person.
pub fn fold(name: &str) -> String {
    name.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_server_has_its_own_mark_for_a_locked_account() {
        // 2027-01-15, and the same time as Active Directory counts it.
        let (now_ms, now) = (1_800_000_000_000, 134_444_736_000_000_000_u64);
        for (attribute, value, is_locked) in [
            ("useraccountcontrol", "512", false),
            ("useraccountcontrol", "514", true),
            (COMPUTED_FLAGS, "0", false),
            (COMPUTED_FLAGS, "16", true),
            (EXPIRES, "0", false),
            (EXPIRES, "9223372036854775807", false),
            (EXPIRES, &(now + 10_000).to_string(), false),
            (EXPIRES, &now.to_string(), true),
            (LOCKED_SINCE, "000001010000Z", true),
            (IS_LOCKED, "FALSE", false),
            (IS_LOCKED, "TRUE", true),
        ] {
            let found = SearchEntry {
                dn: "uid=ann".to_owned(),
                attrs: [(attribute.to_owned(), vec![value.to_owned()])].into(),
                bin_attrs: [].into(),
            };
            assert_eq!(
                Entry::new(found, "uid").is_locked(now_ms),
                is_locked,
                "{attribute} {value}"
            );
        }
    }
}
