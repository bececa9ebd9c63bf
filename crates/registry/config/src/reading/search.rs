//! Searches among the configurations of a namespace.

use crate::content::entry::{Entry, id_of};
use crate::store::{reading, resource};
use crate::{Error, Store};
use muster_access::Context;
use muster_model::{ConfigKey, ErrorKind, NamespaceId, Resource, matches_wildcards};
use std::collections::{BTreeMap, HashSet};

/// The longest filter. Enough for five tags, the most that a configuration can have.
const FILTER_BYTES_MAX: usize = 1_024;

/// Whether a deleted configuration counts as stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stored {
    Now,
    /// Also while it has only a history.
    Ever,
}

/// What a search asks for. An empty text matches everything.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Search {
    pub namespace: NamespaceId,
    pub group: String,
    pub id: String,
    pub content: String,
    pub app: String,
    /// Tags, separated by commas. One that matches is enough.
    pub tags: String,
    /// Formats, separated by commas.
    pub formats: String,
    /// Whether `*` stands for any text. Otherwise it stands for itself.
    pub wildcards: bool,
    /// Also finds the configurations that have only gray versions. The first of these stands for the main content.
    pub with_gray_only: bool,
}

/// Part of the results of a search.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Page {
    /// Number of all results.
    pub total: usize,
    /// Sorted by group and id.
    pub entries: Vec<(ConfigKey, Entry)>,
}

impl Search {
    /// A search for all configurations of a namespace.
    pub fn all(namespace: NamespaceId) -> Self {
        Self {
            namespace,
            group: String::new(),
            id: String::new(),
            content: String::new(),
            app: String::new(),
            tags: String::new(),
            formats: String::new(),
            wildcards: true,
            with_gray_only: false,
        }
    }

    /// Fails if a filter is so long that comparing it with all configurations would take minutes.
    fn check(&self) -> Result<(), Error> {
        let filters = [
            &self.group,
            &self.id,
            &self.content,
            &self.app,
            &self.tags,
            &self.formats,
        ];
        match filters.iter().any(|filter| filter.len() > FILTER_BYTES_MAX) {
            true => Err(Error::Invalid(
                ErrorKind::TooLong.with(format!("a filter has more than {FILTER_BYTES_MAX} bytes")),
            )),
            false => Ok(()),
        }
    }

    fn matches(&self, filter: &str, text: &str) -> bool {
        filter == text || (self.wildcards && matches_wildcards(filter, text))
    }

    pub fn finds_key(&self, key: &ConfigKey) -> bool {
        let fits = |filter: &str, text: &str| filter.is_empty() || self.matches(filter, text);
        fits(&self.group, key.group.as_str()) && fits(&self.id, key.id.as_str())
    }

    fn reads_entries(&self) -> bool {
        [&self.content, &self.app, &self.tags, &self.formats]
            .iter()
            .any(|filter| !filter.is_empty())
    }

    pub fn finds(&self, entry: &Entry) -> bool {
        let has_one = |wanted: &str, held: &str| {
            wanted.is_empty()
                || wanted
                    .split(',')
                    .any(|wanted| held.split(',').any(|held| self.matches(wanted, held)))
        };
        has_one(&self.tags, &entry.tags)
            && has_one(&self.formats, &entry.format)
            && (self.app.is_empty() || self.matches(&self.app, &entry.app))
            && (self.content.is_empty() || self.matches(&self.content, &entry.content))
    }
}

impl Store {
    /// Returns `limit` results after the first `offset`. Configurations that the caller may not read are left out. Reads all contents
    /// of the namespace, which can take longer than other requests should wait.
    ///
    /// # Errors
    /// Denied if the caller may read nothing in the namespace; [`Error::Invalid`] for a filter that is too long.
    pub fn search(&self, context: &Context, search: &Search, offset: usize, limit: usize) -> Result<Page, Error> {
        self.check_read(context, Resource::Namespace(&search.namespace))?;
        search.check()?;
        let (table, context) = (self.persistent().table(), reading(context));
        let visible = self.rights().visible(&context);
        let mut page = Page::default();
        let start = format!("{}/", search.namespace);
        let mut names = table.config_names(&start);
        if search.with_gray_only {
            names.extend(table.gray_only_names(&start));
            names.sort();
        }
        for name in names {
            let Some(key) =
                ConfigKey::from_name(name).filter(|key| search.finds_key(key) && visible.shows(resource(key)))
            else {
                continue;
            };
            let stored = || {
                table
                    .config(name)
                    .or_else(|| table.gray_configs(name).into_iter().next())
            };
            let entry = || stored().map(|stored| Entry::new(name, stored));
            if search.reads_entries() && !entry().is_some_and(|entry| search.finds(&entry)) {
                continue;
            }
            if page.total >= offset && page.entries.len() < limit {
                page.entries.extend(entry().map(|entry| (key, entry)));
            }
            page.total += 1;
        }
        Ok(page)
    }

