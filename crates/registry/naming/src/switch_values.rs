//! Parsers for the values of switches. Their errors say what is wrong with the value.

use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The client libraries whose versions `pushVersion` names, and the members of Nacos's switch object for them.
const PUSH_VERSIONS: [(&str, &str); 5] = [
    ("java", "pushJavaVersion"),
    ("python", "pushPythonVersion"),
    ("c", "pushCVersion"),
    ("go", "pushGoVersion"),
    ("csharp", "pushCSharpVersion"),
];

pub(crate) fn number(value: &str, min: u64, max: u64) -> Result<u64, String> {
    let read = value.parse().ok().filter(|number| (min..=max).contains(number));
    read.ok_or_else(|| format!("{value:?} is not a number from {min} to {max}"))
}

pub(crate) fn truth(value: &str) -> Result<bool, String> {
    if value.eq_ignore_ascii_case("true") {
        Ok(true)
    } else if value.eq_ignore_ascii_case("false") {
        Ok(false)
    } else {
        Err(format!("{value:?} is neither true nor false"))
    }
}

/// `READ_ONLY` and `WRITE_ONLY`, which Nacos has too, are not supported.
pub(crate) fn status(value: &str) -> Result<Option<String>, String> {
    match value.to_ascii_uppercase().as_str() {
        "NULL" => Ok(None),
        status @ ("UP" | "DOWN" | "STARTING" | "PAUSED") => Ok(Some(status.to_owned())),
        _ => Err(format!("{value:?} is none of UP, DOWN, STARTING, PAUSED, null")),
    }
}

/// Parses the value of a switch that has no effect here, to a member of Nacos's switch object.
pub(crate) fn without_effect(entry: &str, value: &str) -> Result<(&'static str, Value), String> {
    let flag = |member| truth(value).map(|on| (member, json!(on)));
    // The limits are Nacos's (`SwitchManager`).
    let millis = |member, min| number(value, min, i64::MAX as u64).map(|millis| (member, json!(millis)));
    match entry {
        "autoChangeHealthCheckEnabled" => flag("autoChangeHealthCheckEnabled"),
        "disableAddIP" => flag("disableAddIP"),
        "distro" => flag("distroEnabled"),
        "doubleWriteEnabled" => flag("doubleWriteEnabled"),
        // Nacos ignores it too, but many tutorials set it.
        "serverMode" => Ok(("serverMode", json!(value))),
        "enableStandalone" => flag("enableStandalone"),
        "sendBeatOnly" => flag("sendBeatOnly"),
        "distroServerExpiredMillis" => millis("distroServerExpiredMillis", 0),
        "serverStatusSynchronizationPeriodMillis" => millis("serverStatusSynchronizationPeriodMillis", 1_000),
        "serviceStatusSynchronizationPeriodMillis" => millis("serviceStatusSynchronizationPeriodMillis", 5_000),
        "distroThreshold" => positive(value).map(|share| ("distroThreshold", share)),
        "httpHealthParams" => object(value).map(|object| ("httpHealthParams", object)),
        "tcpHealthParams" => object(value).map(|object| ("tcpHealthParams", object)),
        "mysqlHealthParams" => object(value).map(|object| ("mysqlHealthParams", object)),
        "limitedUrlMap" => url_statuses(value).map(|statuses| ("limitedUrlMap", statuses)),
        "masters" => Ok(("masters", value.split(',').collect())),
        "pushVersion" => push_version(value),
        _ => Err("is not known".to_owned()),
    }
}

fn positive(value: &str) -> Result<Value, String> {
    let read = value
        .parse()
        .ok()
        .filter(|number: &f64| *number > 0.0 && number.is_finite());
    let number = read.ok_or_else(|| format!("{value:?} is not a number above 0"))?;
    Ok(json!(number))
}

fn object(value: &str) -> Result<Value, String> {
    let read = serde_json::from_str(value).ok().filter(Value::is_object);
    read.ok_or_else(|| format!("{value:?} is not a JSON object"))
}

/// Parses `URL:STATUS,URL:STATUS`.
fn url_statuses(value: &str) -> Result<Value, String> {
    let pair = |pair: &str| {
        let (url, status) = pair.split_once(':').filter(|(url, _)| !url.is_empty())?;
        Some((url.to_owned(), status.parse().ok()?))
    };
    let statuses: Option<BTreeMap<String, u16>> = value.split(',').map(pair).collect();
    let statuses = statuses.ok_or_else(|| format!("{value:?} is not a list of URL:STATUS"))?;
    Ok(json!(statuses))
}

/// Parses `LIBRARY:1.2.3`.
fn push_version(value: &str) -> Result<(&'static str, Value), String> {
    let is_version = |text: &str| {
        let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        text.split('.').count() == 3 && text.split('.').all(is_number)
    };
    let read = value.split_once(':').filter(|(_, version)| is_version(version));
    let known = read.and_then(|(library, version)| {
        let (_, member) = PUSH_VERSIONS.iter().find(|(known, _)| *known == library)?;
        Some((*member, json!(version)))
    });
    known.ok_or_else(|| format!("{value:?} is not java, python, c, go or csharp with a version, such as java:1.2.3"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn switches_without_effect_are_shown_as_nacos_shows_them() {
        for (entry, value, member, shown) in [
            ("distro", "False", "distroEnabled", json!(false)),
            ("distroThreshold", "0.5", "distroThreshold", json!(0.5)),
            ("masters", "a,b", "masters", json!(["a", "b"])),
            (
                "limitedUrlMap",
                "/a:403,/b:500",
                "limitedUrlMap",
                json!({"/a": 403, "/b": 500}),
            ),
            ("tcpHealthParams", r#"{"max":1}"#, "tcpHealthParams", json!({"max": 1})),
            ("pushVersion", "csharp:0.9.1", "pushCSharpVersion", json!("0.9.1")),
        ] {
            assert_eq!(without_effect(entry, value), Ok((member, shown)), "{entry}");
        }
    }

    #[test]
    fn their_values_are_checked_all_the_same() {
        for (entry, value) in [
            ("autoChangeHealthCheckEnabled", "maybe"),
            ("distroThreshold", "0"),
            ("distroThreshold", "NaN"),
            ("httpHealthParams", "[]"),
            ("limitedUrlMap", "/a"),
            ("pushVersion", "java:1"),
            ("pushVersion", "perl:1.2.3"),
            ("serviceStatusSynchronizationPeriodMillis", "4999"),
        ] {
            assert!(without_effect(entry, value).is_err(), "{entry}={value}");
        }
    }
}
