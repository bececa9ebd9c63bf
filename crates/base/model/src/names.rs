//! Names, which are checked when they are parsed.
//!
//! A *plain* name passes the parameter check of Nacos 2.4 (`ParamCheckRule`). Nacos 2.2 has no such check, so namespaces, groups and
//! services can also have *relaxed* names, such as Chinese ones. Both kinds are parsed, so that stored data opens under any settings.
//! [`NamePolicy`](crate::NamePolicy) decides whether a node takes a new relaxed name.
//!
//! Names of clusters follow Nacos's check for instances, which does not allow `_`.

use crate::error_kind::{ErrorKind, HasKind};
use std::borrow::Borrow;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

/// The type of a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum NameField {
    Namespace,
    Group,
    Service,
    Cluster,
    Host,
    Config,
}

/// Why a name is wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameProblem {
    Empty,
    TooLong {
        chars_max: usize,
    },
    /// The first character that is not allowed.
    IllegalCharacter(char),
}

/// A name breaks a rule.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct NameError {
    pub field: NameField,
    pub problem: NameProblem,
}

impl HasKind for NameError {
    fn kind(&self) -> ErrorKind {
        match self.problem {
            NameProblem::Empty => ErrorKind::NameEmpty,
            NameProblem::TooLong { .. } => ErrorKind::NameTooLong,
            NameProblem::IllegalCharacter(_) => ErrorKind::IllegalCharacter,
        }
    }
}

impl fmt::Display for NameError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (subject, characters) = match self.field {
            NameField::Namespace => ("the id of a namespace", "only letters, digits, - and _ are allowed"),
            NameField::Group => ("the name of a group", "only letters, digits, - _ : and . are allowed"),
            NameField::Service => (
                "the name of a service",
                "white space, control characters, Chinese characters, @@ and a leading @ are not allowed",
            ),
            NameField::Config => (
                "the id of a configuration",
                "only letters, digits, - _ : and . are allowed",
            ),
            NameField::Cluster => ("the name of a cluster", "only letters, digits and - are allowed"),
            NameField::Host => (
                "an address",
                "white space, control characters, Chinese characters and # are not allowed",
            ),
        };
        match self.problem {
            NameProblem::Empty => write!(f, "{subject} must not be empty"),
            NameProblem::TooLong { chars_max } => write!(f, "{subject} must have at most {chars_max} characters"),
            NameProblem::IllegalCharacter(character) => {
                write!(f, "{subject} must not contain {character:?}: {characters}")
            }
        }
    }
}

fn check(text: &str, field: NameField, chars_max: usize, is_allowed: impl Fn(char) -> bool) -> Result<(), NameError> {
    let problem = if text.is_empty() {
        NameProblem::Empty
    } else if text.len() > chars_max && text.chars().count() > chars_max {
        NameProblem::TooLong { chars_max }
    } else if let Some(character) = text.chars().find(|c| !is_allowed(*c)) {
        NameProblem::IllegalCharacter(character)
    } else {
        return Ok(());
    };
    Err(NameError { field, problem })
}

/// As [`check`], with the rules that namespaces, groups and services share.
fn check_relaxed(
    text: &str,
    field: NameField,
    chars_max: usize,
    is_allowed: impl Fn(char) -> bool,
) -> Result<(), NameError> {
    check(text, field, chars_max, |c| !c.is_control() && is_allowed(c))?;
    if text.as_bytes().windows(2).any(|pair| pair == b"@@") {
        return Err(illegal(field, '@'));
    }
    // HTTP parameters are trimmed, so no operator could name it.
    if text.trim().len() != text.len() {
        return Err(illegal(field, ' '));
    }
    Ok(())
}

fn illegal(field: NameField, character: char) -> NameError {
    let problem = NameProblem::IllegalCharacter(character);
    NameError { field, problem }
}

