//! [`Configs`] reads, publishes and watches configurations.

use super::client::Naming;
use super::configuration::Configuration;
use super::service::Service;
use super::session::{Caller, Failure};
use super::shared::Handle;
use super::watched_configs::Follower;
use crate::error::Error;
use crate::servers::Address;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::convert::Infallible;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// How long a caller waits for a server before it gets the copy from the disk.
const DISK_AFTER: Duration = Duration::from_secs(2);
/// The pause before a request is sent again.
const PAUSE: Duration = Duration::from_millis(200);

/// Reads, publishes and watches the configurations of one group. It shares the connection, the login and the cache folder of its
/// [`Naming`]. Clones are cheap.
///
/// ```no_run
/// #[derive(serde::Deserialize)]
/// struct Limits {
///     orders_max: u32,
/// }
///
/// # async fn example() -> Result<(), muster_sdk::Error> {
/// let configs = muster_sdk::Naming::new(["127.0.0.1:8848"])?.configs();
/// let mut limits = configs.watch_json::<Limits>("limits.json").await?;
/// loop {
///     println!("{}", limits.current().map_or(100, |limits| limits.orders_max));
///     limits.changed().await;
/// }
/// # }
/// ```
///
/// With [`NamingBuilder::cache_dir`](crate::NamingBuilder::cache_dir), a read that no server answers within 2 s gets the content that
/// was read last.
#[derive(Clone)]
pub struct Configs {
    handle: Arc<Handle>,
    group: String,
}

impl Naming {
    /// Returns the configurations of the group `DEFAULT_GROUP`, in the namespace of this client.
    pub fn configs(&self) -> Configs {
        Configs {
            handle: self.handle.clone(),
            group: "DEFAULT_GROUP".to_owned(),
        }
    }
}

impl Configs {
    /// Returns the configurations of another group.
    #[must_use]
    pub fn in_group(&self, group: impl Into<String>) -> Self {
        Self {
            handle: self.handle.clone(),
            group: group.into(),
        }
    }

