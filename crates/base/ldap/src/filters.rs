//! Builds search filters (RFC 4515).

use ldap3::{ldap_escape, parse_filter};

/// Matches every entry.
pub(crate) const ANY: &str = "(objectClass=*)";
/// Matches a group whose members the account for searches can read.
pub(crate) const WITH_MEMBERS: &str = "(|(member=*)(uniqueMember=*)(memberUid=*))";
/// The matching rule by which Active Directory also finds the members of nested groups. 389 Directory Server refuses a search with it.
const IN_CHAIN: &str = "1.2.840.113556.1.4.1941";

/// Which members of a group a server can find.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Members {
    Direct,
    /// Also those of the groups in the group.
    Nested,
}

/// Whether this is the name of an attribute (RFC 4512, 1.4).
pub fn is_attribute(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

/// Whether this is one complete filter in parentheses.
pub fn is_filter(text: &str) -> bool {
    text.starts_with('(') && parse_filter(text).is_ok()
}

/// Matches the entries whose `attribute` equals `name`, and that match `also`.
pub(crate) fn person(attribute: &str, name: &str, also: Option<&str>) -> String {
    format!("(&({attribute}={}){})", ldap_escape(name), also.unwrap_or_default())
}

/// Matches a group of the kinds `group`, `groupOfNames`, `groupOfUniqueNames` and `posixGroup` that has this member.
pub(crate) fn group_with(dn: &str, uid: Option<&str>, members: Members) -> String {
    let dn = ldap_escape(dn);
    let by_uid = uid.map_or_else(String::new, |uid| format!("(memberUid={})", ldap_escape(uid)));
    let nested = match members {
        Members::Direct => String::new(),
        Members::Nested => format!("(member:{IN_CHAIN}:={dn})"),
    };
    format!("(|(member={dn})(uniqueMember={dn}){by_uid}{nested})")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_text_in_a_filter() {
        for (name, escaped) in [("*", r"\2a"), ("a)(b=\\\0", r"a\29\28b=\5c\00"), ("张三", "张三")] {
            let filter = person("uid", name, Some("(ou=it)"));
            assert_eq!(filter, format!("(&(uid={escaped})(ou=it))"));
            assert!(is_filter(&filter));
        }
        let filter = group_with(r"cn=Lee\, Ann (IT),dc=a", Some("*"), Members::Nested);
        assert!(
            filter.starts_with(r"(|(member=cn=Lee\5c, Ann \28IT\29,dc=a)"),
            "{filter}"
        );
        assert!(filter.contains(r"(memberUid=\2a)") && is_filter(&filter));
    }

    #[test]
    fn settings_cannot_change_the_form_of_a_filter() {
        assert!(is_attribute("sAMAccountName") && is_filter("(!(ou=guests))"));
        for text in ["", "uid=*)(cn", "ou=it", "(a=b))(|(c=d)", "(a=b)(c=d)"] {
            assert!(!is_attribute(text) && !is_filter(text), "{text}");
        }
    }
}
