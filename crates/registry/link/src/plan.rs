//! Reads a Nacos cluster, and says what a link with it would do. It changes nothing on either side.

use crate::merge::StoredBase;
use crate::nacos::ai::left_behind;
use crate::nacos::clients::Accounts;
use crate::nacos::{Catalog, Nacos, Session, Source};
use crate::node::{ClientTls, Node, exported};
use crate::record::Record;
use crate::{Error, accounts, configs, status, stored};
use muster_admin_model::migration::{MigrationPlan, NacosNamespace};
use muster_auth::{ADMIN_ROLE, Mode, Request};
use muster_model::{ConfigKey, Instance, ServiceKey};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// The most notes about single services and configurations of Nacos. All that is written or replaced is named.
const REFUSALS_MAX: usize = 100;
/// The time for comparing the passwords of Nacos with its default. One takes 60 ms.
const PASSWORDS_WITHIN: Duration = Duration::from_secs(5);

/// Returns the plan, and the accounts of Nacos.
pub(crate) async fn survey(
    node: &Node,
    source: &Arc<Source>,
    request: &Request,
) -> Result<(MigrationPlan, Accounts), Error> {
    let record = source.record();
    let nacos = source.connect(0).await?;
    let mut with_tls = Vec::new();
    for nth in 0..record.servers.len() {
        let server = source.connect(nth).await?;
        with_tls.extend(
            server
                .connections_and_tls()
                .await?
                .into_iter()
                .map(|(_, has_tls)| has_tls),
        );
        if server.has_grpc() {
            Session::open(&server).await?;
        }
    }
    let mut plan = MigrationPlan {
        version: nacos.version.to_string(),
        clients: status::clients_at_nacos(source).await.known,
        ..MigrationPlan::default()
    };
    if nacos.members.len() > record.servers.len() {
        let (members, named) = (nacos.members.len(), record.servers.len());
        plan.notes.push(format!(
            "Nacos has {members} servers, and the link knows {named}; name all, so that it can list and move all clients"
        ));
    }
    plan.notes
        .extend(tls_notes(node.parts.tls, nacos.url.starts_with("https:"), &with_tls));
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
    plan.notes.extend(writes(node, is_linked, &configs, &instances));
    Ok((plan, accounts))
}

/// Names the clients that muster's listeners would refuse. `with_tls` says of each gRPC client of Nacos whether it uses TLS.
fn tls_notes(muster: [ClientTls; 2], is_https: bool, with_tls: &[bool]) -> Vec<String> {
    let at_nacos = [
        ("http", !is_https, is_https),
        (
            "grpc",
            !is_https || with_tls.contains(&false),
            is_https || with_tls.contains(&true),
        ),
    ];
    let mut notes = Vec::new();
    for (demand, (port, has_plaintext, has_tls)) in muster.into_iter().zip(at_nacos) {
        let is_required = matches!(demand, ClientTls::Required | ClientTls::Mutual);
        let warnings = [
            (
                is_required && has_plaintext,
                format!("without TLS, which muster refuses; set tls.{port}_plaintext_too"),
            ),
            (
                demand == ClientTls::Mutual,
                "without a certificate of tls.client_authority, which muster refuses".to_owned(),
            ),
            (
                demand == ClientTls::Off && has_tls,
                "with TLS, which muster does not offer; set tls.certificate, unless a proxy ends TLS".to_owned(),
            ),
        ];
        let warnings = warnings.into_iter().filter(|(applies, _)| *applies);
        notes.extend(warnings.map(|(_, text)| format!("{port} clients lose their instances if they move {text}")));
    }
    notes
}

/// Reads one configuration as the link would. A proxy or a build of Nacos can lack a route, and then nothing would be copied.
async fn probe(nacos: &Nacos, key: &ConfigKey) -> Result<(), Error> {
    let failed = |what: &'static str| {
        move |error| {
            Error::Failed(format!(
                "cannot read {what} of {key}, so nothing can be copied: {error}"
            ))
        }
    };
    nacos.history(key).await.map_err(failed("the history"))?;
    let mut content = None;
    for tenant in nacos.tenants(key) {
        content = content.or(nacos.config(tenant, key, None).await.map_err(failed("the content"))?);
        nacos.beta(tenant, key).await.map_err(failed("the beta release"))?;
    }
    let missing = || failed("the content")(Error::failed(configs::LISTED_WITHOUT_CONTENT));
    content.map(drop).ok_or_else(missing)
}

