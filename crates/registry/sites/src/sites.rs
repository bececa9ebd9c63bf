//! The handle to the sites, and the task that reads each one that the cluster has.

use crate::home::feed::{Feed, UNUSED_AFTER};
use crate::home::{drains, readers};
use crate::peers::PeerRequest;
use crate::reader::site::Site;
use crate::reader::{follower, instances};
use crate::records::{SOURCES, Source, Sources};
use crate::{Error, Parts, metrics};
use bytes::Bytes;
use futures_util::future::{AbortHandle, BoxFuture, abortable, join_all};
use muster_admin_model::sites::{SiteReader, SiteStatus};
use muster_model::{ConfigKey, Resource, ServiceKey};
use muster_naming::Context;
use muster_naming::copying::response;
use muster_operations::Operations;
use muster_operations::drains::{Drain, Readers, SiteFacts};
use muster_runtime::{TaskKind, Tasks};
use muster_transport::HandlerError;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How long a node that starts waits for the copies of another member.
const LOADED_WITHIN: Duration = Duration::from_secs(30);
/// The same as that of `muster_naming`, so it adds no wake-up.
const TICK: Duration = Duration::from_millis(500);
const METRICS_EVERY: Duration = Duration::from_secs(2);
/// The time in which a node takes up a command.
pub(crate) const COMMANDED_WITHIN: Duration = Duration::from_millis(1_500);

/// The sites, as one node knows them. The default has none and refuses commands, for tests without other members.
#[derive(Default)]
pub struct Sites(Option<Arc<Node>>);

struct Node {
    parts: Parts,
    feed: Feed,
    /// Set when the node opens its APIs, whose clients `Operations` knows. The sites must have loaded their copies before that.
    operations: OnceLock<Weak<Operations>>,
    running: Mutex<Running>,
}

#[derive(Default)]
struct Running {
    revision: Option<u64>,
    sites: Vec<(Arc<Site>, AbortHandle)>,
}

impl Sites {
    /// Call it when the node has loaded its state. Returns when it has the copies of the other members. It waits for no other site.
    pub async fn open(parts: Parts, tasks: &Tasks) -> Self {
        let node = Arc::new(Node {
            parts,
            feed: Feed::default(),
            operations: OnceLock::new(),
            running: Mutex::default(),
        });
        node.parts.members().serve(&node, tasks, Node::answer);
        metrics::update(&[]);
        node.update(tasks);
        let loading = async {
            for site in node.sites() {
                // The sender lives as long as `site`.
                let _ = site.is_loaded.subscribe().wait_for(|is_loaded| *is_loaded).await;
            }
        };
        if timeout(LOADED_WITHIN, loading).await.is_err() {
            tracing::warn!("serving clients without all instances of other sites");
        }
        node.update(tasks);
        tasks.spawn_until_shutdown("sites", TaskKind::Critical, node.clone().run(tasks.clone()));
        Self(Some(node))
    }

    /// Lets it ask the subscribers of this site about the drains of others.
    pub fn attach(&self, operations: &Arc<Operations>) {
        if let Some(node) = &self.0 {
            node.operations.get_or_init(|| Arc::downgrade(operations));
        }
    }

    fn node(&self) -> Result<&Node, Error> {
        self.0.as_deref().ok_or_else(|| Error::failed("this node has no sites"))
    }

    pub(crate) fn parts(&self) -> Result<&Parts, Error> {
        Ok(&self.node()?.parts)
    }

    /// Answers another site. It can wait for some seconds.
    ///
    /// # Errors
    /// The request is wrong, or this node may have old data.
    pub async fn feed(&self, context: &Context, request: &str) -> Result<Bytes, Error> {
        let node = self.node()?;
        Box::pin(node.feed.answer(&node.parts, context, request)).await
    }

