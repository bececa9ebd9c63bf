//! Finds members that lack `naming.relaxed_names` although the cluster needs it. Applications notice that only at their next start.

use muster_model::NamespaceId;
use muster_sdk::Client;

pub(super) async fn examine(members: &[(u64, Client)]) -> Option<String> {
    let (mut lacking, mut is_set_somewhere) = (Vec::new(), false);
    for (id, client) in members {
        // Other checks report a member that does not answer.
        match client.config_limits().await {
            Ok(Some(limits)) if limits.relaxed_names => is_set_somewhere = true,
            Ok(Some(_)) => lacking.push(id.to_string()),
            Ok(None) | Err(_) => {}
        }
    }
    if lacking.is_empty() {
        return None;
    }
    let reason = match is_set_somewhere {
        true => "other members have it".to_owned(),
        false => format!(
            "the namespace {} needs it",
            relaxed_namespace(&members.first()?.1).await?
        ),
    };
    Some(format!(
        "naming.relaxed_names is off at member {}, but {reason}: set it on all nodes",
        lacking.join(", ")
    ))
}

async fn relaxed_namespace(client: &Client) -> Option<NamespaceId> {
    let rows = client.namespaces().await.ok()?;
    let mut ids = rows.iter().filter_map(|row| NamespaceId::parse(&row.id).ok());
    ids.find(|id| id.check_plain().is_err())
}
