//! `muster config proposal`, and the report of `--propose`.

use super::command::{DecisionArgs, MaskArgs, ProposalCommand};
use super::target::{described, key_format, show_diff};
use crate::Format;
use crate::clock_face::past_time;
use crate::output::{Output, Table, agrees, counted};
use anyhow::{bail, ensure};
use muster_runtime::Clock;
use muster_sdk::Client;
use muster_sdk::approval::{Proposal, ProposalDetail, ProposedChange};
use muster_sdk::configs::ConfigValue;
use serde_json::{Value, json};
use std::io::{self, IsTerminal};

/// Says what has become of a write with `--propose`. `context_option` leads the author to the cluster of `client`.
pub(super) async fn proposed_sentence(client: &Client, id: Option<&str>, context_option: &str) -> String {
    let Some(id) = id else {
        return "nothing is proposed, because nothing would change".to_owned();
    };
    let command = format!("muster config proposal approve {id}");
    let next_step = match client.proposal(id).await.map(|detail| detail.proposal.reviewers) {
        Ok(roles) if roles.is_empty() => format!("to publish it: {command}{context_option}"),
        // The author's context has the author's login, which cannot approve.
        Ok(roles) => format!(
            "another person with the role {} approves it in the console, or with their own login at that cluster: {command}",
            roles.join(" and ")
        ),
        // The proposal is stored, so the command has succeeded.
        Err(_) => format!("a reviewer publishes it: {command}"),
    };
    format!("proposed, and not published yet; {next_step}")
}

pub(super) async fn run(command: ProposalCommand, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    match command {
        ProposalCommand::List { all } => list(all, client, output).await,
        ProposalCommand::Show { id, content, masking } => {
            let detail = client.proposal(&id).await?;
            if let Some(name) = content {
                return print_content(&detail, &name, output);
            }
            let document = show(&detail, masking, output)?;
            output.show(&document, |_, _| Ok(()))
        }
        ProposalCommand::Approve {
            decision,
            percent,
            yes,
            masking,
        } => {
            let detail = client.proposal(&decision.id).await?;
            show(&detail, masking, output)?;
            let asks = !yes && io::stdin().is_terminal() && detail.proposal.state == "open";
            ensure!(!asks || agrees("Approve and publish?"), "nothing is published");
            approve(&decision, &detail.changes, percent, client, output).await
        }
        ProposalCommand::Reject { decision } => {
            let ended = client.reject_proposal(&decision.id, &decision.note).await?;
            report_end(&ended, &format!("rejected proposal {}", ended.id), output)
        }
        ProposalCommand::Withdraw { decision } => {
            let ended = client.withdraw_proposal(&decision.id, &decision.note).await?;
            report_end(&ended, &format!("withdrew proposal {}", ended.id), output)
        }
    }
}

async fn approve(
    decision: &DecisionArgs,
    changes: &[ProposedChange],
    percent: Option<u8>,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let ended = client.approve_proposal(&decision.id, &decision.note, percent).await?;
    let only_deletes = changes.iter().all(|it| it.gray.is_none() && it.after.is_none());
    let verb = if only_deletes { "deleted" } else { "changed" };
    let done = format!("approved proposal {}, and {verb} {}", ended.id, keys_of(&ended));
    let sentence = match percent {
        Some(percent) => {
            format!("{done} for {percent} % of the clients; go on with `muster config rollout` or `promote`")
        }
        None => done,
    };
    report_end(&ended, &sentence, output)
}

fn report_end(proposal: &Proposal, sentence: &str, output: &mut Output) -> anyhow::Result<()> {
    output.show(proposal, |_, output| Ok(output.line(sentence)?))
}

fn keys_of(proposal: &Proposal) -> String {
    match &proposal.keys[..] {
        [only] => only.clone(),
        several => counted(several.len(), "configuration"),
    }
}

fn time_of(wall_ms: u64) -> String {
    past_time(wall_ms, Clock::system().wall_ms())
}

async fn list(with_ended: bool, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    output.show(&client.proposals(with_ended).await?, |list, output| {
        let mut table = Table::new(&["ID", "STATE", "TIME", "AUTHOR", "CHANGES", "NOTE"]);
        for it in &list.proposals {
            table.row(vec![
                it.id.clone(),
                it.state.clone(),
                time_of(it.created_ms),
                it.author.clone(),
                keys_of(it),
                it.note.clone(),
            ]);
        }
        output.table(&table)
    })
}

/// Lets an author get the text of an outdated or rejected proposal back.
fn print_content(detail: &ProposalDetail, name: &str, output: &mut Output) -> anyhow::Result<()> {
    let suffix = format!("/{name}");
    let named = detail
        .changes
        .iter()
        .filter(|it| it.key == name || it.key.ends_with(&suffix));
    let contents: Vec<_> = named.filter_map(|it| it.after.as_ref()).collect();
    let [value] = contents[..] else {
        bail!("the proposal has {} for {name}", counted(contents.len(), "content"));
    };
    output.show(value, |value, output| Ok(output.text(&value.content)?))
}