/// The digests of the contents of each configuration at Nacos, by its name.
type Contents = BTreeMap<String, BTreeSet<Option<String>>>;

/// Names what the link will write to Nacos. `instances` has the names of the merge bases for the addresses that Nacos lists.
fn writes(node: &Node, is_linked: bool, configs: &Contents, instances: &BTreeSet<String>) -> Vec<String> {
    let persistent = &node.parts.persistent;
    // What a running link has seen at Nacos is not written again.
    let is_new = |name: String| {
        let base = StoredBase::read(persistent, name).base;
        !is_linked || base.digest.is_none() && base.question.is_none()
    };
    let mut own = Vec::new();
    for name in persistent.table().config_names("") {
        if !configs.contains_key(name) && is_new(format!("{}{name}", configs::START)) {
            own.push(format!("configuration {name}"));
        }
    }
    for (service, instance) in node.persistent_instances() {
        let name = stored::base_name(&service, &instance.key);
        if !instances.contains(&name) && is_new(name) {
            own.push(format!(
                "persistent instance {} of {}",
                instance.key,
                stored::name_of(&service)
            ));
        }
    }
    let mut notes: Vec<_> = own
        .iter()
        .map(|it| format!("{it}: {}", MigrationPlan::WRITTEN))
        .collect();
    for snapshot in node.parts.naming.changed_services().take(Default::default) {
        let (count, name) = (exported(&snapshot).len(), stored::name_of(&snapshot.key));
        notes.extend(
            (count > 0 && !is_linked)
                .then(|| format!("service {name}: Nacos gets copies of {count} ephemeral instances")),
        );
    }
    notes
}

/// Returns the addresses of the instances, as names of merge bases.
async fn survey_services(
    node: &Node,
    nacos: &Nacos,
    namespaces: &mut BTreeMap<String, NacosNamespace>,
    refusals: &mut Vec<String>,
) -> Result<BTreeSet<String>, Error> {
    let (mut catalog, mut addresses) = (Catalog::default(), BTreeSet::new());
    let names = nacos.names().await?;
    match &names {
        Some(names) => catalog
            .namespaces
            .extend(names.keys().filter(|id| !id.is_empty()).cloned()),
        None => catalog.search(nacos).await?,
    }
    for key in BTreeSet::from_iter(catalog.take_blank(names.as_ref())) {
        refusals.push(format!(
            "service {}: Nacos has it under the empty namespace id, which muster joins with public",
            stored::name_of(&key)
        ));
    }
    catalog
        .namespaces
        .extend(nacos.namespaces().await?.into_iter().map(|(id, _)| id));
    for namespace in catalog.namespaces {
        let services = nacos.services(&namespace, true).await?;
        let counts = namespaces.entry(namespace.clone()).or_default();
        for service in services {
            counts.services += 1;
            counts.instances += service.instances().count();
            let key = ServiceKey::parse(&namespace, &service.group_name, &service.service_name);
            let checked = key
                .map_err(|error| format!("muster refuses the name: {error}"))
                .and_then(|key| {
                    service.instances().try_for_each(|(cluster, listed)| {
                        let mut listed = listed.clone();
                        listed.cluster_name = Some(cluster.clone());
                        let instance = listed.parse()?;
                        addresses.insert(stored::base_name(&key, &instance.key));
                        refusals.extend(conflict(node, &key, &instance));
                        let checked = node.parts.naming.check_registration(&key, &instance);
                        checked.map_err(|error| match error {
                            muster_naming::Error::MetadataTooLong { .. } => {
                                format!(
                                    "{} cannot register: {error}; raise naming.metadata_chars_max",
                                    instance.key
                                )
                            }
                            error => format!("{} cannot register: {error}", instance.key),
                        })
                    })
                });
            let name = format!("{namespace}/{}@@{}", service.group_name, service.service_name);
            refusals.extend(checked.err().map(|why| format!("service {name}: {why}")));
        }
    }
    Ok(addresses)
}

/// Returns a note if muster has a persistent instance with other values at the address of one of Nacos.
fn conflict(node: &Node, service: &ServiceKey, listed: &Instance) -> Option<String> {
    let own = stored::digest(node.parts.persistent.service(service)?.instances.get(&listed.key)?);
    let (address, name) = (&listed.key, stored::name_of(service));
    (own != stored::digest(listed))
        .then(|| format!("persistent instance {address} of {name}: the sides differ, so it waits for a decision"))
}

