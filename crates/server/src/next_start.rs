//! Watches the files that the next start of this node would read, and names those that it could not use.
//!
//! A running node keeps what it has read, so a broken file does no harm until a restart, which may come at night. The metric
//! `muster_unusable_files` names each such file, and `muster doctor` shows it. The key of the data folder has its own check in `encryption.rs`.

use crate::metrics::{AWAITING_RESTART, UNUSABLE_FILES};
use crate::settings::log_filter::LOG_FILTER;
use crate::settings::{LoadError, Settings, changed_keys};
use crate::{backup, first_admin};
use muster_net::tls::{self, Flaw, Members, Tls};
use muster_outbound::{Client, Options};
use muster_runtime::background;
use muster_runtime::system::ReloadSignals;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_secs(10);

/// Why a file cannot be used.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Cause {
    Unreadable,
    WrongContent,
    Expired,
    NotYetValid,
    /// A certificate for another name or purpose.
    Unfit,
    /// The issuer in a certificate's file, or each authority in a file of trusted ones, has expired or is not valid yet.
    InvalidAuthority,
}

impl Cause {
    /// Returns the label in the metric.
    fn label(self) -> &'static str {
        match self {
            Self::Unreadable => "unreadable",
            Self::WrongContent => "wrong_content",
            Self::Expired => "expired",
            Self::NotYetValid => "not_yet_valid",
            Self::Unfit => "unfit",
            Self::InvalidAuthority => "invalid_authority",
        }
    }

    fn of_failure(path: &Path) -> Self {
        match File::open(path) {
            Ok(_) if path.is_file() => Self::WrongContent,
            _ => Self::Unreadable,
        }
    }
}

/// The unusable files, each with the error for the log.
#[derive(Default, Debug)]
struct Findings(BTreeMap<(PathBuf, Cause), String>);

/// Returns the settings of the next start. Blocks, and may ask the name service.
pub(crate) type Load = Arc<dyn Fn() -> Result<Settings, LoadError> + Send + Sync>;

/// The file with the settings, as it was last read.
#[derive(Clone)]
struct SettingsFile {
    path: PathBuf,
    content: Option<Vec<u8>>,
    loaded: Loaded,
}

/// The settings of the next start.
#[derive(Clone)]
enum Loaded {
    /// The file has not changed since this node has started.
    Unchanged,
    Changed(Arc<Settings>),
    /// The next start would fail with this error.
    Refused(String),
}

impl SettingsFile {
    /// Loads the settings only if the file has changed or was refused, because that can ask the name service.
    fn refresh(&mut self, load: &Load) {
        let content = muster_text::read_small(&self.path).ok();
        if content != self.content || matches!(self.loaded, Loaded::Refused(_)) {
            self.content = content;
            self.loaded = match load() {
                Ok(next) => Loaded::Changed(Arc::new(next)),
                Err(error) => Loaded::Refused(error.to_string()),
            };
        }
    }
}

/// Looks at the files regularly and after SIGHUP. `settings_file` is the file that the `running` settings are from. Never returns.
pub(crate) async fn watch(running: Settings, settings_file: Option<PathBuf>, load: Load) {
    let running = Arc::new(running);
    let mut settings_file = settings_file.filter(|path| !is_stream(path)).map(|path| SettingsFile {
        content: muster_text::read_small(&path).ok(),
        loaded: Loaded::Unchanged,
        path,
    });
    let mut hangup = ReloadSignals::listen().ok();
    let mut published = Findings::default();
    let mut awaiting = Vec::new();
    loop {
        tokio::select! {
            Some(()) = async { hangup.as_mut()?.next().await } => {}
            () = tokio::time::sleep(LOOK_EVERY) => {}
        }
        let (own, load, mut file) = (running.clone(), load.clone(), settings_file.clone());
        // The shutdown does not wait for this thread, so the mount of a file may hang.
        let looking = background(move || {
            if let Some(file) = &mut file {
                file.refresh(&load);
            }
            (look(&own, file.as_ref()), file)
        });
        if let Ok((found, file)) = looking.await {
            publish(&published, &found);
            published = found;
            awaiting = publish_changes(&awaiting, &running, file.as_ref());
            settings_file = file;
        }
    }
}

