//! Translates one of Nacos's permissions.
//!
//! Nacos replaces each `*` by `.*`, and uses the result as a regular expression. An expression with a finite number of choices becomes
//! one resource for each choice. The invariant: no resource matches a name that the expression does not match.

use crate::pattern::matches_wildcards;
use crate::permission::Permission;
use std::iter::Peekable;
use std::str::Chars;

const CHOICES_MAX: usize = 100;
/// The length of Nacos's column. It also limits the depth of the recursion.
const CHARS_MAX: usize = 512;
/// Stands for `.*` in a choice. At Nacos, that is one or more characters.
const SOME_TEXT: char = '\0';

const IRREGULAR: &str =
    "it is a regular expression that muster cannot translate; grant it again with * as the only wildcard";
const NO_DATA: &str = "it names no services or configurations; a resource is `namespace:group:naming/service`, \
                       `namespace:group:config/id` or `namespace:group:*`";
const NO_CLUSTER: &str =
    "at Nacos, this resource grants nothing; if the role is meant to have it, use `muster permission add`";
const NO_ACTION: &str = "its action has neither `r` nor `w` in lower case, so it grants nothing at Nacos";
const ALSO_PUBLIC: &str = "its wildcard would also match the namespace public, whose id is empty before Nacos 3; grant each namespace by its name";
const MAYBE_PUBLIC: &str = "its wildcard also matches the namespace public, as in Nacos 3; if it comes from an older Nacos, \
                            remove it and grant each namespace by its name";
const ONLY_DOT: &str =
    "the dot before * matches only a dot, and at Nacos any character; if that is too little, grant it without the dot";

/// The version of the Nacos that a permission comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NacosVersion {
    /// The id of the default namespace is empty, so `p*` does not match it.
    Before3,
    /// The id of the default namespace is `public`.
    From3,
    /// Read as [`NacosVersion::From3`], with a caveat where the versions differ.
    Unknown,
}

/// What a permission of Nacos becomes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Translation {
    /// With all their parts. Never empty.
    pub resources: Vec<String>,
    /// `r`, `w` or `rw`.
    pub action: &'static str,
    /// Why the resources may differ from what their author has meant.
    pub caveat: Option<&'static str>,
}

impl Translation {
    /// Translates a permission. A single dot is taken for the dot of a name, as in `app.yml`.
    ///
    /// # Errors
    /// The reason why there is no translation.
    pub fn of(resource: &str, action: &str, version: NacosVersion) -> Result<Self, &'static str> {
        let mut translation = Self {
            resources: Vec::new(),
            action: Permission::plain_action(action).ok_or(NO_ACTION)?,
            caveat: None,
        };
        for choice in choices(resource).ok_or(IRREGULAR)? {
            let choice = with_stars_for_whole_parts(&choice);
            for (at, _) in choice.match_indices(SOME_TEXT) {
                // `com.acme.*` can mean a dot, but `orders-.*` cannot.
                if !choice[..at].ends_with(char::is_alphanumeric) {
                    return Err(IRREGULAR);
                }
                translation.caveat.get_or_insert(ONLY_DOT);
            }
            let resource = Permission::long_form(&choice.replace(SOME_TEXT, ".*")).into_owned();
            let permission = Permission::parse(&resource, translation.action).map_err(|_| NO_DATA)?;
            let [namespace, ..] = permission.parts().ok_or(NO_CLUSTER)?;
            if matches_public_only_from_3(namespace) {
                match version {
                    NacosVersion::Before3 => return Err(ALSO_PUBLIC),
                    NacosVersion::From3 => {}
                    NacosVersion::Unknown => translation.caveat = Some(MAYBE_PUBLIC),
                }
            }
            if !translation.resources.contains(&resource) {
                translation.resources.push(resource);
            }
        }
        Ok(translation)
    }
}

/// Whether a wildcard matches `public`, but not the empty id.
///
/// `public` without a wildcard names the default namespace in all versions: Nacos 2.2 asks for it when gRPC clients register there.
fn matches_public_only_from_3(namespace: &str) -> bool {
    namespace.contains('*') && matches_wildcards(namespace, "public") && !matches_wildcards(namespace, "")
}

/// Groups and names are never empty, so `.*` in place of one is `*`. The default namespace is empty at Nacos 2.
fn with_stars_for_whole_parts(choice: &str) -> String {
    let mut parts: Vec<_> = choice.splitn(3, ':').map(str::to_owned).collect();
    let after_namespace = usize::from(parts.len() > 1);
    for (index, part) in parts.iter_mut().enumerate().skip(after_namespace) {
        if let (_, Some("")) | (2, Some("config/" | "naming/")) = (index, part.strip_suffix(SOME_TEXT)) {
            *part = part.replace(SOME_TEXT, "*");
        }
    }
    parts.join(":")
}

type Input<'a> = Peekable<Chars<'a>>;

/// Returns all texts that an expression stands for. `None` if there are too many, or if it has other operators.
fn choices(expression: &str) -> Option<Vec<String>> {
    if expression.chars().count() > CHARS_MAX || expression.contains(SOME_TEXT) {
        return None;
    }
    let mut input = expression.strip_prefix('^').unwrap_or(expression).chars().peekable();
    alternatives(&mut input).filter(|_| input.next().is_none())
}

/// Reads `a|b`.
fn alternatives(input: &mut Input<'_>) -> Option<Vec<String>> {
    let mut all = sequence(input)?;
    while input.next_if_eq(&'|').is_some() {
        all.extend(sequence(input)?);
    }
    (all.len() <= CHOICES_MAX).then_some(all)
}

