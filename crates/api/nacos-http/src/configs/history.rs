//! The history as Nacos shows it: a row has the content from before its write, unless that write has created the configuration.

use super::parameters::number;
use super::version::{Version, merged, not_found};
use crate::pages::PageRequest;
use crate::state::Call;
use muster_config::{Entry, Operation};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, utc_date_time};
use muster_wire::Parameter;
use serde_json::{Value, json};

pub(super) const NID: Parameter = Parameter::text("nid", "id of a row of the history").required();
pub(super) const ID: Parameter = Parameter::text("id", "id of the configuration").required();

/// One write.
struct Row {
    key: ConfigKey,
    operation: Operation,
    written: Entry,
    /// The version whose content and details the row has.
    shown: Entry,
}

/// Returns the rows of the configuration that a request names, newest first.
fn rows(call: &Call<'_>, version: Version) -> Result<Vec<Row>, Failure> {
    let key = version.past_key(call)?;
    let row = |write: muster_config::Version| {
        Some(Row {
            key: key.clone(),
            operation: write.operation,
            shown: match write.operation {
                Operation::Created => write.entry.clone(),
                Operation::Updated | Operation::Removed => write.before?,
            },
            written: write.entry,
        })
    };
    let history = call.api.configs.history(&call.context, &key)?;
    Ok(history.into_iter().filter_map(row).collect())
}

impl Row {
    /// Grows with each write. It starts with a part of the id, so that it finds nothing in the history of another configuration.
    fn nid(&self) -> u64 {
        (self.written.id & !u64::from(u32::MAX)) + self.written.version
    }

    /// The row as lists have it.
    fn brief(&self, version: Version) -> Value {
        let Self { written, shown, .. } = self;
        let details = json!({
            "type": shown.format,
            "config_tags": shown.tags,
            "src_user": shown.author,
            "c_desc": shown.description,
            "c_use": shown.usage,
            "effect": shown.effect,
            "c_schema": shown.schema,
        });
        let row = json!({
            "id": self.nid().to_string(),
            "appName": shown.app,
            "srcIp": written.source,
            "srcUser": written.author,
            "opType": match self.operation {
                Operation::Created => "I",
                Operation::Updated => "U",
                Operation::Removed => "D",
            },
            "publishType": if written.gray.is_some() { "gray" } else { "formal" },
            "grayName": written.gray.as_ref().map_or("", |gray| &gray.name),
            "extInfo": details.to_string(),
        });
        let (created, modified) = (written.created_ms, written.modified_ms);
        let time = |ms| format!("{}.{:03}+00:00", utc_date_time(ms), ms % 1_000);
        let times = match version {
            Version::V3 => json!({ "type": shown.format, "createTime": created, "modifyTime": modified }),
            _ => json!({ "lastId": -1, "createdTime": time(created), "lastModifiedTime": time(modified) }),
        };
        version.named(&self.key, merged(row, times))
    }

    fn whole(&self, version: Version) -> Value {
        let Entry {
            content, md5, data_key, ..
        } = &self.shown;
        let mut content = json!({ "content": content.as_str(), "md5": md5, "encryptedDataKey": data_key });
        if version == Version::V3 && !self.written.note.is_empty() {
            content["changeMessage"] = self.written.note.as_str().into();
        }
        merged(self.brief(version), content)
    }

    /// The row with the contents from before and after its write.
    fn both_sides(&self, version: Version) -> Value {
        let before = (self.operation != Operation::Created).then_some(&self.shown);
        let sides = json!({
            "originalContent": before.map_or("", |entry| &entry.content),
            "originalMd5": before.map_or("", |entry| &entry.md5),
            "updatedContent": self.written.content.as_str(),
            "updatedMd5": self.written.md5,
        });
        merged(self.brief(version), sides)
    }
}

pub(super) fn list(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    let (request, rows) = (PageRequest::as_asked(call)?, rows(call, version)?);
    let page = request.of(rows.iter()).map(|row| row.brief(version));
    Ok(version.answer(&request.answer(rows.len(), page.collect())))
}

fn answer(version: Version, row: Option<Value>) -> Result<Reply, Failure> {
    match (row, version) {
        (Some(row), _) => Ok(version.answer(&row)),
        (None, Version::V1) => Ok(version.answer(&())),
        (None, _) => Err(not_found("the history of the configuration has no such row")),
    }
}

fn find(call: &Call<'_>, version: Version) -> Result<Option<Row>, Failure> {
    let rows = rows(call, version)?;
    let nid = number(NID.name, NID.value(&call.form)?)?;
    Ok(rows.into_iter().find(|row| row.nid() == nid))
}

pub(super) fn one(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    answer(version, find(call, version)?.map(|row| row.whole(version)))
}

pub(super) fn detail(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    answer(version, find(call, version)?.map(|row| row.both_sides(version)))
}

/// Returns the newest row.
pub(super) fn previous(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    let rows = rows(call, version)?;
    let id = number(ID.name, ID.value(&call.form)?)?;
    let newest = rows
        .iter()
        .find(|row| row.written.id == id && row.written.gray.is_none());
    answer(version, newest.map(|row| row.whole(version)))
}
