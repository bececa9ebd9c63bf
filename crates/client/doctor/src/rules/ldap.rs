//! Says whether the LDAP directory answers each member, and why not.

use crate::finding::{Findings, Stage};
use muster_admin_model::answers::LdapServers;

pub(super) fn judge(answers: &[(u64, LdapServers)], found: &mut Findings) {
    let (without, with): (Vec<_>, Vec<_>) = answers.iter().partition(|(_, it)| it.servers.is_empty());
    if with.is_empty() {
        return;
    }
    let mut problems = Vec::new();
    for (id, directory) in &with {
        for server in &directory.servers {
            let sentence = |problem| {
                format!(
                    "member {id} has a problem with the LDAP server {}: {problem}",
                    server.url
                )
            };
            problems.extend(server.problem.as_ref().map(sentence));
        }
    }
    for (id, _) in without {
        problems.push(format!(
            "member {id} refuses the people of the LDAP directory: give it the section [ldap] of the other members"
        ));
    }
    if problems.is_empty() {
        found.note(["all servers of the LDAP directory answer".to_owned()]);
    }
    for role in with.iter().flat_map(|(_, directory)| &directory.unknown_roles) {
        problems.push(format!(
            "ldap.roles gives the role {role}, which does not exist: correct the rule, or run: muster permission add {role} \
             RESOURCE ACTION"
        ));
    }
    found.extend(Stage::Upkeep, problems);
}