/// The length of a relaxed group or namespace. With at most 192 bytes each, they fit into the name of a folder, and into the key of an
/// instance on disk.
fn scope_chars_max(text: &str) -> usize {
    if text.is_ascii() { 128 } else { 48 }
}

/// Whether a relaxed group or namespace may contain `c`. It has no wildcard, and nothing that ends or escapes a quoted text. So it
/// stays text in permissions, in the names of files, and between the quotes of commands and programs.
fn is_in_relaxed_scope(c: char) -> bool {
    !matches!(
        c,
        '*' | '%' | '"' | '\'' | '`' | '$' | '\\' | '<' | '>' | char::REPLACEMENT_CHARACTER
    )
}

/// Whether no plain name may contain `c`: white space, control characters, and the Chinese characters `4E00–9FA5`, as in
/// Nacos.
fn is_never_in_a_name(c: char) -> bool {
    // Nearly all characters are ASCII graphic, and that check is faster than looking up white space.
    !c.is_ascii_graphic() && (c.is_whitespace() || c.is_control() || ('\u{4e00}'..='\u{9fa5}').contains(&c))
}

macro_rules! name {
    ($(#[$doc:meta])* $name:ident, $field:expr, $max:expr, $legal:expr) => {
        name!($(#[$doc])* $name);

        impl $name {
            /// Parses a name.
            ///
            /// # Errors
            /// [`NameError`]: the text breaks a rule.
            pub fn parse(text: &str) -> Result<Self, NameError> {
                check(text, $field, $max, $legal).map(|()| Self(text.into()))
            }
        }
    };
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Arc<str>);

        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        /// Maps with names as keys can be searched with a string.
        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", &*self.0)
            }
        }
    };
}

name!(
    /// The id of a namespace. A namespace need not be created before it is used.
    NamespaceId
);
name!(
    /// The group of a service or a configuration, at most 128 characters.
    GroupName
);
name!(
    /// The name of a cluster, which is a group of instances inside a service. At most 64 characters of `[0-9A-Za-z-]`.
    ClusterName,
    NameField::Cluster,
    64,
    |c| c.is_ascii_alphanumeric() || c == '-'
);

name!(
    /// The id of a configuration inside its group, at most 256 letters or digits of any script and `_:.-`. Nacos calls it data id.
    ConfigId,
    NameField::Config,
    256,
    is_in_config_name
);

/// The rule of Nacos up to 2.2.
fn is_in_config_name(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '-' | '_' | ':' | '.')
}

name!(
    /// An address without the port, exactly as the client sent it: an IPv4 address, an IPv6 address with or without
    /// brackets, or a host name. At most 128 characters. White space, control characters, Chinese characters and `#` (the
    /// separator in instance ids) are not allowed.
    Host,
    NameField::Host,
    128,
    |c| !is_never_in_a_name(c) && c != '#'
);
name!(
    /// The name of a service without its group, at most 512 characters. Control characters, `@@` and a leading `@` are not allowed.
    ServiceName
);

impl Host {
    /// Returns the IP address, if the host is one. An IPv6 address can have brackets.
    pub fn ip(&self) -> Option<IpAddr> {
        let bare = self.0.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        bare.unwrap_or(&self.0).parse().ok()
    }

    /// Whether the host is a name that DNS can resolve. Clients can register other texts, such as `a/b`.
    pub fn is_dns_name(&self) -> bool {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
        let is_label = |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(is_allowed);
        self.ip().is_none() && self.0.strip_suffix('.').unwrap_or(&self.0).split('.').all(is_label)
    }
}

impl ServiceName {
    /// Parses a bare service name.
    ///
    /// # Errors
    /// [`NameError`]: the text breaks a rule.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        if text.starts_with('@') {
            return Err(illegal(NameField::Service, '@'));
        }
        check_relaxed(text, NameField::Service, 512, |_| true).map(|()| Self(text.into()))
    }

    /// Checks that servers accept the name without the setting `naming.relaxed_names`.
    ///
    /// # Errors
    /// [`NameError`]: it contains white space or Chinese characters.
    pub fn check_plain(&self) -> Result<(), NameError> {
        check(&self.0, NameField::Service, 512, |c| !is_never_in_a_name(c))
    }
}

