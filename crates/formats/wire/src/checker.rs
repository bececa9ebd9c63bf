//! Health checkers as clients write and read them.

use crate::Refusal;
use crate::json::Scalar;
use muster_model::{ErrorKind, HealthChecker};
use serde::ser::{Serialize, SerializeMap, Serializer};

/// Serializes a health checker as Nacos does.
#[derive(Clone, Debug, PartialEq)]
pub struct Checker(pub HealthChecker);

impl Serialize for Checker {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        match &self.0 {
            HealthChecker::Tcp => map.serialize_entry("type", "TCP")?,
            HealthChecker::None => map.serialize_entry("type", "NONE")?,
            HealthChecker::Http {
                path,
                headers,
                expected_code,
            } => {
                map.serialize_entry("type", "HTTP")?;
                map.serialize_entry("path", path)?;
                map.serialize_entry("headers", headers)?;
                map.serialize_entry("expectedResponseCode", expected_code)?;
            }
        }
        map.end()
    }
}

#[derive(serde::Deserialize, Default)]
#[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
struct CheckerJson<'a> {
    r#type: Scalar<'a>,
    path: Scalar<'a>,
    headers: Scalar<'a>,
    expected_response_code: Scalar<'a>,
}

/// Says why no request can be sent with this path and these headers, which `|` separates.
fn fault(path: &str, headers: &str) -> Option<&'static str> {
    path_fault(path).or_else(|| headers_fault(headers))
}

fn path_fault(path: &str) -> Option<&'static str> {
    let names_scheme = path.split(['?', '/']).next().is_some_and(|first| first.ends_with(':'));
    if path.starts_with("//") || names_scheme {
        return Some("the path must not name a host");
    }
    if path.contains(|c: char| c.is_control() || " <>`".contains(c)) {
        return Some("the path must not contain spaces, control characters, <, > or `");
    }
    None
}

fn headers_fault(headers: &str) -> Option<&'static str> {
    if headers.contains(|c: char| c.is_control() && c != '\t') {
        return Some("headers must not contain line breaks or other control characters");
    }
    let mut written = headers.split('|').filter(|header| !header.trim().is_empty());
    if !written.all(is_header) {
        return Some("headers must be written as Name:value|Name:value");
    }
    None
}

/// Whether the text is `Name:value`, with a name that HTTP allows.
fn is_header(text: &str) -> bool {
    let Some((name, _)) = text.split_once(':') else {
        return false;
    };
    let name = name.trim();
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`~".contains(c);
    !name.is_empty() && name.chars().all(is_allowed)
}

/// Parses `healthChecker`: a JSON object with a `type` in any case.
///
/// # Errors
/// [`Refusal::Rule`]: not such an object, or a type that is not supported (`MYSQL`).
pub fn parse_checker(text: &str) -> Result<HealthChecker, Refusal> {
    let wrong = |why: String| {
        Refusal::Rule(ErrorKind::InvalidHealthCheck.with(format!("Param 'healthChecker' is illegal, {why}")))
    };
    let json: CheckerJson<'_> = serde_json::from_str(text).map_err(|error| wrong(error.to_string()))?;
    let text_of = |scalar: Scalar<'_>| scalar.into_text().unwrap_or_default().into_owned();
    match json.r#type.nonblank().map(|name| name.to_ascii_uppercase()).as_deref() {
        Some("TCP") => Ok(HealthChecker::Tcp),
        Some("NONE") => Ok(HealthChecker::None),
        Some("HTTP") => {
            let headers = text_of(json.headers);
            let mut names = headers
                .split('|')
                .filter_map(|header| Some(header.split_once(':')?.0.trim()));
            if let Some(name) = names.find(|name| !HealthChecker::may_send(name)) {
                return Err(wrong(format!("the header {name} cannot be set")));
            }
            let path = text_of(json.path);
            if let Some(why) = fault(&path, &headers) {
                return Err(wrong(why.to_owned()));
            }
            let code = json.expected_response_code.nonblank().unwrap_or("200".into());
            Ok(HealthChecker::Http {
                expected_code: code.parse().map_err(|_| Refusal::NotANumber(code.into_owned()))?,
                path,
                headers,
            })
        }
        other => Err(wrong(format!(
            "type {} is not supported: TCP, HTTP or NONE",
            other.unwrap_or("(none)")
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_that_cannot_be_sent_is_refused() {
        let parsed = |path: &str, headers: &str| {
            let checker = serde_json::json!({ "type": "HTTP", "path": path, "headers": headers });
            parse_checker(&checker.to_string())
        };
        for (path, headers) in [
            ("//host/p", ""),
            ("http://host/p", ""),
            ("/a b", ""),
            ("/", "A:b\r\nC:d"),
            ("/", "A"),
            ("/", "A b:c"),
        ] {
            assert!(parsed(path, headers).is_err(), "{path} {headers}");
        }
        for (path, headers) in [("", ""), ("health", "A: b|C:d:e|"), ("/h?to=http://a//b", "")] {
            assert!(parsed(path, headers).is_ok(), "{path} {headers}");
        }
    }

    #[test]
    fn headers_that_frame_or_route_a_request_are_refused_by_name() {
        for name in [
            "Upgrade",
            "content-length",
            " Transfer-Encoding ",
            "Proxy-Authorization",
        ] {
            let checker = format!(r#"{{"type":"HTTP","path":"/","headers":"a:b|{name}: 5"}}"#);
            let refused = parse_checker(&checker).unwrap_err().to_string();
            assert!(refused.contains(name.trim()), "{refused}");
        }
    }

    #[test]
    fn the_three_supported_types_are_parsed_and_others_are_refused_by_name() {
        assert_eq!(parse_checker(r#"{"type":"TCP"}"#), Ok(HealthChecker::Tcp));
        assert_eq!(parse_checker(r#"{"type":"NONE"}"#), Ok(HealthChecker::None));
        assert_eq!(parse_checker(r#"{"type":"none"}"#), Ok(HealthChecker::None));
        assert_eq!(
            parse_checker(r#"{"type":"HTTP","path":"/up","expectedResponseCode":"204"}"#),
            Ok(HealthChecker::Http {
                path: "/up".to_owned(),
                headers: String::new(),
                expected_code: 204
            })
        );
        let refusal = parse_checker(r#"{"type":"MYSQL"}"#).unwrap_err().to_string();
        assert!(refusal.contains("MYSQL"), "{refusal}");
        assert!(parse_checker("tcp").is_err());
    }

    #[test]
    fn health_checkers_are_written_in_the_format_of_nacos() {
        let http = Checker(HealthChecker::Http {
            path: "/".to_owned(),
            headers: String::new(),
            expected_code: 200,
        });
        assert_eq!(
            serde_json::to_string(&http).unwrap(),
            r#"{"type":"HTTP","path":"/","headers":"","expectedResponseCode":200}"#
        );
        assert_eq!(
            serde_json::to_string(&Checker(HealthChecker::Tcp)).unwrap(),
            r#"{"type":"TCP"}"#
        );
    }
}