/// Prints a proposal, unless the output is JSON. Returns the document for that case, which is masked in the same way.
fn show(detail: &ProposalDetail, masking: MaskArgs, output: &mut Output) -> anyhow::Result<Value> {
    // Behind `tee` or a pager, the author's control characters could erase a line of the difference.
    output.always_escapes = true;
    let say = |lines: &[String], output: &mut Output| match output.format {
        Format::Table => lines.iter().try_for_each(|line| output.line(line)),
        Format::Json => Ok(()),
    };
    say(&head_of(&detail.proposal), output)?;
    let mut changes = Vec::new();
    for change in &detail.changes {
        let effect = effect_of(change);
        say(&[String::new(), format!("{}: {effect}", change.key)], output)?;
        let details = changed_details(change);
        say(&details, output)?;
        let before = change.before.as_ref().map_or("", |it| &it.content);
        let declared = change.after.as_ref().and_then(|it| it.format.as_deref());
        let format = key_format(&change.key, declared);
        let diff = match (&change.after, &change.gray) {
            (Some(after), _) => show_diff(format, before, &after.content, masking, output)?,
            (None, None) => show_diff(format, before, "", masking, output)?,
            // Its clients get the main content, and not an empty one.
            (None, Some(_)) => String::new(),
        };
        let cautions: Vec<_> = change.cautions.iter().map(|it| format!("caution: {it}")).collect();
        say(&cautions, output)?;
        changes.push(json!({ "key": change.key, "effect": effect, "details": details, "diff": diff, "cautions": change.cautions }));
    }
    Ok(json!({ "proposal": detail.proposal, "changes": changes }))
}

fn head_of(proposal: &Proposal) -> Vec<String> {
    let Proposal { id, author, state, .. } = proposal;
    let author = if author.is_empty() {
        "somebody without a login"
    } else {
        author
    };
    let with_note = |line: String, note: &str| {
        if note.is_empty() {
            line
        } else {
            format!("{line}: {note}")
        }
    };
    let standing = match (&proposal.end, &proposal.outdated_by) {
        (Some(end), _) => with_note(format!("{state} by {}, {}", end.by, time_of(end.at_ms)), &end.note),
        (None, Some(key)) => format!("outdated, because {key} was changed after it"),
        (None, None) if proposal.reviewers.is_empty() => "open, as a draft that each writer may publish".to_owned(),
        (None, None) => format!(
            "open, for a reviewer with the role {}",
            proposal.reviewers.join(" and ")
        ),
    };
    let origin = format!(
        "proposal {id} by {author} from {}, {}",
        proposal.source,
        time_of(proposal.created_ms)
    );
    vec![with_note(origin, &proposal.note), standing]
}

fn effect_of(change: &ProposedChange) -> String {
    match (&change.gray, &change.after) {
        (None, None) => "deletes it, with its gray versions".to_owned(),
        (Some(gray), None) => format!("ends the gray version {}", gray.name),
        (_, Some(_)) if change.is_before_lost => "replaces a version that the history has dropped".to_owned(),
        (None, Some(_)) if change.before.is_none() => "creates it".to_owned(),
        (None, Some(_)) => "changes the main content".to_owned(),
        (Some(gray), Some(_)) => match &change.gray_before {
            None => format!("starts the gray version {}", described(gray)),
            Some(old) if old == gray => format!("changes the gray version {}", described(gray)),
            Some(old) => format!("changes the gray version {} to {}", described(old), described(gray)),
        },
    }
}

/// A reviewer approves the details too, and a difference of the contents does not show them.
fn changed_details(change: &ProposedChange) -> Vec<String> {
    let Some(after) = &change.after else {
        return Vec::new();
    };
    let nothing = ConfigValue::default();
    let before = change.before.as_ref().unwrap_or(&nothing);
    let text = |detail: &Option<String>| detail.clone().unwrap_or_default();
    let mut lines = Vec::new();
    for (name, old, new) in [
        ("type", &before.format, &after.format),
        ("application", &before.app, &after.app),
        ("description", &before.description, &after.description),
        ("tags", &before.tags, &after.tags),
        ("use", &before.usage, &after.usage),
        ("effect", &before.effect, &after.effect),
        ("schema", &before.schema, &after.schema),
    ] {
        if text(old) != text(new) {
            lines.push(format!("{name}: {:?} becomes {:?}", text(old), text(new)));
        }
    }
    if text(&before.data_key) != text(&after.data_key) {
        lines.push("the encrypted data key changes".to_owned());
    }
    lines
}
