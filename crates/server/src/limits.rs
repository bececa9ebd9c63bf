//! The limit of open files, and how many connections and health checks it allows.

use crate::metrics;

/// Open files that are not connections of clients: the log, connections to other members and others.
const OTHER_FILES: u64 = 256;

/// The most connections of each listener.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ConnectionLimits {
    pub(crate) http: usize,
    pub(crate) grpc: usize,
}

impl ConnectionLimits {
    /// Reduces the limits in proportion, so that their sum is `max`. Each stays at least 1.
    fn scale_to(self, max: usize) -> Self {
        let all = self.http.saturating_add(self.grpc);
        if all <= max {
            return self;
        }
        let share = |limit: usize| (limit as u128 * max as u128 / all as u128) as usize;
        Self {
            http: share(self.http).max(1),
            grpc: share(self.grpc).max(1),
        }
    }
}

/// Raises the limit of open files to the hard limit, because each connection is an open file and the usual soft limit
/// is 1024. Returns the configured limits, reduced if the system does not allow so many files.
pub(crate) fn raise_open_files(configured: ConnectionLimits) -> ConnectionLimits {
    let allowed = muster_runtime::system::raise_open_files();
    metrics::OPEN_FILES_MAX.set(i64::try_from(allowed).unwrap_or(i64::MAX));
    let max = usize::try_from(allowed.saturating_sub(OTHER_FILES)).unwrap_or(usize::MAX);
    let limits = configured.scale_to(max);
    if limits != configured {
        tracing::info!(
            http = limits.http,
            grpc = limits.grpc,
            "fewer connections than configured, because of the limit of open files"
        );
    }
    for (series, max) in metrics::CONNECTIONS_MAX.iter().zip([limits.http, limits.grpc]) {
        let max = i64::try_from(max).unwrap_or(i64::MAX);
        series.iter().for_each(|gauge| gauge.set(max));
    }
    limits
}

/// Reduces the health checks that run at the same time. Each is an open file, so instances that do not answer could use them all up.
pub(crate) fn probes_max(configured: usize) -> usize {
    let allowed = usize::try_from(muster_runtime::system::raise_open_files() / 4).unwrap_or(usize::MAX);
    configured.min(allowed.max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_reduced_in_proportion() {
        let configured = ConnectionLimits {
            http: 50_000,
            grpc: 10_000,
        };
        assert_eq!(configured.scale_to(60_000), configured);
        assert_eq!(configured.scale_to(600), ConnectionLimits { http: 500, grpc: 100 });
    }

    #[test]
    fn each_limit_stays_at_least_one() {
        let configured = ConnectionLimits { http: 50_000, grpc: 1 };
        assert_eq!(configured.scale_to(100), ConnectionLimits { http: 99, grpc: 1 });
        assert_eq!(configured.scale_to(0), ConnectionLimits { http: 1, grpc: 1 });
    }
}