    /// Returns the sites in the order of failover.
    ///
    /// # Errors
    /// The member that reads them does not answer.
    pub async fn status(&self) -> Result<Vec<SiteStatus>, Error> {
        let Some(node) = &self.0 else { return Ok(Vec::new()) };
        let Sources { all, revision } = Sources::stored(&node.parts)?;
        match node.parts.members().other_reader() {
            _ if all.is_empty() => Ok(Vec::new()),
            Some(member) => node
                .parts
                .members()
                .ask(member, &PeerRequest::Status(revision))
                .await
                .map_err(Error::Failed),
            None => node.status(revision).await,
        }
    }

    /// As [`Sites::status`], without the names of services and configurations that the caller may not read.
    ///
    /// # Errors
    /// Those of [`Sites::status`].
    pub async fn status_for(&self, context: &Context) -> Result<Vec<SiteStatus>, Error> {
        let mut sites = self.status().await?;
        for site in &mut sites {
            let parts = self.parts()?;
            let visible = parts.naming.visible(context);
            let is_shown = |key| parts.configs.shows(context, &key);
            site.used_by
                .retain(|it| ServiceKey::from_name(&it.name).is_some_and(|key| visible.contains(&key)));
            site.configs
                .differences
                .retain(|it| ConfigKey::from_name(&it.name).is_some_and(is_shown));
        }
        Ok(sites)
    }

    /// Returns the names of the sites that may follow a configuration.
    pub fn readers_of(&self, key: &ConfigKey) -> Vec<String> {
        let resource = Resource::Config {
            namespace: &key.namespace,
            group: key.group.as_str(),
            id: key.id.as_str(),
        };
        self.0
            .as_ref()
            .map_or(Vec::new(), |node| readers::names(&node.parts, resource))
    }

    /// Returns the sites that read this cluster.
    pub async fn readers(&self) -> Vec<SiteReader> {
        let Some(Node { parts, feed, .. }) = self.0.as_deref() else {
            return Vec::new();
        };
        let own = feed.drains.lock().reading(parts.now());
        let (others, request) = (parts.members().serving().into_iter(), PeerRequest::Reading);
        let asked = others.filter(|member| *member != parts.members().id());
        let answers = join_all(asked.map(|member| parts.members().ask::<Vec<u64>, _>(member, &request))).await;
        let reading: Result<Vec<_>, _> = answers.into_iter().chain([Ok(own)]).collect();
        readers::list(parts, reading.map(|keys| keys.concat()).ok().as_deref())
    }

    /// Lets drains no longer wait for a reader, until it reads again.
    ///
    /// # Errors
    /// No reader has this id, or the cluster has no leader.
    pub async fn forget_reader(&self, id: &str) -> Result<(), Error> {
        readers::remove(self.parts()?, id).await
    }
}

impl Readers for Sites {
    fn facts<'a>(&'a self, drain: &'a Drain) -> BoxFuture<'a, Vec<SiteFacts>> {
        Box::pin(async move {
            let Some(node) = &self.0 else { return Vec::new() };
            drains::facts(&node.parts, &node.feed.drains, drain).await
        })
    }
}

impl Node {
    fn sites(&self) -> Vec<Arc<Site>> {
        self.running.lock().sites.iter().map(|(site, _)| site.clone()).collect()
    }

    async fn run(self: Arc<Self>, tasks: Tasks) {
        let [mut ticks, mut measures, mut sweeps] =
            [TICK, METRICS_EVERY, UNUSED_AFTER].map(|every| self.parts.clock.ticks(every));
        loop {
            tokio::select! {
                _ = ticks.tick() => {
                    self.update(&tasks);
                    self.feed.check_drains(self.parts.now());
                }
                _ = measures.tick() => metrics::update(&self.own_status()),
                _ = sweeps.tick() => self.feed.drop_unused(self.parts.now()),
            }
        }
    }

