//! Reads a Nacos cluster, and says what a link with it would do. It changes nothing on either side.

mod contents;
mod logins;
mod servers;
mod services;
mod writes;

use crate::nacos::Source;
use crate::nacos::clients::Accounts;
use crate::node::Node;
use crate::record::Record;
use crate::{Error, accounts, configs, status};
use contents::survey_configs;
use logins::{default_passwords, survey_accounts};
use muster_admin_model::migration::{MigrationPlan, NacosNamespace};
use muster_auth::{Mode, Request};
use servers::survey_servers;
use services::survey_services;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most notes about single services and configurations of Nacos. All that is written or replaced is named.
const REFUSALS_MAX: usize = 100;

/// Returns the plan, and the accounts of Nacos.
pub(crate) async fn survey(
    node: &Node,
    source: &Arc<Source>,
    request: &Request,
) -> Result<(MigrationPlan, Accounts), Error> {
    let mut plan = MigrationPlan::default();
    let nacos = survey_servers(node, source, &mut plan).await?;
    plan.notes.push(status::UNLISTED_GRAYS.to_owned());
    if !nacos.lists_clients() {
        plan.notes.push(
            "Nacos before 2.2 does not list clients that use HTTP; the link sees only their instances".to_owned(),
        );
    }
    plan.notes.extend(nacos.is_v3().then(|| {
        "Nacos's AI registry is not moved: clients of its MCP servers, agents and prompts still need Nacos".to_owned()
    }));
    let (mut namespaces, mut refusals) = (BTreeMap::new(), Vec::new());
    let instances = survey_services(node, &nacos, &mut namespaces, &mut refusals).await?;
    let configs = survey_configs(node, &nacos, &mut namespaces, &mut refusals).await?;
    let is_linked = Record::stored(&node.parts.persistent).is_some();
    for (name, _) in configs.iter().filter(|(_, md5s)| md5s.len() > 1 && !nacos.is_v3()) {
        // It must not keep an operator from changing a running link.
        let texts = if is_linked { &mut refusals } else { &mut plan.obstacles };
        texts.push(format!("configuration {name}: {}", configs::TWO_CONTENTS));
    }
    plan.obstacles.truncate(REFUSALS_MAX);
    plan.namespaces = namespaces
        .into_iter()
        .map(|(id, counts)| NacosNamespace { id, ..counts })
        .collect();
    let mut accounts = Accounts::default();
    if let Some(token) = nacos.token(None).await? {
        accounts = nacos.accounts().await?;
        survey_accounts(node, request, &token, &accounts, &mut plan);
        let ldap_users = accounts::ldap_users(node, &accounts);
        plan.notes.extend((!ldap_users.is_empty()).then(|| {
            format!(
                "these people log in through LDAP; muster keeps their roles, but they cannot log in without the setting ldap.url: {}",
                ldap_users.join(", ")
            )
        }));
        plan.notes.extend(default_passwords(&accounts).await);
    } else if node.parts.auth.mode() == Mode::Enforced {
        plan.notes.push(
            "muster refuses clients without a login; the setting access.mode = \"observe\" lets them in".to_owned(),
        );
    }
    let (replaced, mut refusals): (Vec<_>, Vec<_>) = refusals
        .into_iter()
        .partition(|it| it.ends_with(MigrationPlan::REPLACED));
    if refusals.len() > REFUSALS_MAX {
        let more = refusals.split_off(REFUSALS_MAX).len();
        refusals.push(format!("and {more} more"));
    }
    refusals.extend(replaced);
    plan.notes.extend(refusals);
    plan.notes
        .extend(writes::announce(node, is_linked, &configs, &instances));
    Ok((plan, accounts))
}
