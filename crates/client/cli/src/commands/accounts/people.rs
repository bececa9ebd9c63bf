//! What a change of users or roles does to the logins of people of the LDAP directory.

use muster_model::NACOS_LDAP_PREFIX;
use muster_sdk::answers::User;

/// How to end a role that a group gives.
pub(super) const END_GROUP_ROLE: &str = "change the group in the directory, or the rule in ldap.roles";

#[derive(Clone, Copy, Debug)]
pub(super) enum Change<'a> {
    SetPassword(&'a str),
    Delete(&'a str),
    AddRole { user: &'a str },
    RemoveRole { role: &'a str, user: &'a str },
    DeleteRole(&'a str),
}

/// What the name of a user has to do with the directory.
enum Name<'a> {
    /// The user of a person.
    Person(&'a User),
    /// `LDAP_<name>`, with a password of its own.
    TakenOver,
    /// `LDAP_<name>`, which does not exist.
    Unused,
    /// The name that a person types to log in.
    Typed,
    Unrelated,
}

fn classify<'a>(name: &str, users: &'a [User]) -> Name<'a> {
    if name.starts_with(NACOS_LDAP_PREFIX) {
        return match users.iter().find(|it| it.username == name) {
            Some(found) if found.ldap_roles.is_some() => Name::Person(found),
            Some(_) => Name::TakenOver,
            None => Name::Unused,
        };
    }
    // Directories usually ignore the case.
    let folded = format!("{NACOS_LDAP_PREFIX}{name}").to_lowercase();
    let mut people = users.iter().filter(|it| it.ldap_roles.is_some());
    match people.any(|it| it.username.to_lowercase() == folded) {
        true => Name::Typed,
        false => Name::Unrelated,
    }
}

fn group_roles(person: &User) -> &[String] {
    person.ldap_roles.as_deref().unwrap_or_default()
}

pub(super) fn has_from_group(person: &User, role: &str) -> bool {
    group_roles(person).iter().any(|given| given == role)
}

/// Returns a sentence for each person whom the change concerns. `users` are those before the change.
pub(super) fn effects(change: Change<'_>, users: &[User]) -> Vec<String> {
    match change {
        Change::DeleteRole(role) => {
            let people = users.iter().filter(|it| it.ldap_roles.is_some());
            people.filter_map(|person| without_role(person, role)).collect()
        }
        Change::SetPassword(user)
        | Change::Delete(user)
        | Change::AddRole { user }
        | Change::RemoveRole { user, .. } => effect(change, user, classify(user, users)).into_iter().collect(),
    }
}

fn effect(change: Change<'_>, user: &str, kind: Name<'_>) -> Option<String> {
    let name = user.strip_prefix(NACOS_LDAP_PREFIX).unwrap_or(user);
    match (change, kind) {
        (Change::SetPassword(_), Name::Person(_)) => Some(format!(
            "a password makes {user} a local user, which gets no roles from groups and outlasts the account in the directory; \
             {name} cannot log in through LDAP until you delete this user"
        )),
        (Change::Delete(_), Name::Person(_)) => Some(format!(
            "the tokens of {name} have ended, but {name} can log in again whenever a group gives a role; to prevent that, lock the \
             account in the LDAP directory"
        )),
        (Change::Delete(_), Name::TakenOver | Name::Typed) => {
            Some(format!("this user no longer keeps {name} from logging in through LDAP"))
        }
        (Change::AddRole { .. }, Name::Unused) => Some(format!(
            "{user} is a new user: whoever is called {name} in the LDAP directory can now log in; the name was not checked"
        )),
        (Change::AddRole { .. }, Name::Person(person)) if person.roles.is_empty() => {
            Some(format!("{name} no longer needs a group to log in through LDAP"))
        }
        (Change::RemoveRole { role, .. }, Name::Person(person)) => without_role(person, role),
        _ => None,
    }
}

fn without_role(person: &User, role: &str) -> Option<String> {
    let user = &person.username;
    if has_from_group(person, role) {
        return Some(format!(
            "{user} still has the role {role} from an LDAP group: {END_GROUP_ROLE}"
        ));
    }
    let was_last = person.roles == [role] && group_roles(person).is_empty();
    was_last.then(|| format!("{user} has no role left, and cannot log in unless a group gives one"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_change_is_explained_if_it_concerns_the_login_of_a_person() {
        let users = json!([
            {"username": "LDAP_Ann", "roles": ["dev", "ops"], "ldap_roles": ["dev"]},
            {"username": "LDAP_bob", "roles": ["ops"], "ldap_roles": []},
            {"username": "LDAP_cy", "roles": [], "ldap_roles": []},
            {"username": "LDAP_dee", "roles": ["ops"]},
            {"username": "bob", "roles": ["ops"]},
        ]);
        let users: Vec<User> = serde_json::from_value(users).unwrap();
        let remove = |role, user| Change::RemoveRole { role, user };
        for (change, expected) in [
            (Change::SetPassword("LDAP_Ann"), Some("Ann cannot log in")),
            (Change::SetPassword("LDAP_dee"), None),
            (Change::Delete("LDAP_Ann"), Some("can log in again")),
            (Change::Delete("LDAP_dee"), Some("no longer keeps dee")),
            (Change::Delete("bob"), Some("no longer keeps bob")),
            (Change::AddRole { user: "LDAP_eve" }, Some("not checked")),
            (Change::AddRole { user: "LDAP_cy" }, Some("no longer needs a group")),
            (Change::AddRole { user: "LDAP_bob" }, None),
            (remove("dev", "LDAP_Ann"), Some("still has the role dev")),
            (remove("ops", "LDAP_Ann"), None),
            (remove("ops", "LDAP_bob"), Some("no role left")),
            (remove("ops", "bob"), None),
            (Change::DeleteRole("dev"), Some("LDAP_Ann still has")),
            (Change::DeleteRole("ops"), Some("LDAP_bob has no role left")),
        ] {
            match (&effects(change, &users)[..], expected) {
                ([], None) => {}
                ([said], Some(expected)) if said.contains(expected) => {}
                (said, _) => panic!("{change:?}: {said:?}"),
            }
        }
    }
}
