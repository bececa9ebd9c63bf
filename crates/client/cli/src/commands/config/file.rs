//! `muster config watch --out`: keeps a file equal to a configuration.
//!
//! The servers hear of a new content only when the file is replaced and the command has succeeded. So `--wait` waits for both.

use super::command::FileArgs;
use super::output_file::{FileStamp, OutputFile};
use crate::connection::Connection;
use crate::output::{note, sentence};
use crate::signals::stop_requested;
use crate::{password, time_of_day};
use anyhow::{Context, ensure};
use muster_config_files::md5_of;
use muster_model::ConfigKey;
use muster_runtime::Clock;
use muster_sdk::{Client, Error};
use std::convert::Infallible;
use std::fs;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const LONG_POLL: Duration = Duration::from_secs(30);
/// The pause after a failure. A server counts a client that does not have its version for 5 s after its last request.
const PAUSE: Duration = Duration::from_secs(1);
/// The pause before a content that has failed is tried again doubles up to this.
const RETRY_MAX: Duration = Duration::from_secs(60);

struct Watcher<'a> {
    key: &'a ConfigKey,
    file: OutputFile,
    /// The content that the program has, if that is known.
    copy: Option<String>,
    /// The stamp of the file when `copy` was written to it.
    stamp: Option<FileStamp>,
    failed: Option<FailedContent>,
    is_following: bool,
    trouble: String,
}

struct FailedContent {
    content: String,
    pause: Duration,
    retry_at: Instant,
}

/// Runs until it is stopped, or the servers refuse it.
pub(super) async fn watch(
    key: &ConfigKey,
    path: &Path,
    options: FileArgs,
    connection: &Connection,
) -> anyhow::Result<()> {
    let file = OutputFile::new(
        path,
        options.exec,
        Duration::from_secs(options.exec_timeout.into()),
        options.in_place,
    )?;
    if file.recover()? {
        say(&format!(
            "{} has its previous content again, because the command had not accepted the last one",
            path.display()
        ));
    }
    if key.id.as_str().starts_with("cipher-") {
        say("muster does not decrypt: if the publisher has encrypted the content, the file gets the cipher text");
    }
    let login = match options.user {
        Some(user) => Some((user, password::read("Password")?)),
        None => None,
    };
    let found = fs::read(&file.path)
        .ok()
        .filter(|it| !options.overwrite && !it.is_empty());
    let turn = file.turn.clone();
    tokio::select! {
        biased;
        () = stop_requested() => {}
        refused = follow(key, file, found.map(md5_of), login, connection) => return refused,
    }
    // The file must not keep a content that the command is about to refuse.
    drop(turn.lock().await);
    Ok(())
}

/// `found` is the MD5 of a file that was there at the start, and may be replaced only if the configuration has had its content.
async fn follow(
    key: &ConfigKey,
    file: OutputFile,
    mut found: Option<String>,
    login: Option<(String, String)>,
    connection: &Connection,
) -> anyhow::Result<()> {
    let mut watcher = Watcher {
        key,
        // A file does not show whether the command has ever accepted it.
        copy: fs::read_to_string(&file.path).ok().filter(|_| file.command.is_none()),
        stamp: file.stamp(),
        file,
        failed: None,
        is_following: false,
        trouble: String::new(),
    };
    let (mut client, mut needs_login, mut has_worked) = (connection.client()?, login.is_some(), false);
    loop {
        let result = match &login {
            Some((user, password)) if needs_login => match client.login(user, password).await {
                Ok(login) => {
                    let token = Some(login.token);
                    client = Connection {
                        token,
                        ..connection.clone()
                    }
                    .client()?;
                    (needs_login, has_worked) = (false, false);
                    continue;
                }
                Err(error) => Err(error),
            },
            _ if found.is_some() => match client.config_history(key).await {
                Ok(history) => {
                    let md5 = found.take();
                    ensure!(
                        history.writes.iter().any(|it| Some(&it.written.md5) == md5.as_ref()),
                        "{} exists, and {key} has never had its content; `muster config set` publishes the file, and --overwrite replaces it",
                        watcher.file.path.display()
                    );
                    continue;
                }
                Err(error) => Err(error),
            },
            _ => watcher.follow_once(&client).await,
        };
        match result {
            Ok(()) => has_worked = true,
            // The token has expired.
            Err(error) if error.is_denied() && login.is_some() && has_worked && !needs_login => needs_login = true,
            Err(error) if error.is_denied() && login.is_none() && has_worked => {
                return Err(error).context("the login has ended; with --user, the watcher logs in again by itself");
            }
            Err(
                error @ Error::Refused {
                    status: ..=428 | 430..=499,
                    ..
                },
            ) => return Err(error.into()),
            Err(error) => {
                watcher.complain(error.to_string());
                sleep(PAUSE).await;
            }
        }
    }
}