impl NamespaceId {
    /// Parses a plain or relaxed id.
    ///
    /// # Errors
    /// [`NameError`]: the text breaks a rule.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        // These end the namespace in keys and permissions.
        let is_allowed = |c| is_in_relaxed_scope(c) && !matches!(c, '/' | ':' | '+' | '@');
        check_relaxed(text, NameField::Namespace, scope_chars_max(text), is_allowed)?;
        // Clients and exports use the id as the name of a folder, which must not be `..` or `.git`.
        if text.starts_with('.') {
            return Err(illegal(NameField::Namespace, '.'));
        }
        Ok(Self(text.into()))
    }

    /// Checks that servers accept the id without the setting `naming.relaxed_names`.
    ///
    /// # Errors
    /// [`NameError`], unless it has at most 64 characters of `[0-9A-Za-z_-]`.
    pub fn check_plain(&self) -> Result<(), NameError> {
        check(&self.0, NameField::Namespace, 64, |c| {
            c.is_ascii_alphanumeric() || matches!(c, '-' | '_')
        })
    }

    /// The default namespace: `public`.
    pub fn public() -> Self {
        Self(Arc::from("public"))
    }
}

impl GroupName {
    /// Parses the plain or relaxed group of a service.
    ///
    /// # Errors
    /// [`NameError`]: the text breaks a rule.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        check_relaxed(text, NameField::Group, scope_chars_max(text), is_in_relaxed_scope)?;
        // `a@@@b` would be split after `a`.
        if text.ends_with('@') {
            return Err(illegal(NameField::Group, '@'));
        }
        // In a permission, `:naming/` ends the group.
        if text.bytes().skip_while(|byte| *byte != b':').any(|byte| byte == b'/') {
            return Err(illegal(NameField::Group, '/'));
        }
        Ok(Self(text.into()))
    }

    fn check_plain(&self) -> Result<(), NameError> {
        check(&self.0, NameField::Group, 128, |c| {
            c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | ':' | '.')
        })
    }

    /// Parses the group of a configuration, which may have letters of any script.
    pub(crate) fn parse_for_config(text: &str) -> Result<Self, NameError> {
        check(text, NameField::Group, 128, is_in_config_name).map(|()| Self(text.into()))
    }

    /// The default group: `DEFAULT_GROUP`.
    pub fn default_group() -> Self {
        Self(Arc::from("DEFAULT_GROUP"))
    }
}

impl ClusterName {
    /// The default cluster: `DEFAULT`.
    pub fn default_cluster() -> Self {
        Self(Arc::from("DEFAULT"))
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Hash)]
struct KeyParts {
    namespace: NamespaceId,
    group: GroupName,
    name: ServiceName,
}

/// The key of a service: namespace, group and name. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServiceKey(Arc<KeyParts>);

impl ServiceKey {
    pub fn new(namespace: NamespaceId, group: GroupName, name: ServiceName) -> Self {
        Self(Arc::new(KeyParts { namespace, group, name }))
    }

    /// Parses the parts of a key.
    ///
    /// # Errors
    /// [`NameError`]: a part breaks a rule.
    pub fn parse(namespace: &str, group: &str, name: &str) -> Result<Self, NameError> {
        Ok(Self::new(
            NamespaceId::parse(namespace)?,
            GroupName::parse(group)?,
            ServiceName::parse(name)?,
        ))
    }

    /// Parses the text that [`Display`](fmt::Display) writes, and `namespace/group@@name`.
    pub fn from_name(text: &str) -> Option<Self> {
        let (namespace, rest) = text.split_once('/')?;
        let (group, name) = rest.split_once("@@").or_else(|| rest.split_once('/'))?;
        Self::parse(namespace, group, name).ok()
    }

