//! Reads Nacos's history of a configuration. Each write through Nacos adds a row to it, and a restore of the database does not.

use super::instances::borrowed;
use super::server::{Nacos, Page, text};
use crate::Error;
use muster_model::ConfigKey;
use serde_json::Value;
use std::collections::BTreeMap;

/// The newest rows that are read. From Nacos 2.5 on, those of gray releases are among them.
const ROWS: usize = 20;

/// The newest rows about the main content.
#[derive(PartialEq, Eq, Debug, Default)]
pub(crate) struct History {
    /// By their ids, each with `I`, `U` or `D`. Later rows have higher ids.
    rows: BTreeMap<u64, char>,
    has_more: bool,
}

impl History {
    /// 0 if there is no row. Nacos removes them after 30 days.
    pub(crate) fn last_id(&self) -> u64 {
        self.rows.keys().next_back().copied().unwrap_or_default()
    }

    /// Whether it leads from the row `known` to now. The others say whether the configuration existed then, and does now.
    pub(crate) fn explains(&self, known: Option<u64>, existed: bool, exists: bool) -> bool {
        let is_removed = self.rows.values().next_back() == Some(&'D');
        let follows = |known| match self.rows.first_key_value() {
            _ if self.last_id() <= known => false,
            _ if known == 0 || self.rows.contains_key(&known) => true,
            // The database was restored or emptied, and somebody has written since.
            Some((first, operation)) => *first > known && (self.has_more || !existed || *operation != 'I'),
            None => false,
        };
        (exists || is_removed) && known.is_none_or(follows)
    }
}

impl Nacos {
    pub(crate) async fn history(&self, key: &ConfigKey) -> Result<History, Error> {
        let path = self.path("/v1/cs/history", "/v3/admin/cs/history/list");
        let (mut history, size) = (History::default(), ROWS.to_string());
        for tenant in self.tenants(key) {
            let names = self.config_key(tenant, key);
            let mut form = borrowed(&names);
            form.extend([("search", "accurate"), ("pageNo", "1"), ("pageSize", &size)]);
            let page: Page<Value> = self.get(path, &form).await?;
            let row = |row: &Value| {
                let id = row["id"].as_u64().or_else(|| text(&row["id"]).parse().ok())?;
                Some((id, text(&row["opType"]).chars().next()?)).filter(|_| row["publishType"] != "gray")
            };
            history.rows.extend(page.page_items.iter().filter_map(row));
            history.has_more |= page.total_count > ROWS;
        }
        Ok(history)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_rows_that_follow_the_known_one_explain_a_change() {
        for (rows, exists, is_explained, case) in [
            (&[(5, 'I'), (8, 'U'), (9, 'U')][..], true, true, "an edit"),
            (&[(8, 'U'), (9, 'D')], false, true, "a removal"),
            (&[(9, 'U')], true, true, "an edit after the old rows were removed"),
            (&[(9, 'D'), (10, 'I')], true, true, "it was removed and created again"),
            (&[(5, 'I'), (8, 'U')], true, false, "an edit with SQL"),
            (&[(5, 'I')], true, false, "a restore"),
            (&[(5, 'I'), (6, 'D')], false, false, "a restore to a time without it"),
            (&[(5, 'I'), (9, 'U')], true, false, "an edit after a restore"),
            (&[], false, false, "an empty database"),
            (&[(9, 'I')], true, false, "a publication into an emptied database"),
            (&[(8, 'U'), (9, 'U')], false, false, "a removal with SQL"),
        ] {
            let history = History {
                rows: rows.iter().copied().collect(),
                has_more: false,
            };
            assert_eq!(history.explains(Some(8), true, exists), is_explained, "{case}");
        }
    }
}
