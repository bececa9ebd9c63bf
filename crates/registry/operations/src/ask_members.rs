//! Asks the other members for what only they know.

use crate::operations::Operations;
use futures_util::future::join_all;
use muster_admin_model::answers::AskedMember;
use muster_model::MemberId;
use muster_naming::Naming;
use muster_transport::{Rpc, RpcError};
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a member may take to answer. A person waits for it.
const PEER_WAIT: Duration = Duration::from_secs(1);

/// What each member has answered to a query, or why its answer is missing.
pub type Answers<T> = BTreeMap<MemberId, Result<T, String>>;

/// The members whose answers are missing, with the reasons.
pub fn absences<T>(answers: &Answers<T>) -> Vec<(MemberId, String)> {
    let absence = |(id, answer): (&MemberId, &Result<T, String>)| Some((*id, answer.as_ref().err()?.clone()));
    answers.iter().filter_map(absence).collect()
}

/// The other members, and why some of them do not answer this node.
pub fn answering(naming: &Naming) -> BTreeMap<MemberId, Result<(), String>> {
    let (view, known) = (naming.membership().view(), naming.membership().known());
    let answers = |id: MemberId| {
        if view.is_living_peer(id) {
            return Ok(());
        }
        let error = known.get(&id).and_then(|known| known.ping_error.clone());
        Err(error.unwrap_or_else(|| "it does not answer".to_owned()))
    };
    view.peers().map(|member| (member.id, answers(member.id))).collect()
}

/// Writes which members were asked, and why some of them have not answered.
pub fn asked<T>(responses: &BTreeMap<MemberId, Result<T, String>>) -> Vec<AskedMember> {
    let member = |(id, response): (&MemberId, &Result<T, String>)| AskedMember {
        id: id.0,
        error: response.as_ref().err().cloned(),
    };
    responses.iter().map(member).collect()
}

/// Sends the same request to all other members at the same time. Returns the response of each, or why there is none.
pub(crate) async fn ask_members<Request: 'static, Response: 'static>(
    operations: &Operations,
    naming: &Naming,
    rpc: &Rpc<Request, Response>,
    request: &Request,
) -> BTreeMap<MemberId, Result<Response, String>> {
    let responses = ask_each(operations, naming, rpc, request).await;
    let simplified = |(id, response)| match response {
        Ok(response) => (id, Ok(response)),
        Err(NoResponse::Unreachable(reason)) => (id, Err(reason)),
        Err(NoResponse::Invalid(_)) => (id, Err("its answer is not valid".to_owned())),
    };
    responses.into_iter().map(simplified).collect()
}

/// Why there is no response of a member.
pub(crate) enum NoResponse {
    Unreachable(String),
    Invalid(String),
}

/// As [`ask_members`], and tells an invalid response from a missing one.
pub(crate) async fn ask_each<Request: 'static, Response: 'static>(
    operations: &Operations,
    naming: &Naming,
    rpc: &Rpc<Request, Response>,
    request: &Request,
) -> BTreeMap<MemberId, Result<Response, NoResponse>> {
    let ask = async |id: MemberId, answers: Result<(), String>| {
        answers.map_err(NoResponse::Unreachable)?;
        let transport = &operations.parts.transport;
        let response = rpc.call(&**transport, id, request, PEER_WAIT).await;
        response.map_err(|error| match error {
            RpcError::Transport(error) => NoResponse::Unreachable(error.to_string()),
            RpcError::InvalidResponse(reason) => NoResponse::Invalid(reason),
        })
    };
    let asked = answering(naming).into_iter().map(|(id, answers)| {
        let answer = ask(id, answers);
        async move { (id, answer.await) }
    });
    join_all(asked).await.into_iter().collect()
}
