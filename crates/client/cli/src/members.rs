//! Asks each member for what only it knows.
//!
//! There are two ways to a member: its own address, and the node that the command reaches, which asks it. Each works where the other
//! fails: the first for a member that is cut off from the others, the second through a proxy.

use crate::connection::Connection;
use anyhow::anyhow;
use futures_util::future::join_all;
use muster_sdk::answers::MemberStatus;
use muster_sdk::{Client, Error};

/// Asks all members at once, and returns their answers in the same order. `direct` gets a client of the member, and `relayed` a client
/// of the cluster and the id of the member.
///
/// # Errors
/// An option is wrong.
pub(crate) async fn ask_members<T>(
    connection: &Connection,
    members: &[MemberStatus],
    direct: impl AsyncFn(&Client) -> Result<T, Error>,
    relayed: impl AsyncFn(&Client, u64) -> Result<T, Error>,
) -> anyhow::Result<Vec<anyhow::Result<T>>> {
    let cluster = connection.client()?;
    // Behind a proxy, the addresses of the members can lead nowhere, or to strangers.
    let is_inside = members.iter().any(|member| connection.names(&member.client_address));
    let ask_directly = async |member: &MemberStatus| {
        let client = connection.client_of_member(&member.client_address)?;
        anyhow::Ok(direct(&client).await?)
    };
    let ask = async |member: &MemberStatus| {
        if is_inside {
            return match ask_directly(member).await {
                Err(error) if !matches!(error.downcast_ref(), Some(Error::Refused { .. })) => {
                    let answer = relayed(&cluster, member.id).await;
                    answer.map_err(|_| error)
                }
                answer => answer,
            };
        }
        let reason = match relayed(&cluster, member.id).await {
            Ok(answer) => return Ok(answer),
            Err(error) if error.is_denied() => return Err(error.into()),
            Err(Error::Refused { message, .. }) => message,
            Err(error) => error.to_string(),
        };
        let answer = ask_directly(member).await;
        answer.map_err(|error| anyhow!("{reason}; a direct call has failed, too: {error:#}"))
    };
    Ok(join_all(members.iter().map(ask)).await)
}