    /// Takes up commands, and tells `naming` which sites are silent.
    fn update(self: &Arc<Self>, tasks: &Tasks) {
        let parts = &self.parts;
        let is_new = parts.persistent.value(SOURCES).map(|it| it.revision) != self.running.lock().revision;
        if is_new && let Ok(Sources { all, revision }) = Sources::stored(parts) {
            let mut running = self.running.lock();
            let mut old = std::mem::replace(
                &mut *running,
                Running {
                    revision,
                    sites: Vec::new(),
                },
            )
            .sites;
            for source in all {
                let known = old
                    .extract_if(.., |(site, _)| site.source.borrow().key == source.key)
                    .next();
                let (site, task) = known.unwrap_or_else(|| self.start(Site::new(parts, source.clone()), tasks));
                if *site.source.borrow() != source {
                    site.state.lock().has_new_source = true;
                    site.source.send_replace(source);
                }
                running.sites.push((site, task));
            }
            old.iter().for_each(|(_, task)| task.abort());
        }
        let copies = self.sites().into_iter().map(|site| {
            let mut copies = site.copies.clone();
            copies.is_silent = site.is_silent(parts.now());
            copies
        });
        parts.naming.set_sites(copies.collect());
    }

    fn start(self: &Arc<Self>, site: Site, tasks: &Tasks) -> (Arc<Site>, AbortHandle) {
        let site = Arc::new(site);
        let (reading, task) = abortable(Box::pin(self.clone().read(site.clone())));
        tasks.spawn_until_shutdown(
            "site",
            TaskKind::Contained,
            async move { reading.await.unwrap_or_default() },
        );
        (site, task)
    }

    async fn read(self: Arc<Self>, site: Arc<Site>) {
        let (parts, mut sources) = (&self.parts, site.source.subscribe());
        loop {
            let source = sources.borrow_and_update().clone();
            tokio::select! {
                _ = sources.changed() => {}
                () = instances::run(parts, &site, &source, &self.operations) => {}
                () = follower::run(parts, &site, &source) => {}
                () = self.renew_keys(&source) => {}
            }
        }
    }

    /// Never returns.
    async fn renew_keys(&self, source: &Source) {
        loop {
            self.parts.clock.tick(muster_auth::SECRETS_RENEWED_EVERY).await;
            if self.parts.members().other_reader().is_none()
                && let Err(error) = self
                    .parts
                    .auth
                    .renew_secrets(muster_auth::SITES_KEY, self.parts.deadline())
                    .await
            {
                tracing::warn!(site = source.name, %error, "cannot encrypt the password of a site with the new key");
            }
        }
    }

    fn own_status(&self) -> Vec<SiteStatus> {
        self.sites().iter().map(|site| site.status(&self.parts)).collect()
    }

    async fn status(&self, revision: Option<u64>) -> Result<Vec<SiteStatus>, Error> {
        let is_behind = || {
            self.sites().iter().any(|site| site.state.lock().commanded < revision)
                || self.running.lock().revision < revision
        };
        let waiting = async {
            while is_behind() {
                sleep(TICK / 10).await;
            }
        };
        timeout(COMMANDED_WITHIN, waiting)
            .await
            .map_err(|_| Error::failed("the member that reads the sites is behind; try again"))?;
        Ok(self.own_status())
    }

    async fn answer(self: Arc<Self>, request: PeerRequest) -> Result<Bytes, HandlerError> {
        match request {
            PeerRequest::Status(revision) => response(self.status(revision).await.map_err(|_| HandlerError::NotReady)?),
            PeerRequest::Drain(drain) => response(drains::report(&self.parts, &self.feed.drains, &drain)),
            PeerRequest::Reading => response(self.feed.drains.lock().reading(self.parts.now())),
            PeerRequest::Copies(key, cursor, age) => {
                let site = self
                    .sites()
                    .into_iter()
                    .find(|site| site.source.borrow().key == key)
                    .ok_or(HandlerError::NotReady)?;
                response(instances::copies(&self.parts, &site, cursor, age).await)
            }
        }
    }
}
