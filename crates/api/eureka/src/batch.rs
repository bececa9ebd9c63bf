//! The format in which Eureka servers tell each other what their clients have done.

use crate::answer::Refusal;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

/// What a client or an operator has done.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Verb {
    Register,
    Heartbeat,
    Cancel,
    StatusUpdate,
    DeleteStatusOverride,
}

/// One change. `I` is the type of the instance, which differs between reading and writing.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Item<I> {
    pub(crate) app_name: String,
    pub(crate) id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) last_dirty_timestamp: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) status: Option<String>,
    /// Only for [`Verb::Register`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) instance_info: Option<I>,
    pub(crate) action: Verb,
}

/// The answer to one change.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ChangeResponse<I> {
    pub(crate) status_code: u16,
    /// The instance, if the server that answers knows a newer one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) response_entity: Option<I>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Batch<I> {
    replication_list: Vec<Item<I>>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Answers<I> {
    response_list: Vec<ChangeResponse<I>>,
}

/// # Errors
/// [`Refusal::Invalid`].
pub(crate) fn read<I: DeserializeOwned>(body: &[u8]) -> Result<Vec<Item<I>>, Refusal> {
    let batch: Batch<I> = serde_json::from_slice(body)
        .map_err(|error| Refusal::Invalid(format!("cannot parse request body: {error}")))?;
    Ok(batch.replication_list)
}

pub(crate) fn write(items: Vec<Item<impl Serialize>>) -> Vec<u8> {
    let batch = Batch {
        replication_list: items,
    };
    serde_json::to_vec(&batch).expect("a batch has text keys")
}

/// Returns the status of each item. `None` if this is no answer to a batch.
pub(crate) fn read_answers(body: &[u8]) -> Option<Vec<u16>> {
    let answers: Answers<IgnoredAny> = serde_json::from_slice(body).ok()?;
    Some(answers.response_list.iter().map(|answer| answer.status_code).collect())
}

pub(crate) fn write_answers(answers: Vec<ChangeResponse<impl Serialize>>) -> Vec<u8> {
    let answers = Answers { response_list: answers };
    serde_json::to_vec(&answers).expect("answers have text keys")
}
