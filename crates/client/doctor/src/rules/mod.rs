//! The rules: pure functions from facts to findings. Each file has those about one subject.

mod addresses;
mod backups;
mod clocks;
mod effects;
mod entrances;
mod ldap;
mod leftovers;
mod limits;
mod links;
mod logins;
mod members;
mod migration;
mod pods;
mod production;
mod reasons;
mod releases;
mod settings;
mod silence;
mod surroundings;
mod symptoms;
#[cfg(test)]
mod tests;
mod tls;
mod unsettled;

pub(crate) use addresses::ON_LOOPBACK;
pub use limits::LIMIT_WARN_FROM;
pub use production::{Check, Goal};
pub use settings::reported_settings;
pub use unsettled::is_unsettled;

use crate::facts::Facts;
use crate::finding::{Findings, Stage, Verdict};

/// Returns the problems that `facts` show.
pub fn judge(facts: &Facts, goal: &Goal) -> Verdict {
    let Facts { survey, data, now_ms } = facts;
    let mut found = Findings::default();
    // To the other rules, a member that is refused for its release looks like a wrong key or a broken network.
    found.extend(Stage::Identity, releases::refusals(survey));
    if found.has_cause_of(Stage::Trust) {
        return found.into_verdict();
    }
    // Every other problem follows from this one.
    if let Some(problem) = members::lost_majority(survey).or_else(|| members::missing_writes(survey)) {
        found.add(Stage::Identity, problem);
        return found.into_verdict();
    }

    members::judge(survey, &mut found);
    addresses::judge(survey, &mut found);
    let reports = &survey.reports();
    if reports.is_empty() {
        return found.into_verdict();
    }
    settings::judge(reports, &mut found);
    links::judge(survey, &mut found);
    surroundings::judge(reports, &mut found);
    clocks::judge(reports, &mut found);
    symptoms::judge(facts, &mut found);

    // These look at the causes that were found above.
    effects::judge(survey, &mut found);
    entrances::judge(facts, &mut found);
    if !found.has_cause_of(Stage::Settings) {
        let sentence = |(what, why): &(String, String)| format!("{what} cannot be examined: {why}");
        found.extend(Stage::Upkeep, data.unexamined.iter().map(sentence));
    }

    backups::judge(reports, *now_ms, &mut found);
    migration::judge(reports, *now_ms, &mut found);
    leftovers::judge(facts, &mut found);
    logins::judge(facts, &mut found);
    tls::judge(reports, &mut found);
    pods::judge(&data.pods, &mut found);
    ldap::judge(&data.ldap, &mut found);
    production::judge(facts, goal, &mut found);
    found.into_verdict()
}