impl Watcher<'_> {
    /// Waits for a change, and applies it.
    async fn follow_once(&mut self, client: &Client) -> Result<(), Error> {
        let key = self.key;
        // After the start or a failure, the user soon reads how things are.
        let wait = if self.is_following { LONG_POLL } else { Duration::ZERO };
        let is_changed = tokio::select! {
            biased;
            () = self.file_is_edited(), if self.copy.is_some() => {
                say(&format!("another program has changed {}", self.file.path.display()));
                (self.copy, self.is_following) = (None, false);
                return Ok(());
            }
            is_changed = client.listen_to_config(key, self.copy.as_deref(), wait) => is_changed?,
        };
        if is_changed {
            match client.served_content(key).await? {
                // A server that contradicts itself must not be asked without a pause.
                content if content == self.copy => sleep(PAUSE).await,
                Some(content) => self.apply(content, client).await,
                None => {
                    self.copy = None;
                    self.follows("is deleted, and the file stays");
                }
            }
        } else if !self.is_following {
            self.follows(match self.copy {
                Some(_) => "is watched",
                None => "does not exist yet",
            });
        }
        Ok(())
    }

    async fn file_is_edited(&self) {
        while self.file.stamp() == self.stamp {
            sleep(PAUSE).await;
        }
    }

    async fn apply(&mut self, content: String, client: &Client) {
        let before = self.failed.take().filter(|failed| failed.content == content);
        if before.as_ref().is_some_and(|failed| Instant::now() < failed.retry_at) {
            self.failed = before;
            return sleep(PAUSE).await;
        }
        // Until the command has succeeded, the program may have either content. A rollback must not count as delivered then.
        self.copy = None;
        let _ = client.listen_to_config(self.key, None, PAUSE).await;
        let (file, bytes) = (self.file.clone(), content.clone().into_bytes());
        let turn = file.turn.clone().lock_owned().await;
        let apply = move || {
            let _turn = turn;
            file.apply(&bytes)
        };
        let result = tokio::select! {
            result = muster_runtime::blocking(apply) => result.unwrap_or_else(|panic| Err(panic.into())),
            never = self.keep_listening(client) => match never {},
        };
        match result {
            Ok(stamp) => {
                (self.copy, self.stamp) = (Some(content), stamp);
                self.follows(&format!("is written to {}", self.file.path.display()));
            }
            Err(error) => {
                self.complain(sentence(&error));
                let pause = before.map_or(PAUSE, |failed| RETRY_MAX.min(failed.pause * 2));
                let retry_at = Instant::now() + pause;
                self.failed = Some(FailedContent {
                    content,
                    pause,
                    retry_at,
                });
            }
        }
    }

    /// Stays a client without a content while the command runs.
    async fn keep_listening(&self, client: &Client) -> Infallible {
        loop {
            sleep(PAUSE).await;
            // The next request that matters reports a failure.
            let _ = client.listen_to_config(self.key, None, LONG_POLL).await;
        }
    }

    fn follows(&mut self, state: &str) {
        say(&format!("{} {state}", self.key));
        (self.is_following, self.failed, self.trouble) = (true, None, String::new());
    }

    /// Does not repeat itself.
    fn complain(&mut self, trouble: String) {
        if trouble != self.trouble {
            say(&format!("{trouble}; trying again"));
        }
        (self.is_following, self.trouble) = (false, trouble);
    }
}

fn say(text: &str) {
    note(format!("{} {text}", time_of_day(Clock::system().wall_ms())));
}
