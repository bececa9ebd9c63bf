//! Knows which contents must still exist: those that were written, and that nobody has seen and replaced.

use std::collections::{BTreeMap, BTreeSet};

/// The writes to one configuration or instance.
#[derive(Default)]
struct Writes {
    open: BTreeSet<String>,
    /// What was removed. It can return, if the link has not seen it at Nacos before.
    removed: BTreeSet<String>,
    /// The last write at Nacos, until the link has read it, and whether it has changed the content.
    unread: Option<(String, bool)>,
}

#[derive(Default)]
pub(super) struct Ledger {
    items: BTreeMap<String, Writes>,
    /// The contents that `status` has reported as lost in a conflict.
    pub(super) named: BTreeSet<String>,
    /// How many contents were replaced between the link's read and a write for which there is no condition.
    pub(super) overtaken: usize,
}

fn content(value: &str) -> Option<&str> {
    value.split(' ').next()
}

impl Ledger {
    /// Records that somebody has replaced the values `seen` by `new`.
    pub(super) fn wrote(&mut self, item: &str, seen: &[String], new: Option<&str>, is_at_nacos: bool) {
        let writes = self.items.entry(item.to_owned()).or_default();
        writes.open.retain(|value| !seen.contains(value));
        match new {
            Some(new) => drop(writes.open.insert(new.to_owned())),
            None => writes.removed.extend(seen.iter().cloned()),
        }
        if is_at_nacos {
            let had_other = writes.unread.as_ref().is_some_and(|(_, is_other)| *is_other);
            let is_other = |new| had_other || seen.first().is_none_or(|old| content(old) != content(new));
            writes.unread = new.map(|new| (new.to_owned(), is_other(new)));
        }
    }

    /// Takes note of an HTTP request of the link.
    pub(super) fn passed(&mut self, path: &str, query: &str, is_read: bool) {
        let form: BTreeMap<_, _> = form_urlencoded::parse(query.as_bytes()).collect();
        let item = form.get("dataId").or(form.get("ip")).map_or("", |item| item);
        if !is_read {
            self.written_by_link(item, false);
        } else if form.contains_key("show") && form.get("tenant").is_none_or(|tenant| tenant != "public") {
            self.items.entry(item.to_owned()).or_default().unread = None;
        } else if path.contains("instance") && form["serviceName"].ends_with("db") {
            let instances = self.items.iter_mut().filter(|(item, _)| item.starts_with("127."));
            instances.for_each(|(_, writes)| writes.unread = None);
        }
    }

    /// A condition protects only against another content.
    pub(super) fn written_by_link(&mut self, item: &str, has_condition: bool) {
        if let Some(writes) = self.items.get_mut(item)
            && let Some((value, _)) = writes.unread.take_if(|(_, is_other)| !(has_condition && *is_other))
        {
            self.overtake(value);
        }
    }

    pub(super) fn overtake(&mut self, value: String) {
        self.overtaken += 1;
        self.named.insert(value);
    }

    /// Checks what both sides have when the link has nothing more to do.
    pub(super) fn check(&self, item: &str, sides: &[String]) -> Result<(), String> {
        let Some(writes) = self.items.get(item) else {
            return Ok(());
        };
        if let Some(lost) = writes
            .open
            .iter()
            .find(|it| !sides.contains(it) && !self.named.contains(*it))
        {
            return Err(format!("{item} has lost {lost:?}, and is {sides:?}"));
        }
        // One that waits for a person may be old. A new reader can take a write of the last one for a conflict.
        let is_named = !writes.open.is_empty() && writes.open.is_subset(&self.named);
        let common = sides.get(1).filter(|other| **other == sides[0] && !is_named);
        match common.filter(|it| !writes.open.contains(*it) && !writes.removed.contains(*it)) {
            Some(old) => Err(format!("{item} has gone back to {old:?} from {:?}", writes.open)),
            None => Ok(()),
        }
    }

    /// Begins again with these values, after a person has decided or has restored a backup.
    pub(super) fn reset(&mut self, item: &str, sides: Vec<String>) {
        let writes = Writes {
            open: sides.into_iter().collect(),
            ..Writes::default()
        };
        self.items.insert(item.to_owned(), writes);
    }
}
