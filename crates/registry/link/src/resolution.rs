//! Ends the differences that an operator has decided, in favour of one side.

use crate::nacos::Source;
use crate::nacos::clients::Accounts;
use crate::node::Node;
use crate::{Error, accounts, conflicts, decisions};
use muster_admin_model::migration::{Conflict, Side, Undecided};
use muster_auth::Request;
use muster_model::AuditAction;
use std::sync::Arc;

struct Differences {
    undecided: Vec<Undecided>,
    conflicts: Vec<Conflict>,
}

/// `given` has the state and the name of each difference, as the operator has seen it.
pub(crate) async fn resolve(
    node: &Node,
    source: &Arc<Source>,
    keep: Side,
    given: &[(&str, &str)],
    request: &Request,
) -> Result<(), Error> {
    let (open, at_nacos) = gather(node, source, given, request).await?;
    let chosen = choose(open, keep, given)
        .map_err(|name| Error::Failed(format!("{name:?} has changed meanwhile; see `muster migrate status`")))?;
    apply(node, keep, &chosen, at_nacos.as_ref(), request).await
}

/// Returns the open differences. The accounts of Nacos are read only if an account is given, and only for an administrator.
async fn gather(
    node: &Node,
    source: &Arc<Source>,
    given: &[(&str, &str)],
    request: &Request,
) -> Result<(Differences, Option<Accounts>), Error> {
    let mut undecided = decisions::undecided(node);
    let mut at_nacos = None;
    if source.has_login() && given.iter().any(|(_, name)| accounts::is_name(name)) {
        let auth = &node.parts.auth;
        auth.check_admin(request, AuditAction::ResolveAccounts)
            .map_err(Error::failed)?;
        let read = source.connect_any().await?.accounts().await?;
        undecided.extend(accounts::undecided(node, &read));
        at_nacos = Some(read);
    }
    let conflicts = conflicts::all(node);
    Ok((Differences { undecided, conflicts }, at_nacos))
}

/// Returns the differences to end, or the name of a given one that cannot be ended.
///
/// Invariant: a difference is ended only in the state that the operator has seen (G17). If one has changed, none is ended.
fn choose<'a>(mut open: Differences, keep: Side, given: &[(&str, &'a str)]) -> Result<Differences, &'a str> {
    let is_given = |state: &str, name: &str| given.contains(&(state, name));
    open.undecided.retain(|it| is_given(&it.state, &it.name));
    // In a conflict, Nacos's version has replaced muster's already. The operator can only accept that.
    open.conflicts
        .retain(|it| keep == Side::Nacos && is_given(&it.state, &it.name));
    for &(_, name) in given {
        let is_undecided = open.undecided.iter().any(|it| it.name == name);
        let is_conflict = open.conflicts.iter().any(|it| it.name == name);
        if !is_undecided && !is_conflict {
            return Err(name);
        }
    }
    Ok(open)
}

async fn apply(
    node: &Node,
    keep: Side,
    chosen: &Differences,
    at_nacos: Option<&Accounts>,
    request: &Request,
) -> Result<(), Error> {
    let names: Vec<&str> = chosen.undecided.iter().map(|it| it.name.as_str()).collect();
    // An account that muster refuses must not hold up the other differences.
    let of_accounts = match at_nacos {
        Some(at_nacos) => accounts::resolve(node, request, at_nacos, keep, &names).await,
        None => Ok(()),
    };
    for conflict in &chosen.conflicts {
        conflicts::forget(node, conflict).await?;
    }
    decisions::answer(node, keep, &chosen.undecided).await?;
    of_accounts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_given_differences_end_and_only_in_the_state_that_was_seen() {
        let (config, conflict) = (("1", "config/a"), ("1", "conflict/b"));
        for (keep, given, expected) in [
            (Side::Muster, &[config][..], Ok((1, 0))),
            (Side::Nacos, &[config], Ok((1, 0))),
            (Side::Nacos, &[conflict], Ok((0, 1))),
            (Side::Muster, &[config, conflict], Err("conflict/b")),
            (Side::Nacos, &[conflict, ("2", "config/a")], Err("config/a")),
            (Side::Nacos, &[("2", "conflict/b")], Err("conflict/b")),
            (Side::Nacos, &[("1", "config/c")], Err("config/c")),
        ] {
            let open = Differences {
                undecided: vec![Undecided::new("config/a".into(), "1".into(), String::new(), [true; 2])],
                conflicts: vec![Conflict::new("conflict/b".into(), "1".into(), String::new(), 1)],
            };
            let chosen = choose(open, keep, given).map(|it| (it.undecided.len(), it.conflicts.len()));
            assert_eq!(chosen, expected, "{keep:?} {given:?}");
        }
    }
}
