//! [`Store`] is the handle to the configurations. It reads them, and follows the changes of the replicated table.

use crate::content::current::Current;
use crate::metrics::{self, CONFIG_HISTORY_BYTES};
use crate::options::{WriteMode, WriteOptions};
use crate::state::barriers::{Barrier, Barriers};
use crate::state::cache::Cache;
use crate::state::listeners::{Listeners, Reference};
use crate::state::usage::Usage;
use crate::{Client, Entry, Error, Limits};
use muster_access::{Context, Rights};
use muster_model::{Access, Action, ConfigKey, HasKind, NamePolicy, Resource};
use muster_persistent::{ConfigChange, KeysChanged, Persistent, ProposalBase, config_name};
use muster_runtime::{Clock, TaskKind, Tasks};
use parking_lot::Mutex;
use std::borrow::Cow;
use std::sync::Arc;
use tokio::sync::Semaphore;
use tokio::sync::broadcast::error::RecvError;

/// What permissions for a configuration name.
pub(crate) fn resource(key: &ConfigKey) -> Resource<'_> {
    Resource::Config {
        namespace: &key.namespace,
        group: key.group.as_str(),
        id: key.id.as_str(),
    }
}

/// The context for reads. In a request that also writes, such as a clone, the permission to write must not allow them.
pub(crate) fn reading(context: &Context) -> Cow<'_, Context> {
    match context.access {
        Access::Naming(Action::Write) => Cow::Owned(Context {
            access: Access::Naming(Action::Read),
            ..context.clone()
        }),
        _ => Cow::Borrowed(context),
    }
}

/// The configuration store. Cheap to clone.
#[derive(Clone)]
pub struct Store {
    inner: Arc<Inner>,
    options: Option<Arc<WriteOptions>>,
    /// The note of a write without options.
    message: Option<Arc<str>>,
    origin: Origin,
    /// Only in [`WriteMode::Propose`].
    pending: Option<Arc<Mutex<PendingProposal>>>,
}

/// Where the writes of a handle come from.
#[derive(Clone)]
pub(crate) enum Origin {
    Caller,
    Site(Arc<str>),
    Nacos,
}

/// What a handle has collected for a proposal.
#[derive(Default)]
pub(crate) struct PendingProposal {
    pub(crate) changes: Vec<ConfigChange>,
    pub(crate) bases: Vec<ProposalBase>,
    /// The size of the versions that the changes replace.
    pub(crate) replaced_bytes: usize,
    /// Whether a protection would refuse one of the changes to an ordinary writer.
    pub(crate) needs_reviewer: bool,
    /// What speaks against the changes, although the options accept it.
    pub(crate) cautions: Vec<(Option<ConfigKey>, crate::Caution)>,
}

struct Inner {
    rights: Arc<dyn Rights>,
    persistent: Persistent,
    clock: Clock,
    limits: Limits,
    usage: Mutex<Usage>,
    listeners: Listeners,
    barriers: Barriers,
    cache: Cache,
    proposal_turn: Semaphore,
}

impl Store {
    /// Starts the store on the replicated table.
    pub fn start(limits: Limits, rights: Arc<dyn Rights>, persistent: Persistent, clock: Clock, tasks: &Tasks) -> Self {
        metrics::init();
        // Created before the table is read, so that no change is missed.
        let mut changes = persistent.watch_keys();
        let inner = Inner {
            rights,
            persistent,
            clock,
            limits,
            usage: Mutex::default(),
            listeners: Listeners::default(),
            barriers: Barriers::default(),
            cache: Cache::default(),
            proposal_turn: Semaphore::new(1),
        };
        let store = Self {
            inner: Arc::new(inner),
            options: None,
            message: None,
            origin: Origin::Caller,
            pending: None,
        };
        store.read_all();
        let following = store.clone();
        tasks.spawn_until_shutdown("config changes", TaskKind::Critical, async move {
            loop {
                match changes.recv().await {
                    Ok(KeysChanged::These(paths)) => paths.iter().for_each(|path| following.changed(path)),
                    Ok(KeysChanged::All) | Err(RecvError::Lagged(_)) => following.read_all(),
                    Err(RecvError::Closed) => return,
                }
            }
        });
        let inner = Arc::clone(&store.inner);
        tasks.spawn_until_shutdown("config barriers", TaskKind::Critical, async move {
            inner.barriers.run(&inner.persistent, &inner.clock).await;
        });
        store
    }

    /// Returns a handle for the writes of an operator. Other handles write as Nacos does: they also replace cipher texts.
    ///
    /// # Errors
    /// [`Error::Invalid`] for a note that breaks a rule.
    pub fn with_options(&self, options: WriteOptions) -> Result<Self, Error> {
        Ok(Self {
            inner: Arc::clone(&self.inner),
            pending: (options.mode == WriteMode::Propose).then(Arc::default),
            options: Some(Arc::new(options.checked()?)),
            message: None,
            origin: Origin::Caller,
        })
    }

