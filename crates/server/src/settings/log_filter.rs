//! Parses log levels in the format of `RUST_LOG`, so that no mistake empties the log.

use tracing_subscriber::filter::{LevelFilter, Targets};

/// The only setting that a running node can change. The listeners read the certificate files again on their own.
pub(crate) const LOG_FILTER: &str = "log.filter";

/// Targets that look like a word. Other crates have `_` in their names, and modules `::`.
const ONE_WORD_TARGETS: [&str; 11] = [
    "muster", "openraft", "tokio", "tonic", "tower", "hyper", "h2", "axum", "rustls", "sled", "ldap3",
];

/// Parses a level in any letter case. Also takes the names that Java, Python and syslog use.
pub(crate) fn level(text: &str) -> Result<LevelFilter, String> {
    match text.trim().to_ascii_lowercase().as_str() {
        "warning" => Ok(LevelFilter::WARN),
        "err" | "severe" | "fatal" | "critical" => Ok(LevelFilter::ERROR),
        other => other
            .parse()
            .map_err(|_| format!("log level '{text}' is none of off, error, warn, info, debug, trace")),
    }
}

/// Parses a filter. Targets that it does not name log warnings and errors, unless it has a level for all.
pub(crate) fn parse(filter: &str) -> Result<Targets, String> {
    // openraft logs nothing unless the filter names it: with one member down, it writes 240 MB a day.
    // Any client could make rustls and ldap3 write lines, and muster reports their errors itself.
    let mut parts = ["warn", "openraft=off", "rustls=off", "ldap3=off"]
        .map(str::to_owned)
        .to_vec();
    for part in filter.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        parts.push(match part.split_once('=') {
            Some((target, wanted)) => format!("{}={}", target.trim().replace('-', "_"), level(wanted)?),
            None if part.contains('_') || part.contains("::") || ONE_WORD_TARGETS.contains(&part) => part.to_owned(),
            None => level(part)?.to_string(),
        });
    }
    parts.join(",").parse::<Targets>().map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing::Level;

    /// The most detailed level that is logged.
    fn level_of(filter: &str, target: &str) -> Option<Level> {
        let targets = parse(filter).unwrap();
        let levels = [Level::TRACE, Level::DEBUG, Level::INFO, Level::WARN, Level::ERROR];
        levels.into_iter().find(|level| targets.would_enable(target, level))
    }

    #[test]
    fn levels_are_read_as_people_write_them() {
        for (filter, of_push, of_others) in [
            ("warning", Level::WARN, Level::WARN),
            (" INFO, muster-push = Debug,", Level::DEBUG, Level::INFO),
            ("fatal", Level::ERROR, Level::ERROR),
            ("muster_push", Level::TRACE, Level::WARN),
            ("mustr=debug", Level::WARN, Level::WARN),
        ] {
            assert_eq!(level_of(filter, "muster_push"), Some(of_push), "{filter}");
            assert_eq!(level_of(filter, "muster_naming"), Some(of_others), "{filter}");
        }
        assert_eq!(level_of("off", "muster_push"), None);
    }

    #[test]
    fn a_mistyped_level_is_refused() {
        for filter in ["inof", "verbose", "info,debg", "muster_push=loud", "info;debug"] {
            assert!(parse(filter).unwrap_err().contains("is none of off, error"), "{filter}");
        }
    }
}
