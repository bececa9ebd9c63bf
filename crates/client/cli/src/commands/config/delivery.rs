//! Which clients have their version of a configuration.

use super::command::WaitArgs;
use super::proposal::proposed_sentence;
use super::target::{Target, described, end_command};
use crate::Format;
use crate::output::{Output, Table, note, or_dash, yes_or_no};
use anyhow::{bail, ensure};
use muster_model::ConfigKey;
use muster_sdk::configs::{BATCH_MAX, GrayRelease, VersionDelivery};
use serde::Serialize;
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const ASK_EVERY: Duration = Duration::from_millis(100);
/// The most outdated clients that are named after a wait.
const NAMED_MAX: usize = 20;

/// The result of a write.
#[derive(Serialize)]
pub(super) struct Outcome {
    changed: bool,
    #[serde(skip)]
    sentence: String,
    diff: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    proposal: Option<String>,
    /// Who gets what after a rollback.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    plan: Vec<String>,
    /// The number for `--if-version`, after the dry run of a promotion.
    #[serde(skip_serializing_if = "Option::is_none")]
    gray_version: Option<u64>,
    /// The gray versions whose clients do not get it.
    overridden_by: Vec<GrayRelease>,
    /// Only after a wait.
    delivery: Option<VersionDelivery>,
    /// The version that clients are to get. `None` if the write has published none.
    #[serde(skip)]
    version: Option<PublishedVersion>,
}

struct PublishedVersion {
    gray: Option<String>,
    /// Empty if the write has published no content.
    md5: String,
}

impl Outcome {
    pub(super) fn new(changed: bool, sentence: String, diff: String) -> Self {
        Self {
            changed,
            sentence,
            diff,
            proposal: None,
            plan: Vec::new(),
            gray_version: None,
            overridden_by: Vec::new(),
            delivery: None,
            version: None,
        }
    }

    /// The outcome of `--propose`.
    pub(super) async fn proposed(target: &Target<'_>, proposal: Option<String>, diff: String) -> Self {
        let sentence = proposed_sentence(target.client, proposal.as_deref(), "").await;
        let outcome = Self::new(false, sentence, diff);
        Self { proposal, ..outcome }
    }

    /// Reports an outcome that no client gets.
    pub(super) fn show(&self, output: &mut Output) -> anyhow::Result<()> {
        output.show(self, |_, output| Ok(output.line(&self.sentence)?))
    }

    /// Names the gray versions whose clients do not get the write.
    pub(super) fn overridden_by(mut self, grays: Vec<GrayRelease>) -> Self {
        self.overridden_by = grays;
        self
    }

    pub(super) fn with_plan(self, plan: Vec<String>) -> Self {
        Self { plan, ..self }
    }

    pub(super) fn with_gray_version(mut self, number: u64) -> Self {
        self.gray_version = Some(number);
        self
    }

    pub(super) fn about(mut self, gray: Option<&str>, md5: String) -> Self {
        let gray = gray.map(str::to_owned);
        self.version = Some(PublishedVersion { gray, md5 });
        self
    }
}

/// Reports a write, and waits for the clients if the user has asked for that.
pub(super) async fn finish(
    target: &Target<'_>,
    mut outcome: Outcome,
    waiting: WaitArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    if output.format == Format::Table {
        output.line(&outcome.sentence)?;
    }
    let (key, version) = (&target.key, outcome.version.take());
    let gray = version.as_ref().and_then(|version| version.gray.as_deref());
    if !waiting.wait {
        note_overrides(target, gray, &outcome.overridden_by).await;
        return output.show(&outcome, |_, _| Ok(()));
    }
    let mut found = wait(target, gray, waiting).await?;
    if version.is_none() {
        found.overrides.clear();
    }
    outcome.delivery = Some(found.clone());
    let kept: u64 = found.overrides.iter().map(|it| it.total).sum();
    let published = version.as_ref().map(|it| &it.md5).filter(|md5| !md5.is_empty());
    let is_replaced = published.is_some_and(|own| *own != found.md5);
    let sentence = match gray {
        _ if is_replaced => "somebody else has changed it meanwhile".to_owned(),
        _ if kept > 0 => format!("{} of {} clients have it", found.having, found.total),
        Some(name) if found.total > 0 => format!("{}, {} the content of {name}", summary(&found), found.having),
        _ => summary(&found),
    };
    output.show(&outcome, |_, output| Ok(output.line(&sentence)?))?;
    note_kept(key, gray, &found);
    note_linked_nacos(&found);
    for site in &found.sites {
        note(format!(
            "the clients of the site {site} are not counted; if it follows {key}, check `muster config get` and `status` there"
        ));
    }
    for client in found.clients.iter().filter(|it| !it.is_current) {
        note(format!(
            "outdated: {} {} ({}) on member {}",
            client.address, client.app, client.agent, client.member
        ));
    }
    note_unreachable(&found);
    ensure!(
        !is_replaced,
        "it is written, but replaced before all clients have confirmed it"
    );
    ensure!(
        is_complete(&found),
        "it is written, but not confirmed by all clients after {} s",
        waiting.timeout
    );
    ensure!(
        kept == 0 || waiting.keep_gray,
        "it is written, but {kept} of {} clients keep a gray version (--end-gray ends it, --keep-gray accepts that)",
        found.total
    );
    Ok(())
}

