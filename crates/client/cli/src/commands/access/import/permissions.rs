//! Imports the table `permissions` of Nacos.

use super::report::Outcome;
use super::rows::{Import, name};
use super::users::Roles;
use super::version;
use muster_model::{NacosVersion, Translation};
use muster_sdk::answers::Permission;
use muster_text::tables::{Problem, Row, Table};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const TABLE: Table = Table {
    name: "permissions",
    columns: &["role", "resource", "action"],
    required: &["role", "resource", "action"],
};

pub(super) async fn import(import: &mut Import<'_>, roles: &Roles) -> anyhow::Result<()> {
    let existing = import.client.permissions().await?;
    let of_clients = import
        .client
        .oauth_clients()
        .await?
        .into_iter()
        .flat_map(|client| client.roles);
    let mut known_roles: BTreeSet<_> = of_clients.chain(roles.held.iter().cloned()).collect();
    known_roles.extend(existing.iter().map(|permission| permission.role.clone()));
    let mut known: BTreeSet<_> = existing.iter().map(text_of).collect();
    let rows = import.parse(&TABLE, parse);
    let configs: Vec<_> = import.files.iter().map(|file| file.default_configs).collect();
    let version = version::of(&configs, rows.iter().map(|(_, row)| &*row.resource));
    let translated: Vec<_> = rows
        .into_iter()
        .flat_map(|(place, row)| translate(row, version).into_iter().map(move |it| (place, it)))
        .collect();
    let is_new = |it: &&Translated| it.obstacle.is_none() && !known.contains(&text_of(&it.permission));
    let new = translated
        .iter()
        .map(|(_, it)| it)
        .filter(is_new)
        .map(|it| &it.permission);
    let added = add_by_role(import, new.filter(|it| known_roles.contains(&it.role))).await;
    for (
        place,
        Translated {
            permission,
            remark,
            obstacle,
        },
    ) in translated
    {
        let (text, is_role_known) = (text_of(&permission), known_roles.contains(&permission.role));
        let what = format!("permission {text}{remark}");
        let refusal = if known.contains(&text) && obstacle.is_none() {
            import
                .report
                .add(place, Outcome::Skipped, format!("{what}: exists already"));
            continue;
        } else if !is_role_known && roles.of_disabled.contains(&permission.role) {
            import.report.add(
                place,
                Outcome::Skipped,
                format!("{what}: only disabled users have the role"),
            );
            continue;
        } else if let Some(why) = obstacle {
            Some(why.to_owned())
        } else if !is_role_known && import.report.dry_run {
            // Otherwise the cluster decides, which also knows the roles of external issuers.
            Some("no user or client has the role".to_owned())
        } else if added.contains(&text) {
            None
        } else {
            import.send(import.client.add_permission(&permission)).await?
        };
        import.report.permissions_added += import.report.add_sent(place, what, refusal.as_deref());
        match refusal {
            Some(why) => import.report.permissions_refused.push(format!("{text}: {why}")),
            None => known.extend([text]),
        }
    }
    Ok(())
}

/// Adds the permissions of each role with one write, and returns the texts of those that are added. The others are then sent one by one,
/// which shows the reason.
async fn add_by_role<'p>(import: &Import<'_>, permissions: impl Iterator<Item = &'p Permission>) -> BTreeSet<String> {
    let mut roles = BTreeMap::<&str, Vec<&Permission>>::new();
    for permission in permissions.filter(|_| !import.report.dry_run) {
        let of_role = roles.entry(&permission.role).or_default();
        if !of_role.contains(&permission) {
            of_role.push(permission);
        }
    }
    let mut added = BTreeSet::new();
    for (role, permissions) in roles {
        let pairs = Vec::from_iter(permissions.iter().map(|it| (&*it.resource, &*it.action)));
        match import.send(import.client.add_permissions(role, &pairs)).await {
            Ok(None) => added.extend(permissions.into_iter().map(text_of)),
            Ok(Some(_)) => {}
            Err(_) => break,
        }
    }
    added
}

/// One of the permissions that a row becomes.
struct Translated {
    permission: Permission,
    /// The end of its line in the report.
    remark: String,
    /// Why the row has no translation.
    obstacle: Option<&'static str>,
}

fn translate(row: Permission, version: NacosVersion) -> Vec<Translated> {
    let Translation {
        resources,
        action,
        caveat,
    } = match Translation::of(&row.resource, &row.action, version) {
        Ok(translation) => translation,
        Err(why) => {
            return vec![Translated {
                permission: row,
                remark: String::new(),
                obstacle: Some(why),
            }];
        }
    };
    let translated = |resource: String| Translated {
        remark: match caveat {
            Some(caveat) => format!(": {caveat}"),
            None if action != row.action => format!(", for {} {}", row.resource, row.action),
            None if resource != row.resource => format!(", for {}", row.resource),
            None => String::new(),
        },
        permission: Permission {
            role: row.role.clone(),
            resource,
            action: action.to_owned(),
        },
        obstacle: None,
    };
    resources.into_iter().map(translated).collect()
}

fn parse(row: &Row) -> Result<Permission, Problem> {
    Ok(Permission {
        role: name(row, "role")?.to_owned(),
        resource: name(row, "resource")?.to_owned(),
        action: name(row, "action")?.to_owned(),
    })
}

fn text_of(Permission { role, resource, action }: &Permission) -> String {
    format!("{role} {resource} {action}")
}
