//! Sets up the log, and the recording of traces.

use crate::log_queue::STDERR;
use crate::metrics;
use crate::settings::{LogFormat, LogSettings, log_filter};
use anyhow::Context;
use muster_runtime::panic_text;
use muster_telemetry::Recorder;
use std::io::{IsTerminal, stderr};
use std::mem;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tracing::Subscriber;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::reload::{self, Handle};
use tracing_subscriber::{Layer, Registry, fmt};

/// How long a thread that has panicked waits for its line. A second panic can end the process at once.
const PANIC_LINE_WITHIN: Duration = Duration::from_millis(200);

/// The log levels of the process.
static LEVELS: OnceLock<LogLevels> = OnceLock::new();

/// Changes the log levels while the process runs.
#[derive(Clone)]
pub(crate) struct LogLevels(Handle<Targets, Registry>);

impl LogLevels {
    /// Replaces the log levels.
    ///
    /// # Errors
    /// The filter is wrong.
    pub(crate) fn set(&self, filter: &str) -> anyhow::Result<()> {
        self.0.reload(parse(filter)?).context("log.filter")
    }
}

/// Sets one log level until the filter changes or the process ends. `name` is a target such as `muster_naming`. Nacos's names, such as
/// `naming-main`, have no counterpart, so they mean all of muster.
///
/// # Errors
/// There is no such level.
pub(crate) fn set_level(name: &str, level: &str) -> Result<(), String> {
    let parsed = log_filter::level(level)?;
    let Some(LogLevels(handle)) = LEVELS.get() else {
        return Err("this process has no log".to_owned());
    };
    let change = |targets: &mut Targets| {
        let old = mem::take(targets);
        *targets = match name.starts_with("muster") {
            true => old.with_target(name, parsed),
            false => old.with_default(parsed),
        };
    };
    handle.modify(change).map_err(|error| error.to_string())?;
    tracing::info!(name, level, "the log level was changed");
    Ok(())
}

fn parse(filter: &str) -> anyhow::Result<Targets> {
    log_filter::parse(filter)
        .map_err(anyhow::Error::msg)
        .context("log.filter")
}

/// Starts logging to standard error. `recorder` records traces, independently of the levels of the log.
///
/// # Errors
/// The filter is wrong, or this is the second call.
pub(crate) fn start(settings: &LogSettings, recorder: Option<Recorder>) -> anyhow::Result<LogLevels> {
    let (filter, handle) = reload::Layer::new(parse(&settings.filter)?);
    let registry = tracing_subscriber::registry();
    let started = match recorder {
        // A filter for the whole process sets its maximum level, so a disabled event costs one comparison.
        None => registry.with(filter).with(lines(settings.format)).try_init(),
        Some(recorder) => {
            let log = lines::<Registry>(settings.format).with_filter(filter);
            registry.with(log).with(recorder.layer()).try_init()
        }
    };
    started.context("log")?;
    log_panics();
    Ok(LEVELS.get_or_init(|| LogLevels(handle)).clone())
}

/// Keeps the metric of a blocked log up to date. Never returns.
pub(crate) async fn watch() {
    loop {
        metrics::LOG_BLOCKED.set(STDERR.state().blocked_for.is_some().into());
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// Writes events as lines to standard error.
fn lines<S>(format: LogFormat) -> Box<dyn Layer<S> + Send + Sync>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let lines = fmt::layer().with_writer(Arc::clone(&STDERR));
    match format {
        LogFormat::Text => lines.with_ansi(stderr().is_terminal()).boxed(),
        LogFormat::Json => lines.json().flatten_event(true).with_ansi(false).boxed(),
    }
}

/// Counts each panic, and logs it as one line with its location. `runtime::Tasks` decides what happens after it.
fn log_panics() {
    std::panic::set_hook(Box::new(|panic| {
        metrics::PANICS.inc();
        let text = panic_text(panic.payload());
        let place = panic.location().map(ToString::to_string).unwrap_or_default();
        let thread = std::thread::current().name().unwrap_or("(unnamed)").to_owned();
        tracing::error!(text, place, thread, "thread panicked");
        if STDERR.state().blocked_for.is_none() {
            STDERR.flush(PANIC_LINE_WITHIN);
        }
    }));
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing::Level;

    #[test]
    fn openraft_logs_only_if_the_filter_names_it() {
        for filter in ["info", "debug"] {
            let targets = parse(filter).unwrap();
            assert!(!targets.would_enable("openraft::replication", &Level::ERROR));
            assert!(targets.would_enable("muster_consensus", &Level::INFO));
        }
        let named = parse("info,openraft=debug").unwrap();
        assert!(named.would_enable("openraft::replication", &Level::DEBUG));
    }
}
