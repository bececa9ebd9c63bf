//! Finds running clients whose login has ended, or will end.

use super::symptoms::DAY_SECONDS;
use crate::facts::Facts;
use crate::finding::{Findings, Stage};
use muster_admin_model::logins::{LoginState, RunningClient};
use muster_cli::named_clients;
use std::collections::BTreeMap;

/// An old login that has more than a day left gets only a note.
pub(super) fn judge(facts: &Facts, found: &mut Findings) {
    let Some(logins) = &facts.data.logins else {
        let (survey, advice) = (&facts.survey, "an administrator sees them with `muster user logins`");
        let ended = survey
            .has_logins("ended")
            .then(|| format!("the logins of running clients have ended: {advice}"));
        found.extend(Stage::Upkeep, ended);
        found.note(
            survey
                .has_logins("old")
                .then(|| format!("running clients use an old password: {advice}")),
        );
        return;
    };
    let mut groups: BTreeMap<_, Vec<&RunningClient>> = BTreeMap::new();
    for client in &logins.clients {
        groups.entry((client.login, &client.user)).or_default().push(client);
    }
    for ((login, user), clients) in groups {
        let named = named_clients(&clients);
        if login == LoginState::Ended {
            found.add(Stage::Upkeep, format!(
                "the login of user {user} has ended for {named}. Such clients are refused and get no pushes: restart them with a valid \
                 password"
            ));
            continue;
        }
        let until_ms = clients.iter().filter_map(|client| client.until_ms).min();
        let left_seconds = until_ms.unwrap_or(0).saturating_sub(facts.now_ms) / 1_000;
        let sentence = format!(
            "an old password of user {user} ends in less than {} h, and is still used by {named}: restart them with the new one",
            left_seconds / 3_600 + 1
        );
        if left_seconds < DAY_SECONDS {
            found.add(Stage::Upkeep, sentence);
        } else {
            found.note([sentence]);
        }
    }
}