    /// Returns a handle whose writes have the message of a client as their note. A note is one line, so line breaks become spaces.
    ///
    /// # Errors
    /// The message is too long.
    pub fn with_message(&self, message: Option<&str>) -> Result<Cow<'_, Self>, Error> {
        let Some(message) = message else {
            return Ok(Cow::Borrowed(self));
        };
        let note = crate::options::checked_note(&message.replace("\r\n", " ").replace(['\r', '\n', '\t'], " "))?;
        Ok(Cow::Owned(Self {
            message: Some(note.into()),
            ..self.clone()
        }))
    }

    /// Returns a handle that writes only the configurations whose home is `site`.
    #[must_use]
    pub fn for_site(&self, site: &str) -> Self {
        Self {
            origin: Origin::Site(site.into()),
            ..self.clone()
        }
    }

    /// Returns a handle for the copies from a linked Nacos. They pass protections, and are marked.
    #[must_use]
    pub fn for_link(&self) -> Self {
        Self {
            origin: Origin::Nacos,
            ..self.clone()
        }
    }

    /// The id of the cluster. It has one before its first write.
    pub fn cluster_id(&self) -> Option<String> {
        let table = self.persistent().table();
        String::from_utf8(table.get(muster_persistent::CLUSTER_ID_KEY)?.value.to_vec()).ok()
    }

    pub(crate) fn site(&self) -> Option<&str> {
        match &self.origin {
            Origin::Site(site) => Some(site),
            Origin::Caller | Origin::Nacos => None,
        }
    }

    pub(crate) fn origin(&self) -> &Origin {
        &self.origin
    }

    pub(crate) fn mode(&self) -> WriteMode {
        self.options().map_or(WriteMode::Publish, |options| options.mode)
    }

    pub(crate) fn ends_grays(&self) -> bool {
        self.options().is_some_and(|options| options.ends_grays)
    }

    pub(crate) fn note(&self) -> &str {
        let of_options = self.options().map(|options| &*options.note);
        of_options.or(self.message.as_deref()).unwrap_or_default()
    }

    pub(crate) fn pending(&self) -> Option<&Mutex<PendingProposal>> {
        self.pending.as_deref()
    }

    pub(crate) fn proposal_turn(&self) -> &Semaphore {
        &self.inner.proposal_turn
    }

    pub(crate) fn options(&self) -> Option<&WriteOptions> {
        self.options.as_deref()
    }

    /// Requests a read barrier, for a client that may know more than this node.
    pub fn barrier(&self) -> Barrier {
        self.inner.barriers.request()
    }

    pub(crate) fn barriers(&self) -> &Barriers {
        &self.inner.barriers
    }

    #[cfg(test)]
    pub(crate) fn barriers_begun(&self) -> u64 {
        self.inner.barriers.begun()
    }

    #[cfg(test)]
    pub(crate) fn is_cached(&self, key: &ConfigKey) -> bool {
        self.inner.cache.contains(key)
    }

    pub(crate) fn persistent(&self) -> &Persistent {
        &self.inner.persistent
    }

    pub(crate) fn listeners(&self) -> &Listeners {
        &self.inner.listeners
    }

    pub fn limits(&self) -> &Limits {
        &self.inner.limits
    }

    pub(crate) fn rights(&self) -> &Arc<dyn Rights> {
        &self.inner.rights
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.inner.clock
    }

    pub(crate) fn usage(&self) -> &Mutex<Usage> {
        &self.inner.usage
    }

    /// Returns the limits that refuse requests when they are reached: the setting, how much is used, and how much may be.
    pub fn utilization(&self) -> Vec<(&'static str, usize, usize)> {
        let mut all = self.usage().lock().utilization(self.limits()).to_vec();
        let listened = crate::metrics::CONFIG_LISTENED.get() as usize;
        all.push(("config_store.listened_max", listened, self.limits().listened_max));
        all
    }

    pub(crate) fn check_read(&self, context: &Context, resource: Resource<'_>) -> Result<(), Error> {
        Ok(self.rights().check_read(&reading(context), resource)?)
    }

    /// Returns the main content of a configuration as this member knows it.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn query(&self, context: &Context, key: &ConfigKey) -> Result<Option<Entry>, Error> {
        self.check_read(context, resource(key))?;
        let name = key.to_string();
        let stored = self.persistent().table().config(&name);
        Ok(stored.map(|stored| Entry::new(&name, stored)))
    }

    /// Returns the version of a configuration that `client` gets.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn query_as(&self, context: &Context, key: &ConfigKey, client: &Client) -> Result<Option<Entry>, Error> {
        Ok(self.current(context, key)?.of(client).cloned())
    }

    /// Returns the gray versions of a configuration, in the order in which they are tried.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn grays(&self, context: &Context, key: &ConfigKey) -> Result<Vec<Entry>, Error> {
        Ok(self.current(context, key)?.grays())
    }

    /// Returns all versions of a configuration that clients get.
    ///
    /// # Errors
    /// [`Error::Denied`], and [`Error::Invalid`] for an empty namespace in which nobody could publish. [`Error::Consensus`] if
    /// the configuration may only be missing because this node lacks writes.
    pub fn current(&self, context: &Context, key: &ConfigKey) -> Result<Current, Error> {
        self.check_read(context, resource(key))?;
        let current = self.cached(key)?;
        if current.is_absent() {
            self.persistent().check_complete()?;
        }
        Ok(current)
    }

    fn cached(&self, key: &ConfigKey) -> Result<Current, Error> {
        let (cache, table) = (&self.inner.cache, self.persistent().table());
        if let Some(current) = cache.get(&table, key) {
            return Ok(current);
        }
        match self.check_namespace(key) {
            // After "not found", an application would start without its configuration.
            Err(refused) if !table.has_configs_or_history(&format!("{}/", key.namespace)) => Err(refused),
            _ => Ok(cache.keep(&table, key)),
        }
    }

    pub(crate) fn name_policy(&self) -> NamePolicy {
        NamePolicy {
            is_relaxed: self.limits().relaxed_names,
        }
    }

    /// Checks that this node takes publications in the namespace of `key`.
    pub(crate) fn check_namespace(&self, key: &ConfigKey) -> Result<(), Error> {
        let checked = self.name_policy().check(key.namespace.check_plain());
        checked.map_err(|refused| Error::Invalid(refused.to_message()))
    }

    /// Does not fill the cache, so that an import does not displace what clients read.
    pub(crate) fn read_current(&self, key: &ConfigKey) -> Current {
        let table = self.persistent().table();
        let kept = self.inner.cache.get(&table, key);
        kept.unwrap_or_else(|| Current::read(&table, key))
    }

    /// Whether this cluster has never had a configuration, so that it must not announce its deletion.
    pub fn has_never_had(&self, key: &ConfigKey) -> bool {
        self.persistent().has_never_had_config(&key.to_string())
    }

    pub(crate) fn reference(&self, key: &ConfigKey, current: Current) -> Reference {
        match current.entries().next().is_none() && self.has_never_had(key) {
            true => Reference::Unknown,
            false => Reference::Versions(current),
        }
    }

    /// Whether lists for this caller show a configuration.
    pub fn shows(&self, context: &Context, key: &ConfigKey) -> bool {
        self.rights().visible(&reading(context)).shows(resource(key))
    }

    /// Whether the caller of a request may read a configuration now. For requests that wait, during which rights can change.
    pub fn may_still_read(&self, context: &Context, key: &ConfigKey) -> bool {
        let mut context = context.clone();
        self.rights().renew(&mut context);
        self.check_read(&context, resource(key)).is_ok()
    }

    /// Updates the usage after a change, and tells the listeners.
    fn changed(&self, path: &Arc<str>) {
        let Some(key) = config_name(path).and_then(ConfigKey::from_name) else {
            return;
        };
        self.measure(path);
        self.tell_listeners(&key);
    }

    fn tell_listeners(&self, key: &ConfigKey) {
        let current = || self.reference(key, self.inner.cache.keep(&self.persistent().table(), key));
        self.listeners().changed(key, current);
    }

    /// Brings the size of one version up to date. Its writer does this too, so that the next write is checked against it.
    pub(crate) fn measure(&self, path: &Arc<str>) {
        // The table is read while the lock is held, so that the last of several calls sees the newest state.
        let mut usage = self.usage().lock();
        let table = self.persistent().table();
        usage.set(path, table.get(path).map(|stored| path.len() + stored.value.len()));
        CONFIG_HISTORY_BYTES.set(table.history_bytes() as i64);
    }

    /// Computes the usage again, and tells the listeners what has changed. For the start, and after changes were missed.
    fn read_all(&self) {
        let mut usage = self.usage().lock();
        *usage = Usage::default();
        let table = self.persistent().table();
        for (path, stored) in table.current_configs() {
            usage.set(path, Some(path.len() + stored.value.len()));
        }
        CONFIG_HISTORY_BYTES.set(table.history_bytes() as i64);
        drop(usage);
        for key in self.listeners().keys() {
            self.tell_listeners(&key);
        }
    }
}
