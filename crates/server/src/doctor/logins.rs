//! Finds running clients whose login has ended, or will end.

use super::answers::NodeReport;
use super::symptoms::DAY_SECONDS;
use muster_cli::named_clients;
use muster_sdk::Client;
use muster_sdk::logins::{LoginState, RunningClient};
use std::collections::BTreeMap;

/// Returns the problems, and notes about old logins that have more than a day left.
pub(super) async fn examine(client: &Client, reports: &[&NodeReport], now_ms: u64) -> (Vec<String>, Vec<String>) {
    let has = |login: &str| {
        let series = format!("muster_auth_clients{{login=\"{login}\"}}");
        reports.iter().any(|told| told.metric(&series) > 0.0)
    };
    let (mut problems, mut notes) = (Vec::new(), Vec::new());
    if !has("ended") && !has("old") {
        return (problems, notes);
    }
    // An account for monitoring may not list the clients.
    let Ok(logins) = client.logins(None).await else {
        let advice = "an administrator sees them with `muster user logins`";
        problems.extend(has("ended").then(|| format!("the logins of running clients have ended: {advice}")));
        notes.extend(has("old").then(|| format!("running clients use an old password: {advice}")));
        return (problems, notes);
    };
    let mut groups: BTreeMap<_, Vec<&RunningClient>> = BTreeMap::new();
    for client in &logins.clients {
        groups.entry((client.login, &client.user)).or_default().push(client);
    }
    for ((login, user), clients) in groups {
        let named = named_clients(&clients);
        if login == LoginState::Ended {
            problems.push(format!(
                "the login of user {user} has ended for {named}. Such clients are refused and get no pushes: restart them with a valid \
                 password"
            ));
            continue;
        }
        let until_ms = clients.iter().filter_map(|client| client.until_ms).min();
        let left_seconds = until_ms.unwrap_or(0).saturating_sub(now_ms) / 1_000;
        let list = if left_seconds < DAY_SECONDS {
            &mut problems
        } else {
            &mut notes
        };
        list.push(format!(
            "an old password of user {user} ends in less than {} h, and is still used by {named}: restart them with the new one",
            left_seconds / 3_600 + 1
        ));
    }
    (problems, notes)
}
