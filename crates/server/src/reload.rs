//! Reads the settings again when the process receives SIGHUP.

use crate::logging::LogLevels;
use crate::next_start::Load;
use crate::settings::log_filter::LOG_FILTER;
use crate::settings::{Settings, changed_keys};
use crate::systemd;
use muster_runtime::background;
use muster_runtime::system::ReloadSignals;

/// The settings of the running node.
pub(crate) struct Reload {
    signals: ReloadSignals,
    settings: Settings,
    log_levels: LogLevels,
}

impl Reload {
    /// Handles SIGHUP, which would end the process otherwise.
    ///
    /// # Errors
    /// The system refuses the signal handler.
    pub(crate) fn new(settings: Settings, log_levels: LogLevels) -> std::io::Result<Self> {
        Ok(Self {
            signals: ReloadSignals::listen()?,
            settings,
            log_levels,
        })
    }

    /// Applies changed settings after each signal, and logs which ones need a restart. Never returns.
    pub(crate) async fn run(mut self, load: Load) {
        while self.signals.next().await.is_some() {
            systemd::notify_reload();
            let load = load.clone();
            // The file or a lookup may hang, and this task also waits for the signal to stop.
            match background(move || load()).await {
                Ok(Ok(settings)) => self.apply(&settings),
                Ok(Err(error)) => tracing::error!(%error, "cannot reload the settings, keeping the old ones"),
                Err(error) => tracing::error!(%error, "cannot reload the settings, keeping the old ones"),
            }
            systemd::notify_reloaded();
        }
        std::future::pending().await
    }

    fn apply(&mut self, new: &Settings) {
        let (live, fixed): (Vec<_>, Vec<_>) = changed_keys(&self.settings, new)
            .into_iter()
            .partition(|key| key == LOG_FILTER);
        if !live.is_empty() {
            match self.log_levels.set(&new.log.filter) {
                Ok(()) => self.settings.log.filter.clone_from(&new.log.filter),
                Err(error) => tracing::error!(%error, "cannot change the log levels"),
            }
        }
        tracing::info!(log_filter = self.settings.log.filter, "reloaded the settings");
        if !fixed.is_empty() {
            tracing::warn!(settings = fixed.join(", "), "these changed settings need a restart");
        }
    }
}
