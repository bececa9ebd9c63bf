//! Finds out whether `--server` names the cluster of a context that does not list that address.
//!
//! Invariant: the answer can give the command the namespace of the context, and never its login. Two clusters can have the same member
//! names, and a server tells the id of its cluster only after it has got a token.

use crate::address::without_scheme;
use crate::choice::Choice;
use crate::connection::{Connection, HEAD_START, MEMBERS_WAIT};
use futures_util::FutureExt;
use futures_util::future::join;
use std::net::SocketAddr;

/// What one side says. A side that does not answer, or refuses the login, says nothing.
#[derive(Clone, Default)]
struct Side {
    servers: Vec<String>,
    cluster_id: Option<String>,
    /// Each is `host:port`.
    members: Vec<String>,
    /// The servers answer, but have no API below this prefix.
    has_wrong_prefix: bool,
}

/// What shows that two sides are one cluster.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Evidence {
    ClusterId,
    /// A side has not told its id.
    MemberNames,
}

/// Returns the first choice that leads to the cluster of the context. Asks each side with its own login, and the context only once.
/// The context gets `spare_token` if it needs a login and has none.
pub(crate) async fn first_in_cluster(
    choices: Vec<Choice>,
    of_context: Connection,
    spare_token: Option<String>,
) -> Option<(Choice, Evidence)> {
    let silent = Side::silent(&of_context);
    let context = ask_context(of_context, spare_token).shared();
    for choice in choices {
        let (named, context) = hear(ask(&choice.connection), context.clone()).await;
        if let Some(evidence) = decide(&named, context.as_ref().unwrap_or(&silent)) {
            return Some((choice, evidence));
        }
    }
    None
}

/// Waits for both sides. The cluster of the context can hang, so a command waits long for it only if the named servers say nothing.
async fn hear(named: impl Future<Output = Side>, context: impl Future<Output = Side>) -> (Side, Option<Side>) {
    tokio::pin!(named, context);
    let named = tokio::select! {
        named = &mut named => named,
        context = &mut context => return (named.await, Some(context)),
    };
    let patience = if named.says_nothing() { MEMBERS_WAIT } else { HEAD_START };
    (named, tokio::time::timeout(patience, context).await.ok())
}

async fn ask_context(mut connection: Connection, spare_token: Option<String>) -> Side {
    if connection.token.is_none() && spare_token.is_some() && needs_login(&connection).await {
        connection.token = spare_token;
    }
    ask(&connection).await
}

async fn needs_login(connection: &Connection) -> bool {
    let Ok(client) = connection.client() else {
        return false;
    };
    let answer = tokio::time::timeout(MEMBERS_WAIT, client.config_limits()).await;
    matches!(answer, Ok(Err(error)) if error.is_denied())
}

async fn ask(connection: &Connection) -> Side {
    let mut side = Side::silent(connection);
    let Ok(client) = connection.client() else {
        return side;
    };
    let asking = join(client.config_limits(), client.cluster_status());
    let Ok((limits, status)) = tokio::time::timeout(MEMBERS_WAIT, asking).await else {
        return side;
    };
    side.cluster_id = limits.ok().and_then(|limits| limits.cluster);
    match status {
        Ok(status) => side.members = status.members.into_iter().map(|it| it.client_address).collect(),
        Err(error) => side.has_wrong_prefix = error.is_not_found(),
    }
    side
}

fn decide(named: &Side, context: &Side) -> Option<Evidence> {
    if named.has_wrong_prefix {
        return None;
    }
    if let (Some(one), Some(other)) = (&named.cluster_id, &context.cluster_id) {
        return (one == other).then_some(Evidence::ClusterId);
    }
    let are_members = named.servers.iter().all(|server| context.has_member(server));
    // The servers of the context can be down, which is a good reason to name another member.
    let knows_context = context.servers.iter().any(|server| named.has_member(server));
    (are_members || knows_context).then_some(Evidence::MemberNames)
}

impl Side {
    fn silent(connection: &Connection) -> Self {
        Self {
            servers: connection.server.clone(),
            ..Self::default()
        }
    }

    fn says_nothing(&self) -> bool {
        self.cluster_id.is_none() && self.members.is_empty() && !self.has_wrong_prefix
    }

    fn has_member(&self, server: &str) -> bool {
        // A remote cluster can have members on its own loopback.
        let is_other_machine = is_loopback(server) && !self.servers.iter().all(|it| is_loopback(it));
        !is_other_machine && self.members.iter().any(|member| member == without_scheme(server))
    }
}

fn is_loopback(server: &str) -> bool {
    let address = without_scheme(server);
    address.starts_with("localhost:") || address.parse().is_ok_and(|it: SocketAddr| it.ip().is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The server, then the id of its cluster or `-`, and then its members.
    fn side(text: &str) -> Side {
        let words: Vec<_> = text.split(' ').map(str::to_owned).collect();
        Side {
            servers: words[..1].to_vec(),
            cluster_id: words.get(1).filter(|id| *id != "-").cloned(),
            members: words.into_iter().skip(2).collect(),
            has_wrong_prefix: false,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_context_is_awaited_only_if_the_named_servers_say_nothing() {
        for (named, delay, is_heard) in [
            ("b:1 y b:1", HEAD_START / 2, true),
            ("b:1 y b:1", HEAD_START * 2, false),
            ("b:1", HEAD_START * 2, true),
        ] {
            let context = tokio::time::sleep(delay).map(|()| side("a:1 x a:1"));
            let (_, heard) = hear(std::future::ready(side(named)), context).await;
            assert_eq!(heard.is_some(), is_heard, "{named} after {delay:?}");
        }
    }

    #[test]
    fn a_cluster_is_recognized_by_its_id_or_else_by_its_members() {
        for (named, context, expected) in [
            ("b:1", "a:1 x a:1 b:1", Some(Evidence::MemberNames)),
            ("https://b:1", "https://a:1 - a:1 b:1", Some(Evidence::MemberNames)),
            ("127.0.0.1:2", "127.0.0.1:1 x 127.0.0.1:2", Some(Evidence::MemberNames)),
            ("b:1", "https://a:1 x a:1 b:1", Some(Evidence::MemberNames)),
            ("b:1 x", "a:1 x a:1", Some(Evidence::ClusterId)),
            ("b:1 x a:1 b:1", "a:1", Some(Evidence::MemberNames)),
            ("b:1 y", "a:1 x a:1 b:1", None),
            ("127.0.0.1:1", "a:1 x 127.0.0.1:1", None),
            ("b:1 y b:1", "a:1", None),
            ("b:1", "a:1", None),
        ] {
            assert_eq!(decide(&side(named), &side(context)), expected, "{named} and {context}");
        }
    }
}
