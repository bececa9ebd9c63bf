//! Members that the others refuse, because their release is too old.

use crate::facts::Survey;
use muster_admin_model::sentences::refusals_of_releases;
use std::collections::BTreeSet;

/// Returns a sentence for each refused member. A node that cannot finish its start has it among its reasons.
pub(super) fn refusals(survey: &Survey) -> BTreeSet<String> {
    let of_members = survey.nodes.iter().map(|node| &node.told);
    let of_addresses = survey.addresses.iter().map(|given| &given.told);
    let mut said = Vec::new();
    for told in of_members.chain(of_addresses) {
        match told {
            Ok(told) => said.extend(told.members().iter().filter_map(|member| member.ping_error.as_deref())),
            Err(failure) => said.push(failure.reason.as_str()),
        }
    }
    said.into_iter()
        .flat_map(refusals_of_releases)
        .map(str::to_owned)
        .collect()
}