    /// Fetches the content of the configuration `id` (Nacos's data id) from a server. Returns `None` if the configuration does not exist.
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Unreachable`].
    pub async fn get(&self, id: &str) -> Result<Option<String>, Error> {
        let name = self.name(id);
        let reading = self.request(true, |link| async { self.over(&{ link }, &name).read().await });
        self.or_from_disk(&name, reading, Some).await
    }

    /// As [`Configs::get`], for a content in JSON.
    ///
    /// # Errors
    /// Also [`Error::BadConfig`].
    pub async fn get_json<T: DeserializeOwned>(&self, id: &str) -> Result<Option<T>, Error> {
        let content = self.get(id).await?;
        let value = content.as_deref().map(from_json).transpose();
        value.map_err(|reason| bad_config(id, reason))
    }

    /// Watches the configuration `id`. Waits until its content has arrived, or until it is known that the configuration does not exist yet.
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Unreachable`].
    pub async fn watch(&self, id: &str) -> Result<ConfigWatch<String>, Error> {
        self.watch_with(id, |text| Ok::<_, Infallible>(text.to_owned())).await
    }

    /// As [`Configs::watch_with`], for a content in JSON.
    ///
    /// # Errors
    /// Those of [`Configs::watch_with`].
    pub async fn watch_json<T>(&self, id: &str) -> Result<ConfigWatch<T>, Error>
    where
        T: DeserializeOwned + Send + Sync + 'static,
    {
        self.watch_with(id, from_json).await
    }

    /// As [`Configs::watch`], with a parser such as `|text| toml::from_str(text)`. The parser runs once for each new content, in the
    /// client's background task. If it rejects a later content, the watch keeps the last valid value.
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Unreachable`], and [`Error::BadConfig`] if the first content is rejected.
    pub async fn watch_with<T: Send + Sync + 'static, E: fmt::Display>(
        &self,
        id: &str,
        parse: impl Fn(&str) -> Result<T, E> + Send + 'static,
    ) -> Result<ConfigWatch<T>, Error> {
        let name = self.name(id);
        let (sender, mut states) = watch::channel(State {
            value: None,
            rejection: None,
        });
        let parser = Parser {
            name: name.clone(),
            parse: Box::new(move |text| parse(text).map_err(|error| error.to_string())),
            sender,
        };
        let first = self.handle.configs.lock().add(&name, Box::new(parser));
        let restore = |content| self.handle.configs.lock().restore(&name, content);
        self.or_from_disk(&name, self.handle.confirmed(first), restore).await?;
        let rejection = states.borrow_and_update().rejection.clone();
        match rejection {
            Some(reason) => Err(bad_config(id, reason)),
            None => Ok(ConfigWatch {
                states,
                _handle: self.handle.clone(),
            }),
        }
    }

    /// Creates or replaces a configuration. The extension of the id gives its type.
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Unreachable`], [`Error::OutcomeUnknown`].
    pub async fn publish(&self, id: &str, content: &str) -> Result<(), Error> {
        self.write(id, content, None).await.map(drop)
    }

    /// Publishes a value as JSON.
    ///
    /// # Errors
    /// Those of [`Configs::publish`], and [`Error::BadConfig`].
    pub async fn publish_json(&self, id: &str, value: &impl Serialize) -> Result<(), Error> {
        let content = serde_json::to_string_pretty(value).map_err(|error| bad_config(id, error.to_string()))?;
        self.publish(id, &content).await
    }

    /// Publishes `content`, unless the configuration's current content differs from `expected` (compare-and-set). Returns whether it was
    /// published.
    ///
    /// # Errors
    /// Those of [`Configs::publish`].
    pub async fn compare_and_publish(&self, id: &str, expected: &str, content: &str) -> Result<bool, Error> {
        self.write(id, content, Some(expected)).await
    }

    /// Removes a configuration. Succeeds also if the configuration does not exist.
    ///
    /// # Errors
    /// Those of [`Configs::publish`].
    pub async fn remove(&self, id: &str) -> Result<(), Error> {
        let name = self.name(id);
        self.request(false, |link| async { self.over(&{ link }, &name).remove().await })
            .await
    }

    async fn write(&self, id: &str, content: &str, expected: Option<&str>) -> Result<bool, Error> {
        let name = self.name(id);
        self.request(false, |link| async {
            self.over(&{ link }, &name).publish(content, expected).await
        })
        .await
    }

    fn name(&self, id: &str) -> Service {
        Service::new(id).in_group(&self.group)
    }

    fn over<'a>(&'a self, (caller, server): &'a (Caller, Address), name: &'a Service) -> Configuration<'a> {
        Configuration {
            shared: &self.handle,
            caller,
            server,
            name,
        }
    }

    /// Sends a request over the connection of the moment, until a server has done or refused it. A write is repeated only if it was
    /// certainly not done.
    async fn request<T, F>(&self, is_read: bool, send: impl Fn((Caller, Address)) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let (mut links, end) = (self.handle.link.subscribe(), Instant::now() + self.handle.timeout);
        let mut trouble = None;
        while Instant::now() < end {
            let connected = async { links.wait_for(Option::is_some).await.ok()?.clone() };
            let Ok(Some(link)) = timeout_at(end, connected).await else {
                break;
            };
            let server = link.1.text.clone();
            match send(link).await {
                Ok(answer) => return Ok(answer),
                Err(Failure::Refused { code, message }) => return Err(Failure::refusal(server, code, message)),
                Err(Failure::NoAnswer(reason) | Failure::Busy(reason)) if !is_read => {
                    return Err(Error::OutcomeUnknown { server, reason });
                }
                Err(Failure::NoAnswer(reason) | Failure::Busy(reason) | Failure::Unregistered(reason)) => {
                    trouble = Some(format!("{server}: {reason}"));
                }
            }
            sleep(PAUSE).await;
        }
        let trouble = trouble.unwrap_or_else(|| self.handle.connection.lock().trouble.clone());
        Err(Error::Unreachable { tried: vec![trouble] })
    }

    /// Waits for a server. If that takes long or fails, uses the copy on disk, if there is one.
    async fn or_from_disk<T>(
        &self,
        name: &Service,
        asking: impl Future<Output = Result<T, Error>>,
        use_copy: impl FnOnce(String) -> T,
    ) -> Result<T, Error> {
        let mut asking = pin!(asking);
        let early = timeout(DISK_AFTER, &mut asking).await;
        if let (Err(_) | Ok(Err(Error::Unreachable { .. })), Some(disk)) = (&early, &self.handle.disk)
            && let Some(content) = disk.load_config(name).await
        {
            tracing::warn!(configuration = %name, "no server has answered, so the stored content is used");
            return Ok(use_copy(content));
        }
        match early {
            Ok(answer) => answer,
            Err(_) => asking.await,
        }
    }
}