fn look(running: &Settings, settings_file: Option<&SettingsFile>) -> Findings {
    let mut found = Findings::default();
    found.check_all(running);
    let Some(SettingsFile { path, loaded, .. }) = settings_file else {
        return found;
    };
    match loaded {
        Loaded::Unchanged => {}
        Loaded::Changed(next) => found.check_changed(path, next),
        Loaded::Refused(error) => found.add(path, Cause::of_failure(path), error.clone()),
    }
    found
}

fn publish(before: &Findings, now: &Findings) {
    let labels = |(path, cause): &(PathBuf, Cause)| [cause.label().to_owned(), path.display().to_string()];
    for repaired in before.0.keys().filter(|key| !now.0.contains_key(key)) {
        let [cause, file] = labels(repaired);
        let _ = UNUSABLE_FILES.remove_label_values(&[&cause, &file]);
    }
    for (broken, error) in now.0.iter().filter(|(key, _)| !before.0.contains_key(key)) {
        let [cause, file] = labels(broken);
        tracing::warn!(file, error, "repair this file before the next start of this node");
        UNUSABLE_FILES.with_label_values(&[&cause, &file]).set(1);
    }
}

/// Sets the metric of the settings that need a restart, and returns their keys.
fn publish_changes(before: &[String], running: &Settings, file: Option<&SettingsFile>) -> Vec<String> {
    let mut keys = match file.map(|file| &file.loaded) {
        Some(Loaded::Changed(next)) => changed_keys(running, next),
        _ => Vec::new(),
    };
    keys.retain(|key| key != LOG_FILTER);
    for key in before.iter().filter(|key| !keys.contains(key)) {
        let _ = AWAITING_RESTART.remove_label_values(&[key]);
    }
    for key in &keys {
        AWAITING_RESTART.with_label_values(&[key]).set(1);
    }
    keys
}

/// Whether `path` is a pipe or a device. It cannot be read a second time, and the next start gets another one.
fn is_stream(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| !file.is_file() && !file.is_dir())
}

fn read_authority(path: &Path) -> anyhow::Result<Client> {
    Ok(Client::new(Options::direct(Some(path)))?)
}

fn read_secret(path: &Path) -> anyhow::Result<String> {
    Ok(muster_text::read_secret(path)?)
}

impl Findings {
    fn add(&mut self, path: &Path, cause: Cause, error: String) {
        self.0.insert((path.to_owned(), cause), error);
    }

    fn check<T>(&mut self, path: Option<&Path>, read: impl FnOnce(&Path) -> anyhow::Result<T>) {
        if let Some(path) = path.filter(|path| !is_stream(path))
            && let Err(error) = read(path)
        {
            self.add(path, Cause::of_failure(path), format!("{error:#}"));
        }
    }

    /// Adds the files that only the changed settings in `settings_file` name.
    fn check_changed(&mut self, settings_file: &Path, next: &Settings) {
        let mut of_next = Self::default();
        of_next.check_all(next);
        for ((path, cause), error) in of_next.0 {
            if path.exists() || self.0.contains_key(&(path.clone(), cause)) {
                self.add(&path, cause, error);
            } else {
                // The name is not shown, because people write a secret where its file belongs.
                let error = "a changed setting names a file that does not exist".to_owned();
                self.add(settings_file, Cause::WrongContent, error);
            }
        }
    }

    /// Reads each file of `settings` as a start does.
    fn check_all(&mut self, settings: &Settings) {
        self.check_tls(settings);
        self.check_access(settings);
        self.check_connections(settings);
        self.check(settings.backup.key_file.as_deref(), |path| backup::read_key(Some(path)));
    }

    fn check_tls(&mut self, settings: &Settings) {
        let listeners = [settings.tls.http_config(), settings.tls.grpc_config()];
        let of_listeners = listeners.iter().flatten().flat_map(Tls::check);
        let of_members = settings.peer.members_config().map(|config| Members::check(&config));
        for error in of_listeners.chain(of_members.unwrap_or_default()) {
            let Some(path) = error.path().filter(|path| !is_stream(path)) else {
                continue;
            };
            let cause = match &error {
                tls::LoadError::Flawed { flaw, .. } => match flaw {
                    Flaw::Expired(_) => Cause::Expired,
                    Flaw::NotYetValid(_) => Cause::NotYetValid,
                    Flaw::Unfit(_) | Flaw::UnlistedIssuer(_) => Cause::Unfit,
                    Flaw::Issuer(_) | Flaw::Authorities(_) => Cause::InvalidAuthority,
                },
                _ => Cause::of_failure(path),
            };
            self.add(path, cause, error.to_string());
        }
    }

