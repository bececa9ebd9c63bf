//! Asks the other members for what only they know.

use crate::operations::Operations;
use bytes::Bytes;
use futures_util::future::join_all;
use muster_admin_model::answers::AskedMember;
use muster_model::MemberId;
use muster_naming::Naming;
use muster_transport::Route;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a member may take to answer. A person waits for it.
const PEER_WAIT: Duration = Duration::from_secs(1);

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
pub fn asked<T>(told: &BTreeMap<MemberId, Result<T, String>>) -> Vec<AskedMember> {
    let member = |(id, told): (&MemberId, &Result<T, String>)| AskedMember {
        id: id.0,
        error: told.as_ref().err().cloned(),
    };
    told.iter().map(member).collect()
}

/// Asks all other members at the same time. `question` is called for each. Returns what `decode` makes of the answers, or why there
/// is none.
pub async fn ask_members<T>(
    operations: &Operations,
    naming: &Naming,
    route: Route,
    question: impl Fn(MemberId) -> Bytes,
    decode: impl Fn(Bytes) -> Option<T>,
) -> BTreeMap<MemberId, Result<T, String>> {
    let ask = async |id: MemberId, answers: Result<(), String>| {
        answers?;
        let transport = &operations.parts.transport;
        let answer = transport.call(id, route, question(id), PEER_WAIT).await;
        let answer = answer.map_err(|error| error.to_string())?;
        decode(answer).ok_or_else(|| "its answer is not valid".to_owned())
    };
    let asked = answering(naming).into_iter().map(|(id, answers)| {
        let answer = ask(id, answers);
        async move { (id, answer.await) }
    });
    join_all(asked).await.into_iter().collect()
}