/// Reads `ab?c`.
fn sequence(input: &mut Input<'_>) -> Option<Vec<String>> {
    let mut starts = vec![String::new()];
    while let Some(first) = input.next_if(|c| !matches!(c, '|' | ')')) {
        let mut ends = atom(first, input)?;
        // After a wildcard, `?` means something else. The next round refuses it.
        if !matches!(first, '*' | '.') && input.next_if_eq(&'?').is_some() {
            ends.push(String::new());
        }
        if starts.len() * ends.len() > CHOICES_MAX {
            return None;
        }
        starts = starts
            .iter()
            .flat_map(|start| ends.iter().map(move |end| format!("{start}{end}")))
            .collect();
    }
    Some(starts)
}

/// Reads the character, group or class that begins with `first`.
fn atom(first: char, input: &mut Input<'_>) -> Option<Vec<String>> {
    match first {
        '(' => {
            if input.next_if_eq(&'?').is_some() {
                input.next_if_eq(&':')?;
            }
            alternatives(input).filter(|_| input.next() == Some(')'))
        }
        '[' => class(input),
        '\\' => match input.next()? {
            'd' => Some(('0'..='9').map(String::from).collect()),
            escaped if escaped.is_ascii_punctuation() && escaped != '*' => Some(vec![escaped.into()]),
            _ => None,
        },
        '.' if input.next_if_eq(&'*').is_some() => Some(vec![SOME_TEXT.into()]),
        '$' if input.peek().is_none() => Some(vec![String::new()]),
        '+' | '?' | '{' | '^' | '$' => None,
        literal => Some(vec![literal.into()]),
    }
}

/// Reads the rest of `[a-c_]`.
fn class(input: &mut Input<'_>) -> Option<Vec<String>> {
    let mut all = Vec::new();
    while let Some(first) = input.next_if(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-')) {
        let last = match input.next_if_eq(&'-') {
            Some(_) => input.next_if(|last| last.is_ascii_alphanumeric() && *last >= first)?,
            None => first,
        };
        all.extend((first..=last).map(String::from));
    }
    (input.next() == Some(']') && !all.is_empty()).then_some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn translate(resource: &str) -> Result<Translation, &'static str> {
        Translation::of(resource, "r", NacosVersion::Before3)
    }

    #[test]
    fn an_expression_becomes_one_resource_for_each_choice() {
        for (expression, expected) in [
            (":*:config/(orders|stock)*", ":*:config/orders* :*:config/stock*"),
            ("(?:dev|test):*", "dev:*:* test:*:*"),
            ("dev:*|dev:*:*", "dev:*:*"),
            (r"^n:g:config/app\.ya?ml$", "n:g:config/app.yaml n:g:config/app.yml"),
            ("n[1-2_]:*:*", "n1:*:* n2:*:* n_:*:*"),
            ("n:.*:naming/.*", "n:*:naming/*"),
            (".*", "*:*:*"),
            ("n:g:config/app.yml", "n:g:config/app.yml"),
        ] {
            let translation = translate(expression).unwrap();
            assert_eq!(translation.resources.join(" "), expected);
            assert_eq!(translation.caveat, None, "{expression}");
        }
    }

    #[test]
    fn what_has_no_exact_translation_grants_nothing() {
        for name in [
            "a+",
            "(?!secret)*",
            "[^s]*",
            "[]",
            "[b-a]",
            "a{2}",
            "a-.*",
            "a:.*",
            r"a\*",
            r"\w",
            "(a",
            "a)",
            "A$B",
            "a.*?",
            r"\d\d\d",
        ] {
            assert_eq!(translate(&format!("n:g:naming/{name}")), Err(IRREGULAR), "{name}");
        }
        assert_eq!(translate(".*:*:*"), Err(IRREGULAR));
        assert_eq!(translate("cluster"), Err(NO_CLUSTER));
        assert_eq!(translate(&"(".repeat(100_000)), Err(IRREGULAR));
        for resource in ["console/users", "dev"] {
            assert_eq!(translate(resource), Err(NO_DATA));
        }
    }

    #[test]
    fn a_wildcard_for_namespaces_opens_the_default_one_only_where_nacos_does() {
        let caveat = |resource, version| Translation::of(resource, "r", version).map(|it| it.caveat);
        for resource in ["p*:*:*", "p*", "*c:*:*", "(dev|pu)*:*:*", "public*:*", "*public:*"] {
            assert_eq!(caveat(resource, NacosVersion::Before3), Err(ALSO_PUBLIC), "{resource}");
            assert_eq!(caveat(resource, NacosVersion::From3), Ok(None), "{resource}");
            assert_eq!(
                caveat(resource, NacosVersion::Unknown),
                Ok(Some(MAYBE_PUBLIC)),
                "{resource}"
            );
        }
        for resource in ["pr*:*", "*:*", ":*", "(dev|public):*"] {
            for version in [NacosVersion::Before3, NacosVersion::From3, NacosVersion::Unknown] {
                assert_eq!(caveat(resource, version), Ok(None), "{resource}");
            }
        }
    }

    #[test]
    fn an_action_grants_the_letters_that_it_contains() {
        let translated = |action| Translation::of("n:*:*", action, NacosVersion::From3).map(|it| it.action);
        for (action, expected) in [("wr", "rw"), ("r,w", "rw"), ("read", "r"), ("write", "rw"), ("Rw", "w")] {
            assert_eq!(translated(action), Ok(expected), "{action}");
        }
        for action in ["R", "RW", "*"] {
            assert_eq!(translated(action), Err(NO_ACTION), "{action}");
        }
    }

    #[test]
    fn a_dot_before_a_star_stays_a_dot_and_is_named() {
        let translation = translate("n:g:naming/com.acme.*").unwrap();
        assert_eq!(translation.resources, ["n:g:naming/com.acme.*"]);
        assert_eq!(translation.caveat, Some(ONLY_DOT));
    }
}
