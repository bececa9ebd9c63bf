//! The part of the plan about users, passwords and the key of tokens.

use crate::nacos::clients::Accounts;
use crate::node::Node;
use muster_admin_model::migration::MigrationPlan;
use muster_auth::{ADMIN_ROLE, Mode, NacosKey, Request};
use std::collections::BTreeSet;
use std::time::Duration;

/// The time for comparing the passwords of Nacos with its default. One takes 60 ms.
const PASSWORDS_WITHIN: Duration = Duration::from_secs(5);

pub(super) fn survey_accounts(
    node: &Node,
    request: &Request,
    token: &str,
    accounts: &Accounts,
    plan: &mut MigrationPlan,
) {
    let auth = &node.parts.auth;
    (plan.users, plan.permissions) = (accounts.users.len(), accounts.grants.len());
    plan.notes.extend_from_slice(&accounts.notes);
    for user in &accounts.users {
        plan.notes.extend(
            user.check()
                .err()
                .map(|why| format!("user {} is not copied: {why}", user.name)),
        );
    }
    let key = auth.key_of_nacos(token);
    survey_key(key, auth.mode(), plan);
    if key == NacosKey::Unsafe {
        plan.notes.extend(auth.lifetime_ms_of(token).map(unsafe_key_note));
    }
    let own = request
        .caller
        .permissions
        .is_admin()
        .then(|| auth.users(request).ok())
        .flatten();
    let own: BTreeSet<_> = own.into_iter().flatten().map(|user| user.name).collect();
    let both: Vec<_> = accounts
        .users
        .iter()
        .map(|user| &*user.name)
        .filter(|name| own.contains(*name))
        .collect();
    if !both.is_empty() {
        plan.notes.push(format!(
            "these users exist in muster, and keep the password and the roles that they have there: {}",
            both.join(", ")
        ));
    }
}

fn survey_key(key: NacosKey, mode: Mode, plan: &mut MigrationPlan) {
    plan.shares_tokens = Some(key == NacosKey::Shared);
    let text = match key {
        NacosKey::Shared => return,
        NacosKey::Unsafe => {
            "clients keep Nacos's tokens when they move, but Nacos refuses those of muster. Until the link has ended and Nacos's tokens \
             have expired, whoever knows Nacos's key can read and change services and configurations in muster too"
        }
        NacosKey::Published => {
            "Nacos signs tokens with its default key, which everybody knows and muster refuses; put Nacos's token.secret.key into \
             access.unsafe_token_secret_file on all nodes"
        }
        NacosKey::Unknown => {
            "tokens do not work on both sides; put Nacos's token.secret.key into access.token_secret_file"
        }
    };
    // Clients in Java before 2.5 keep a refused token for hours.
    match (key, mode) {
        (NacosKey::Unsafe, _) => plan.notes.push(text.to_owned()),
        (_, Mode::Enforced) => plan.obstacles.push(text.to_owned()),
        (_, Mode::Open | Mode::Observe) => {
            plan.notes.push(format!(
                "{text}, or moved clients lose their instances when you enforce access control"
            ));
        }
    }
}

/// Says how long the unsafe key outlasts the link. Some teams let the tokens of Nacos last for years.
fn unsafe_key_note(lifetime_ms: u64) -> String {
    let hours = (lifetime_ms as f64 / 3_600_000.0 * 10.0).round() / 10.0;
    format!(
        "the tokens of Nacos last {hours} h, so the unsafe key counts for that time after `migrate finish`; to end it sooner, restart \
         the applications and remove the setting"
    )
}

/// Names the users whose password is published.
pub(super) async fn default_passwords(accounts: &Accounts) -> Vec<String> {
    let mut users: Vec<_> = accounts.users.iter().filter(|user| !user.is_ldap_row()).collect();
    users.sort_by_key(|user| !user.roles.iter().any(|role| role == ADMIN_ROLE));
    let (mut names, mut unchecked) = (Vec::new(), users.len());
    let checking = async {
        for user in users {
            let copy = user.clone();
            let has_it = muster_runtime::blocking(move || copy.has_default_password()).await;
            names.extend(has_it.is_ok_and(|has_it| has_it).then_some(&*user.name));
            unchecked -= 1;
        }
    };
    // The note below reports a timeout.
    let _ = tokio::time::timeout(PASSWORDS_WITHIN, checking).await;
    let found = (!names.is_empty()).then(|| {
        format!(
            "these users have Nacos's default password, which does not log in here; set another with `muster user password`: {}",
            names.join(", ")
        )
    });
    let rest = (unchecked > 0).then(|| format!("{unchecked} users were not checked for Nacos's default password"));
    found.into_iter().chain(rest).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_plan_says_how_long_the_unsafe_key_outlasts_the_link() {
        assert!(super::unsafe_key_note(17_999_200).contains("last 5 h"));
        assert!(super::unsafe_key_note(1_800_000).contains("last 0.5 h"));
    }
}