impl fmt::Debug for Configs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Configs")
            .field("group", &self.group)
            .finish_non_exhaustive()
    }
}

fn bad_config(id: &str, reason: String) -> Error {
    Error::BadConfig {
        id: id.to_owned(),
        reason,
    }
}

fn from_json<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| {
        let message = error.to_string();
        // serde quotes the value that it has found, which can be a secret.
        match message.rsplit_once(", expected ") {
            Some((_, expected)) => format!("expected {expected}"),
            None => message,
        }
    })
}

/// The value of a configuration, which the registry keeps up to date. The client listens until all clones are dropped.
pub struct ConfigWatch<T> {
    states: watch::Receiver<State<T>>,
    _handle: Arc<Handle>,
}

struct State<T> {
    value: Option<Arc<T>>,
    rejection: Option<String>,
}

impl<T> ConfigWatch<T> {
    /// Returns the newest valid value, from memory. `None` while the configuration does not exist.
    pub fn current(&self) -> Option<Arc<T>> {
        self.states.borrow().value.clone()
    }

    /// Waits for the next valid value. Returns `None` if the configuration was removed.
    pub async fn changed(&mut self) -> Option<Arc<T>> {
        if self.states.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
        self.states.borrow_and_update().value.clone()
    }

    /// Returns the error of the parser, if it has rejected the newest content.
    pub fn rejection(&self) -> Option<String> {
        self.states.borrow().rejection.clone()
    }
}

impl<T> Clone for ConfigWatch<T> {
    fn clone(&self) -> Self {
        Self {
            states: self.states.clone(),
            _handle: self._handle.clone(),
        }
    }
}

/// Does not show the value, which can contain secrets.
impl<T> fmt::Debug for ConfigWatch<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConfigWatch").finish_non_exhaustive()
    }
}

type Parse<T> = Box<dyn Fn(&str) -> Result<T, String> + Send>;

/// Turns the contents of a configuration into the values of a [`ConfigWatch`].
struct Parser<T> {
    name: Service,
    parse: Parse<T>,
    sender: watch::Sender<State<T>>,
}

impl<T: Send + Sync> Follower for Parser<T> {
    fn take(&self, content: Option<&str>) {
        // A panic would also end the registrations of this client.
        let parsed = catch_unwind(AssertUnwindSafe(|| content.map(&self.parse).transpose()));
        let parsed = parsed.unwrap_or_else(|_| Err("the parser has panicked".to_owned()));
        if parsed.is_err() {
            // The error of a parser can quote a secret.
            tracing::warn!(configuration = %self.name, "the content is rejected, the present value stays");
        }
        self.sender.send_if_modified(|state| {
            state.rejection = parsed.map(|value| state.value = value.map(Arc::new)).err();
            state.rejection.is_none()
        });
    }

    fn is_used(&self) -> bool {
        !self.sender.is_closed()
    }
}