    /// Checks that servers accept all parts without the setting `naming.relaxed_names`.
    ///
    /// # Errors
    /// [`NameError`] for the first relaxed part.
    pub fn check_plain(&self) -> Result<(), NameError> {
        self.0.namespace.check_plain()?;
        self.0.group.check_plain()?;
        self.0.name.check_plain()
    }

    pub fn namespace(&self) -> &NamespaceId {
        &self.0.namespace
    }

    pub fn group(&self) -> &GroupName {
        &self.0.group
    }

    pub fn name(&self) -> &ServiceName {
        &self.0.name
    }
}

/// `namespace/group/name`, or `namespace/group@@name` if the group contains a slash. No two keys have the same text.
impl fmt::Display for ServiceKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let KeyParts { namespace, group, name } = &*self.0;
        let separator = if group.0.contains('/') { "@@" } else { "/" };
        write!(f, "{namespace}/{group}{separator}{name}")
    }
}

impl fmt::Debug for ServiceKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_names_may_hold_colons_but_not_the_group_separator() {
        assert!(ServiceName::parse("providers:a.B:1.0:").is_ok());
        assert!(ServiceName::parse("a@@b").is_err());
        assert!(ServiceName::parse("@a").is_err());
        assert!(ServiceName::parse("").is_err());
    }

    #[test]
    fn lengths_count_characters_not_bytes() {
        assert!(GroupName::parse(&"é".repeat(48)).is_ok() && NamespaceId::parse(&"é".repeat(49)).is_err());
        assert!(ServiceName::parse(&"é".repeat(512)).is_ok());
        assert_eq!(
            ServiceName::parse(&"é".repeat(513)).unwrap_err().problem,
            NameProblem::TooLong { chars_max: 512 }
        );
    }

    #[test]
    fn errors_name_the_wrong_character_and_those_that_are_allowed() {
        for (error, text) in [
            (
                GroupName::parse("a/b").unwrap().check_plain().unwrap_err(),
                "the name of a group must not contain '/': only letters, digits, - _ : and . are allowed",
            ),
            (
                ServiceName::parse("a\tb").unwrap_err(),
                "the name of a service must not contain '\\t': white space, control characters, Chinese characters, @@ and a \
                 leading @ are not allowed",
            ),
            (
                ClusterName::parse(&"a".repeat(65)).unwrap_err(),
                "the name of a cluster must have at most 64 characters",
            ),
            (
                NamespaceId::parse("").unwrap_err(),
                "the id of a namespace must not be empty",
            ),
        ] {
            assert_eq!(error.to_string(), text);
        }
    }

    #[test]
    fn clusters_refuse_the_underscore() {
        assert!(ClusterName::parse("a-b").is_ok());
        assert!(ClusterName::parse("a_b").is_err());
    }

    #[test]
    fn a_relaxed_key_is_not_plain_and_its_text_parses_to_the_same_key() {
        for [namespace, group, name] in [
            ["n", "g", "\u{8ba2}\u{5355}"],
            ["n", "g", "Order Service"],
            ["n", "\u{7ec4}", "s"],
            ["n", "team/a", "s"],
            ["dev.team", "team", "a/s"],
            ["\u{5f00}\u{53d1}", "g", "s"],
        ] {
            let key = ServiceKey::parse(namespace, group, name).unwrap();
            assert!(key.check_plain().is_err(), "{key}");
            assert_eq!(ServiceKey::from_name(&key.to_string()), Some(key));
        }
    }

    #[test]
    fn no_name_can_be_taken_for_a_path_a_pattern_or_another_key() {
        for namespace in [
            ".git", "..", "a/b", "a\\b", "a:b", "%2E", "a*", "a'", " a", "a\nb", "a@@b",
        ] {
            assert!(NamespaceId::parse(namespace).is_err(), "{namespace}");
        }
        for group in ["*", "a@", "a@@b", "a:naming/b", "a\"", "$a", "a "] {
            assert!(GroupName::parse(group).is_err(), "{group}");
        }
    }
}