async fn survey_configs(
    node: &Node,
    nacos: &Nacos,
    namespaces: &mut BTreeMap<String, NacosNamespace>,
    refusals: &mut Vec<String>,
) -> Result<Contents, Error> {
    let (store, context, mut names) = (&node.parts.configs, node.context(), Contents::new());
    let limits = store.limits();
    let rows = nacos.configs().await?;
    if let Some(key) = rows.iter().find_map(|row| row.key().ok()) {
        probe(nacos, &key).await?;
    }
    let keys: HashSet<_> = rows.iter().filter_map(|row| row.key().ok()).collect();
    refusals.splice(0..0, left_behind(nacos, &keys));
    for row in rows {
        let is_known = names.contains_key(&row.name());
        names.entry(row.name()).or_default().insert(row.md5.clone());
        if is_known {
            continue;
        }
        namespaces.entry(row.namespace().to_owned()).or_default().configs += 1;
        let is_other = |key| matches!(store.query(&context, key), Ok(Some(own)) if Some(&own.md5) != row.md5.as_ref());
        let why = match &row.key() {
            Err(why) => why.clone(),
            Ok(_) if row.bytes > limits.content_bytes_max => {
                format!("it has {} bytes; raise config_store.content_bytes_max", row.bytes)
            }
            Ok(key) if is_other(key) => MigrationPlan::REPLACED.to_owned(),
            Ok(_) => continue,
        };
        refusals.push(format!("configuration {}: {why}", row.name()));
    }
    if names.len() > limits.entries_max {
        refusals.insert(
            0,
            format!(
                "Nacos has {} configurations; raise config_store.entries_max",
                names.len()
            ),
        );
    }
    for (id, counts) in namespaces
        .iter()
        .filter(|(_, counts)| counts.configs > limits.namespace_entries_max)
    {
        refusals.insert(
            0,
            format!(
                "{id} has {} configurations; raise config_store.namespace_entries_max",
                counts.configs
            ),
        );
    }
    Ok(names)
}

/// Names the users that anybody can log in as.
async fn default_passwords(accounts: &Accounts) -> Vec<String> {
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
            "these users have Nacos's default password, which anybody knows; change it: {}",
            names.join(", ")
        )
    });
    let rest = (unchecked > 0).then(|| format!("{unchecked} users were not checked for Nacos's default password"));
    found.into_iter().chain(rest).collect()
}

fn survey_accounts(node: &Node, request: &Request, token: &str, accounts: &Accounts, plan: &mut MigrationPlan) {
    let auth = &node.parts.auth;
    (plan.users, plan.permissions) = (accounts.users.len(), accounts.grants.len());
    plan.shares_tokens = Some(auth.has_signed(token));
    if !auth.has_signed(token) {
        // Clients in Java before 2.5 keep a refused token for hours.
        let text =
            "tokens do not work on both sides; put Nacos's token.secret.key into access.token_secret_file".to_owned();
        match auth.mode() {
            Mode::Enforced => plan.obstacles.push(text),
            Mode::Open | Mode::Observe => plan.notes.push(text),
        }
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

#[cfg(test)]
mod tests {
    use super::ClientTls::{Mutual, Off, Optional, Required};

    #[test]
    fn the_plan_warns_of_each_mixture_of_tls_that_loses_clients() {
        for (muster, is_https, clients, words) in [
            ([Off, Off], false, &[false][..], &[][..]),
            ([Optional, Optional], false, &[false, true], &[]),
            ([Required, Required], true, &[true], &[]),
            (
                [Required, Required],
                false,
                &[],
                &["http_plaintext_too", "grpc_plaintext_too"],
            ),
            ([Required, Required], true, &[false], &["grpc_plaintext_too"]),
            ([Required, Mutual], true, &[true], &["client_authority"]),
            ([Off, Off], false, &[true], &["tls.certificate"]),
        ] {
            let notes = super::tls_notes(muster, is_https, clients);
            assert!(
                notes.len() == words.len() && notes.iter().zip(words).all(|(note, word)| note.contains(word)),
                "{notes:?}"
            );
        }
    }
}
