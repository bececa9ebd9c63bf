//! Says whether the LDAP directory answers each member, and why not.

use futures_util::future::join_all;
use muster_sdk::Client;
use std::collections::BTreeSet;

/// Returns a sentence for each problem, or a note if there is a directory without problems.
pub(super) async fn examine(members: Vec<(u64, Client)>) -> (Vec<String>, Option<String>) {
    let answers = join_all(members.iter().map(|(id, client)| client.check_ldap(*id))).await;
    let (mut problems, mut without, mut has_directory) = (Vec::new(), Vec::new(), false);
    let mut unknown_roles = BTreeSet::new();
    for ((id, _), answer) in members.iter().zip(answers) {
        match answer {
            Ok(found) if found.servers.is_empty() => without.push(id),
            Ok(found) => {
                has_directory = true;
                unknown_roles.extend(found.unknown_roles);
                problems.extend(found.servers.iter().filter_map(|server| {
                    let (url, problem) = (&server.url, server.problem.as_ref()?);
                    Some(format!(
                        "member {id} has a problem with the LDAP server {url}: {problem}"
                    ))
                }));
            }
            // An earlier release has no directory.
            Err(error) if error.is_not_found() => without.push(id),
            Err(error) => problems.push(format!("the LDAP directory of member {id} cannot be examined: {error}")),
        }
    }
    for id in without.iter().filter(|_| has_directory) {
        problems.push(format!(
            "member {id} refuses the people of the LDAP directory: give it the section [ldap] of the other members"
        ));
    }
    let note = (has_directory && problems.is_empty()).then(|| "all servers of the LDAP directory answer".to_owned());
    for role in unknown_roles {
        problems.push(format!(
            "ldap.roles gives the role {role}, which does not exist: correct the rule, or run: muster permission add {role} \
             RESOURCE ACTION"
        ));
    }
    (problems, note)
}
