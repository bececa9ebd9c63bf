//! `NamingFuzzyWatchRequest` and `ConfigFuzzyWatchRequest`: watch the names of services and configurations by pattern.

use super::failure::{Failure, HandlerResult, require_naming};
use crate::call::Call;
use crate::fuzzy_watch::{ConfigSource, MATCHES_MAX, Source, WatchError};
use muster_wire::grpc::{FuzzyAct, FuzzyKey, FuzzyWatchRequest, fuzzy_watch_response};

/// `FUZZY_WATCH_PATTERN_OVER_LIMIT`: Java clients stop requesting this pattern.
const TOO_MANY_PATTERNS: i32 = 50_310;
/// `FUZZY_WATCH_PATTERN_MATCH_COUNT_OVER_LIMIT`: the watch exists, but covers only some of the matching keys.
const TOO_MANY_MATCHES: i32 = 50_311;

pub(super) async fn services(call: &Call<'_>) -> HandlerResult {
    watch(call, call.naming, require_naming).await
}

pub(super) async fn configs(call: &Call<'_>) -> HandlerResult {
    let source = ConfigSource {
        store: call.configs.clone(),
        naming: call.naming.clone(),
    };
    watch(call, &source, |_| Ok(())).await
}

/// Begins, renews or ends a watch. The keys follow on the stream, which `require_stream` checks.
async fn watch<S: Source<Error: Into<Failure>>>(
    call: &Call<'_>,
    source: &S,
    require_stream: fn(&Call<'_>) -> Result<(), Failure>,
) -> HandlerResult {
    let request = FuzzyWatchRequest::decode(call.json)?;
    let pattern = request.pattern;
    match request.act {
        FuzzyAct::Cancel => call.fuzzy_watches.cancel(call.connection.id, S::Key::MODULE, pattern),
        FuzzyAct::Watch { received, initializing } => {
            let exceeds = || {
                let found = source.matching(&call.context, &pattern).map_err(Into::<Failure>::into);
                found.map(|keys| keys.len() > MATCHES_MAX)
            };
            let has_too_many = call.fair_queue.run(call.context.source, exceeds).await;
            let has_too_many = has_too_many.map_err(|error| Failure::full(&error.to_string()))??;
            // Checked after the wait, because the stream may have ended in the meantime.
            require_stream(call)?;
            call.fuzzy_watches
                .watch(source, &call.context, call.connection, pattern, received, initializing)?;
            if has_too_many {
                let text = format!("more than {MATCHES_MAX} names match; only the first {MATCHES_MAX} are watched");
                return Err(Failure::Typed(TOO_MANY_MATCHES, text));
            }
        }
    }
    Ok(fuzzy_watch_response())
}

impl From<WatchError> for Failure {
    fn from(error: WatchError) -> Self {
        match error {
            WatchError::TooManyPatterns => Failure::Typed(TOO_MANY_PATTERNS, error.to_string()),
            WatchError::Busy => Failure::full(&error.to_string()),
        }
    }
}