    /// Returns the keys of the configurations in a namespace that the caller may read, sorted.
    ///
    /// # Errors
    /// [`Error::Denied`] if the caller may read nothing in the namespace.
    pub fn keys(&self, context: &Context, namespace: &NamespaceId) -> Result<Vec<ConfigKey>, Error> {
        self.check_read(context, Resource::Namespace(namespace))?;
        let (table, context) = (self.persistent().table(), reading(context));
        let visible = self.rights().visible(&context);
        let keys = table
            .config_names(&format!("{namespace}/"))
            .into_iter()
            .filter_map(ConfigKey::from_name);
        Ok(keys.filter(|key| visible.shows(resource(key))).collect())
    }

    /// Whether a namespace has configurations, or their history. This needs no permission.
    pub fn is_used(&self, namespace: &NamespaceId) -> bool {
        self.persistent()
            .table()
            .has_configs_or_history(&format!("{namespace}/"))
    }

    /// Whether a configuration has a main content or a gray version. This needs no permission.
    pub fn is_stored(&self, key: &ConfigKey, when: Stored) -> bool {
        let (table, name) = (self.persistent().table(), key.to_string());
        table.has_config(&name) || when == Stored::Ever && table.has_history(&name)
    }

    /// Returns the namespaces with configurations that the caller may read, and the number of these.
    pub fn namespaces(&self, context: &Context) -> BTreeMap<NamespaceId, usize> {
        let (table, context) = (self.persistent().table(), reading(context));
        let visible = self.rights().visible(&context);
        let names = table.config_names("");
        let parts: Vec<_> = names.iter().filter_map(|name| name.split_once('/')).collect();
        let count = |of_namespace: &[(&str, &str)]| {
            let id = NamespaceId::parse(of_namespace[0].0).ok()?;
            let namespace = &id;
            let rests = of_namespace.iter().filter_map(|(_, rest)| rest.split_once('/'));
            let shown = rests.filter(|&(group, id)| visible.shows(Resource::Config { namespace, group, id }));
            let count = shown.count();
            (count > 0).then_some((id, count))
        };
        parts.chunk_by(|a, b| a.0 == b.0).filter_map(count).collect()
    }

    /// Returns the namespaces with configurations in which the caller may read something. It counts nothing, so it is cheap.
    pub fn namespace_ids(&self, context: &Context) -> Vec<NamespaceId> {
        let (table, context) = (self.persistent().table(), reading(context));
        let visible = self.rights().visible(&context);
        let ids = table.config_namespaces().filter_map(|id| NamespaceId::parse(id).ok());
        ids.filter(|id| visible.contains_namespace(id)).collect()
    }

    /// Returns the keys of the configurations with these [ids](Entry::id), each with its id. Those that the caller may neither read
    /// nor write are left out, as if they did not exist.
    pub fn ids_and_keys(
        &self,
        context: &Context,
        namespace: Option<&NamespaceId>,
        ids: &[u64],
    ) -> Vec<(u64, ConfigKey)> {
        let (table, as_reader) = (self.persistent().table(), reading(context));
        let visible = [context, &*as_reader].map(|context| self.rights().visible(context));
        let wanted: HashSet<_> = ids.iter().collect();
        let start = namespace.map(|namespace| format!("{namespace}/")).unwrap_or_default();
        let found = table.config_names(&start).into_iter().filter_map(|name| {
            let id = Some(id_of(name)).filter(|id| wanted.contains(id))?;
            Some((id, ConfigKey::from_name(name)?))
        });
        found
            .filter(|(_, key)| visible.iter().any(|visible| visible.shows(resource(key))))
            .collect()
    }

    /// As [`Store::ids_and_keys`], without the ids.
    pub fn keys_of(&self, context: &Context, namespace: Option<&NamespaceId>, ids: &[u64]) -> Vec<ConfigKey> {
        let found = self.ids_and_keys(context, namespace, ids);
        found.into_iter().map(|(_, key)| key).collect()
    }
}