    fn check_access(&mut self, settings: &Settings) {
        let access = &settings.access;
        self.check(access.token_secret_file.as_deref(), |_| settings.token_secrets());
        self.check(access.unsafe_token_secret_file.as_deref(), |_| {
            settings.unsafe_token_secret()
        });
        self.check(access.first_admin_password_file.as_deref(), first_admin::read_password);
        for issuer in &access.issuers {
            self.check(issuer.client_secret_file.as_deref(), read_secret);
            self.check(issuer.authority.as_deref(), read_authority);
        }
        if settings.ldap.url.is_some() {
            self.check(settings.ldap.bind_password_file.as_deref(), read_secret);
            self.check(settings.ldap.authority.as_deref(), read_authority);
        }
    }

    /// Checks the files for the connections that this node opens to other systems.
    fn check_connections(&mut self, settings: &Settings) {
        let Settings {
            eureka,
            webhook,
            tracing,
            sites,
            pods,
            ..
        } = settings;
        self.check(eureka.peers_login_file.as_deref(), |_| settings.eureka_login());
        if !eureka.peers.is_empty() {
            self.check(eureka.peers_authority.as_deref(), read_authority);
        }
        if webhook.url_file.is_some() {
            self.check(webhook.url_file.as_deref(), |_| {
                // Without the other files, so that only this one can be the cause.
                let mut alone = settings.clone();
                alone.webhook.key_file = None;
                alone.webhook.authority = None;
                alone.webhook()
            });
            self.check(webhook.key_file.as_deref(), |_| settings.webhook_key());
            self.check(webhook.authority.as_deref(), read_authority);
        }
        self.check(tracing.login_file.as_deref(), |_| settings.tracing());
        self.check(tracing.authority.as_deref(), read_authority);
        self.check(pods.kubeconfig.as_deref(), |_| pods.config());
        self.check(sites.authority.as_deref(), read_authority);
        if let (Some(certificate), Some(key)) = (sites.certificate.as_deref(), sites.key.as_deref()) {
            self.check_identity(certificate, key);
        }
    }

    fn check_identity(&mut self, certificate: &Path, key: &Path) {
        if is_stream(certificate) || is_stream(key) {
            return;
        }
        let options = Options {
            identity: Some((certificate, key)),
            ..Options::direct(None)
        };
        if let Err(error) = Client::new(options) {
            self.add(&error.path, Cause::of_failure(&error.path), error.to_string());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn causes(found: &Findings) -> Vec<(&Path, Cause)> {
        found.0.keys().map(|(path, cause)| (path.as_path(), *cause)).collect()
    }

    #[test]
    fn each_broken_file_is_named_and_its_content_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let [key, login, password, tokens] = ["a", "b", "c", "d"].map(|name| folder.path().join(name));
        let mut settings = Settings::default();
        settings.peer.cluster_key = Some(key.clone());
        settings.tracing.login_file = Some(login.clone());
        settings.access.first_admin_password_file = Some(password.clone());
        settings.access.token_secret_file = Some(tokens.clone());
        for path in [&key, &login, &password] {
            fs::write(path, "hunter2").unwrap();
        }
        let found = look(&settings, None);
        assert_eq!(
            causes(&found),
            [
                (&*key, Cause::WrongContent),
                (&*login, Cause::WrongContent),
                (&*tokens, Cause::Unreadable)
            ]
        );
        assert!(!format!("{found:?}").contains("hunter2"), "{found:?}");
    }

    #[test]
    fn a_secret_in_place_of_a_file_is_blamed_on_the_settings_and_is_not_shown() {
        let mut next = Settings::default();
        next.tracing.login_file = Some("ann:hunter2".into());
        let file = SettingsFile {
            path: "muster.toml".into(),
            content: None,
            loaded: Loaded::Changed(Arc::new(next)),
        };
        let found = look(&Settings::default(), Some(&file));
        assert_eq!(causes(&found), [(&*file.path, Cause::WrongContent)]);
        assert!(!format!("{found:?}").contains("hunter2"), "{found:?}");
    }
}
