//! Protections, proposals in every state, and the marks that they leave in the history.

use crate::api::{Api, PASSWORD};
use crate::program::Program;
use anyhow::{Context, ensure};
use serde_json::Value;

const ADMIN: &str = "/nacos/v3/admin/muster";
pub(crate) const PROPOSALS_READ: &str = "GET /nacos/v3/admin/muster/proposals?ended=true";
/// The note of a rejected promotion, which has ended the approval of the rollout.
const PROMOTION: &str = "promotion";

/// Protects the group `SAFE` in the namespace `part`, and writes to it in each way that is allowed.
pub(crate) async fn write(program: &Program, admin: &Api, part: &str) -> anyhow::Result<()> {
    let (lead, robot) = (
        new_user(admin, part, "lead").await?,
        new_user(admin, part, "robot").await?,
    );
    let roles = format!("reviewers={part}-leads&exempt={part}-robots");
    for group in ["SAFE", "FREED"] {
        admin
            .ok(&format!(
                "PUT {ADMIN}/protections?pattern={part}:{group}:config/*&{roles}"
            ))
            .await?;
    }
    admin
        .ok(&format!("DELETE {ADMIN}/protections?pattern={part}:FREED:config/*"))
        .await?;

    let config = |api: &Api, line: &str| {
        let line = format!("config {line} --namespace {part}");
        program.ask(api, &Vec::from_iter(line.split(' ')))
    };
    // The note names each proposal. The second one outdates the first.
    for (note, group, id, end) in [
        ("outdated", "SAFE", "marked", None),
        ("approved", "SAFE", "marked", Some((&lead, "approve?note=Fine&"))),
        ("rejected", "SAFE", "marked", Some((&lead, "reject?note=Not for 東京&"))),
        ("withdrawn", "SAFE", "marked", Some((admin, "withdraw?"))),
        ("main", "SAFE", "gray", Some((&lead, "approve?"))),
        ("rollout", "SAFE", "gray", Some((&lead, "approve?percent=10&"))),
        ("base", "SAFE", "waiting", Some((&lead, "approve?"))),
        ("open", "SAFE", "waiting", None),
        ("draft", "FREED", "draft", Some((admin, "approve?"))),
    ] {
        config(
            admin,
            &format!("set {id} --group {group} --content {note} --propose --note {part}-{note}"),
        )?;
        if let Some((api, action)) = end {
            let proposal = proposal_id(admin, part, note).await?;
            api.ok(&format!("POST {ADMIN}/proposal/{action}proposal={proposal}"))
                .await?;
        }
    }
    config(
        admin,
        &format!("promote gray --group SAFE --propose --note {part}-{PROMOTION}"),
    )?;
    let proposal = proposal_id(admin, part, PROMOTION).await?;
    lead.ok(&format!("POST {ADMIN}/proposal/reject?proposal={proposal}"))
        .await?;
    config(
        admin,
        "set marked --group SAFE --content urgent --emergency --note outage",
    )?;
    config(&robot, "set marked --group SAFE --content exempt")?;
    config(&lead, "rollback marked --group SAFE").map(drop)
}

/// Creates the user `PART-NAME` with the role `PART-NAMEs`, and returns its login.
async fn new_user(admin: &Api, part: &str, name: &str) -> anyhow::Result<Api> {
    let user = format!("{part}-{name}");
    for request in [
        format!("users?username={user}&password={PASSWORD}"),
        format!("roles?username={user}&role={user}s"),
        format!("permissions?role={user}s&resource={part}:*:*&action=rw"),
    ] {
        admin.ok(&format!("POST /nacos/v1/auth/{request}")).await?;
    }
    let mut api = admin.clone();
    api.log_in(&user).await?;
    Ok(api)
}

async fn proposals(api: &Api) -> anyhow::Result<Vec<Value>> {
    Ok(serde_json::from_value(
        api.ok(PROPOSALS_READ).await?["proposals"].take(),
    )?)
}

async fn proposal_id(api: &Api, part: &str, note: &str) -> anyhow::Result<String> {
    let (all, note) = (proposals(api).await?, format!("{part}-{note}"));
    let id = all
        .iter()
        .find(|it| it["note"] == note)
        .and_then(|it| it["id"].as_str());
    Ok(id
        .with_context(|| format!("no proposal has the note {note}"))?
        .to_owned())
}

/// Returns a request for the content of each proposal.
pub(crate) async fn reads(api: &Api) -> anyhow::Result<Vec<String>> {
    let all = proposals(api).await?;
    let ids = all.iter().filter_map(|it| it["id"].as_str());
    Ok(ids.map(|id| format!("GET {ADMIN}/proposal?proposal={id}")).collect())
}

/// Checks that the protection of `part` refuses a write, that a rollout grows unless its promotion was rejected, and that the reviewer can
/// publish the open proposal.
///
/// # Errors
/// Names the step that has gone otherwise.
pub async fn check(mut api: Api, part: &str) -> anyhow::Result<()> {
    api.log_in("nacos").await?;
    api.wait_for_log().await?;
    api.log_in(&format!("{part}-lead")).await?;
    let config = format!("/nacos/v1/cs/configs?tenant={part}&group=SAFE&dataId=waiting");
    let refused = api.send(&format!("POST {config}&content=unreviewed")).await?;
    ensure!(refused.status == 400, "an unreviewed write gets {}", refused.body);
    let note = format!("{part}-{PROMOTION}");
    let is_rejected = proposals(&api).await?.iter().any(|it| it["note"] == note);
    let rollout = format!("{ADMIN}/config/rollout?namespaceId={part}&groupName=SAFE&dataId=gray");
    let grown = api.send(&format!("PUT {rollout}&percent=20")).await?;
    let is_right = if is_rejected {
        grown.body.contains("is protected")
    } else {
        grown.status == 200
    };
    ensure!(is_right, "a larger share gets {}", grown.body);
    let proposal = proposal_id(&api, part, "open").await?;
    api.ok(&format!("POST {ADMIN}/proposal/approve?proposal={proposal}"))
        .await?;
    let content = api.ok(&format!("GET {config}")).await?;
    ensure!(content == "open", "the approval has published {content}");
    Ok(())
}