/// Returns when all clients have the version that the rules give them, or when the time is over.
async fn wait(target: &Target<'_>, gray: Option<&str>, waiting: WaitArgs) -> anyhow::Result<VersionDelivery> {
    let give_up = Instant::now() + Duration::from_secs(waiting.timeout.into());
    loop {
        let is_last = Instant::now() >= give_up;
        match target.client.config_delivery(&target.key, gray, NAMED_MAX).await {
            Ok(found) if is_last || is_complete(&found) => return Ok(found),
            Err(error) if is_last || error.is_denied() => bail!("it is written, but its clients are unknown: {error}"),
            _ => sleep(ASK_EVERY).await,
        }
    }
}

/// Says which clients do not get a publication because of `grays`.
async fn note_overrides(target: &Target<'_>, gray: Option<&str>, grays: &[GrayRelease]) {
    if grays.is_empty() {
        return;
    }
    match target.client.config_delivery(&target.key, gray, 0).await {
        Ok(found) => note_kept(&target.key, gray, &found),
        Err(_) => note_grays(&target.key, grays),
    }
}

fn note_kept(key: &ConfigKey, gray: Option<&str>, found: &VersionDelivery) {
    // Gray versions for different clients are no obstacle to each other.
    for it in found.overrides.iter().filter(|it| it.total > 0 || gray.is_none()) {
        let more = if it.total > it.clients.len() as u64 {
            ", ..."
        } else {
            ""
        };
        let clients = match it.total {
            0 => "no client listens to it now".to_owned(),
            total => format!("{total} of {}: {}{more}", found.total, it.clients.join(", ")),
        };
        note(format!(
            "the clients of the gray version {} do not get it ({clients}); `{}` ends it",
            described(&it.gray),
            end_command(key, &it.gray)
        ));
    }
}

/// As [`note_kept`], without asking for the clients.
pub(super) fn note_grays(key: &ConfigKey, grays: &[GrayRelease]) {
    for gray in grays {
        note(format!(
            "the clients of the gray version {} do not get {key}; --end-gray or `{}` ends it",
            described(gray),
            end_command(key, gray)
        ));
    }
}

fn is_complete(delivery: &VersionDelivery) -> bool {
    delivery.current == delivery.total && delivery.unreachable.is_empty()
}

fn summary(delivery: &VersionDelivery) -> String {
    match delivery.total {
        0 => "no client listens to it".to_owned(),
        total => format!("{} of {total} clients have their version", delivery.current),
    }
}

fn note_linked_nacos(found: &VersionDelivery) {
    if found.has_linked_nacos {
        note(
            "the clients at the linked Nacos are not counted; they get the main content, and no gray version of muster",
        );
    }
}

fn note_unreachable(delivery: &VersionDelivery) {
    for (member, reason) in &delivery.unreachable {
        note(format!("the clients of member {member} are unknown: {reason}"));
    }
}

pub(super) async fn status(target: &Target<'_>, output: &mut Output) -> anyhow::Result<()> {
    let served = target.client.config(&target.key).await?;
    let delivery = target.client.config_delivery(&target.key, None, BATCH_MAX).await?;
    note_linked_nacos(&delivery);
    let mut versions: Vec<_> = served.grays.into_iter().chain(served.main).collect();
    ensure!(!versions.is_empty() || delivery.total > 0, target.missing());
    versions.iter_mut().for_each(|version| version.value.content.clear());
    if output.format == Format::Json {
        return output.json(&json!({ "versions": versions, "delivery": delivery }));
    }
    let mut table = Table::new(&["VERSION", "NAME", "FOR"]);
    for version in versions {
        let (name, audience) = match version.gray {
            Some(gray) if gray.rule == "share" => (gray.name, format!("{} %", gray.expression)),
            Some(gray) => (gray.name, gray.expression),
            None => ("main".to_owned(), "all other clients".to_owned()),
        };
        table.row(vec![version.version.to_string(), name, audience]);
    }
    output.table(&table)?;
    output.line("")?;
    output.line(&summary(&delivery))?;
    note_unreachable(&delivery);
    if delivery.total == 0 {
        return Ok(());
    }
    let mut table = Table::new(&["ADDRESS", "APP", "AGENT", "MEMBER", "GRAY", "HAS IT"]);
    for it in delivery.clients {
        let (member, has_it) = (it.member.to_string(), yes_or_no(it.is_current));
        table.row(vec![it.address, it.app, it.agent, member, or_dash(it.gray), has_it]);
    }
    output.table(&table)
}
