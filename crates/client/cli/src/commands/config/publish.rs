//! The commands that change one configuration.

use super::command::{NoteArgs, PublishArgs};
use super::delivery::{Outcome, finish, note_grays};
use super::planner::{Planner, note_cautions};
use super::target::{Target, content_of, described, key_format, name_of, read_content, show_diff};
use crate::output::{Output, agrees, note};
use anyhow::ensure;
use muster_config_files::{format_of, md5_of};
use muster_model::Consent;
use muster_runtime::system;
use muster_sdk::configs::{ConfigValue, ConfigVersion, GrayRelease};
use muster_sdk::plans::{ChangePlan, Intent, PlanEffect};
use std::ffi::{OsStr, OsString};
use std::io::{self, IsTerminal, Write};
use std::path::Path;

const TERMINAL_EDITORS: [&str; 14] = [
    "vi",
    "vim",
    "nvim",
    "view",
    "nano",
    "pico",
    "micro",
    "hx",
    "kak",
    "joe",
    "mg",
    "mcedit",
    "editor",
    "sensible-editor",
];

/// A write that is being prepared. It fails if somebody else writes first.
struct Change<'a> {
    target: &'a Target<'a>,
    options: &'a PublishArgs,
    gray: Option<GrayRelease>,
    /// What the clients get now. A new gray version starts from the main content.
    base: Option<ConfigVersion>,
    /// That of the version that is replaced, or 0.
    revision: u64,
    /// Whether the user has started from that version, and so knows the changes of others.
    is_informed: bool,
    format: String,
}

impl<'a> Change<'a> {
    async fn begin(target: &'a Target<'a>, options: &'a PublishArgs) -> anyhow::Result<Self> {
        let served = target.client.config(&target.key).await?;
        let gray = gray_of(options);
        let replaced = match &gray {
            Some(gray) => served.grays.iter().find(|it| name_of(it) == gray.name),
            None => served.main.as_ref(),
        };
        check_version(target, replaced, options.if_version)?;
        let revision = replaced.map_or(0, |it| it.revision);
        let base = replaced.or(served.main.as_ref()).cloned();

        Ok(Self {
            format: format_for(target, options, base.as_ref()),
            target,
            options,
            gray,
            base,
            revision,
            is_informed: options.if_version.is_some(),
        })
    }

    fn planner(&self) -> Planner<'a> {
        let mut options = self.options.checks.added_to(self.options.writing.options());
        options
            .consents
            .extend(self.options.waiting.keep_gray.then_some(Consent::KeepGray));
        Planner {
            client: self.target.client,
            options,
            is_dry_run: self.options.dry_run,
        }
    }

    fn intent(&self, content: &str) -> Intent {
        let value = ConfigValue {
            content: content.to_owned(),
            format: Some(self.format.clone()),
            app: self.options.app.clone(),
            description: self.options.description.clone(),
            tags: self.options.tags.clone(),
            ..ConfigValue::default()
        };
        Intent::Publish {
            key: self.target.key.to_string(),
            value: Box::new(value),
            gray: self.gray.clone(),
            revision: (self.is_informed || self.gray.is_some()).then_some(self.revision),
        }
    }

    /// The difference is shown against the main content, and a promotion takes it as the base of a new gray version. So the plan must have it too.
    fn check_base(&self, plan: &ChangePlan) -> anyhow::Result<()> {
        let begun = self.base.as_ref().map_or(0, |it| it.revision);
        let replaces_gray = self.gray.is_some() && self.revision != 0;
        ensure!(
            replaces_gray || plan.steps.iter().all(|step| step.revision == begun),
            "nothing is published; somebody else has changed {}",
            self.target.key
        );
        Ok(())
    }

    /// Shows the difference, and publishes. If it `asks`, the user must agree first.
    async fn publish(&self, content: &str, asks: bool, output: &mut Output) -> anyhow::Result<Outcome> {
        let (key, mut planner, intent) = (&self.target.key, self.planner(), self.intent(content));
        let mut plan = planner.plan(&intent).await?;
        self.check_base(&plan)?;
        let format = key_format(key.id.as_str(), Some(&self.format));
        let diff = show_diff(
            format,
            content_of(self.base.as_ref()),
            content,
            self.options.masking,
            output,
        )?;
        let mut overriding: Vec<_> = plan.steps.iter().flat_map(|step| step.overridden_by.clone()).collect();
        if asks && !diff.is_empty() && !planner.is_dry_run {
            let question = if planner.options.propose {
                "Propose?"
            } else {
                "Publish?"
            };
            ensure!(agrees(question), "nothing is published");
            let names = overriding.iter().map(described).collect::<Vec<_>>().join(", ");
            let question = format!("The clients of these gray versions do not get it: {names}. End them?");
            if !planner.options.end_gray && !overriding.is_empty() && agrees(&question) {
                planner.options.end_gray = true;
                plan.cautions.retain(|it| it.parameter != Consent::KeepGray.parameter());
            }
        }
        overriding.retain(|_| !planner.options.end_gray);
        let Some(done) = planner.carry_out(&intent, &plan).await? else {
            note_grays(key, &overriding);
            return Ok(Outcome::new(false, "dry run: nothing is published".to_owned(), diff));
        };
        if planner.options.propose {
            note_grays(key, &overriding);
            return Ok(Outcome::proposed(self.target, done.proposal, diff).await);
        }
        let sentence = match (done.written, &self.gray) {
            (false, _) if planner.options.note.is_empty() => format!("{key} is unchanged"),
            (false, _) => format!("{key} is unchanged, so the note is not kept"),
            (true, None) => format!("published {key}"),
            (true, Some(gray)) => format!("published the gray version {} of {key}", gray.name),
        };
        let gray = self.gray.as_ref().map(|gray| &*gray.name);
        let outcome = Outcome::new(done.written, sentence, diff).about(gray, md5_of(content));
        Ok(outcome.overridden_by(overriding))
    }

    async fn finish(&self, outcome: Outcome, output: &mut Output) -> anyhow::Result<()> {
        let mut waiting = self.options.waiting;
        waiting.wait &= !self.options.dry_run;
        finish(self.target, outcome, waiting, output).await
    }
}

/// Checks `--if-version`, where 0 stands for a version that does not exist.
fn check_version(target: &Target<'_>, replaced: Option<&ConfigVersion>, expected: Option<u64>) -> anyhow::Result<()> {
    let version = replaced.map_or(0, |it| it.version);
    if let Some(expected) = expected {
        ensure!(
            version == expected,
            "{} has version {version}, not {expected}",
            target.key
        );
    }
    Ok(())
}

/// The format that the user names, or else the stored one, or else that of the extension.
fn format_for(target: &Target<'_>, options: &PublishArgs, base: Option<&ConfigVersion>) -> String {
    let stored = base.and_then(|base| base.value.format.as_ref());
    match options.format.as_ref().or(stored) {
        Some(format) => format.clone(),
        None => format_of(target.key.id.as_str()).to_owned(),
    }
}

/// Returns the gray version that the options ask for, with the name that the servers give it.
fn gray_of(options: &PublishArgs) -> Option<GrayRelease> {
    let release = |name: &str, rule: &str, expression: &str| GrayRelease {
        name: name.to_owned(),
        rule: rule.to_owned(),
        expression: expression.to_owned(),
    };
    let (audience, name) = (&options.audience, options.gray_name.as_deref());
    let releases = [
        audience.percent.map(|it| release("rollout", "share", &it.to_string())),
        audience.beta.as_ref().map(|it| release("beta", "beta", it)),
        audience
            .client_tag
            .as_ref()
            .map(|it| release(&format!("tag_{}", it.trim()), "tag", it)),
        audience
            .labels
            .as_ref()
            .map(|it| release(name.unwrap_or("labels"), "labels", it)),
    ];
    releases.into_iter().flatten().next()
}

pub(super) async fn set(
    target: &Target<'_>,
    content: String,
    options: &PublishArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    let change = Change::begin(target, options).await?;
    let outcome = change.publish(&content, false, output).await?;
    change.finish(outcome, output).await
}

pub(super) async fn edit(
    target: &Target<'_>,
    yes: bool,
    options: &PublishArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    let editor = editor();
    ensure!(
        io::stdin().is_terminal() && io::stdout().is_terminal() || !needs_terminal(&editor),
        "the editor {} needs a terminal; in a script, use `muster config get` and `muster config set`",
        editor.display()
    );
    let mut change = Change::begin(target, options).await?;
    change.is_informed = true;
    // Editors choose the highlighting by the extension. Only the owner can read the file.
    let suffix = format!(".{}", change.format);
    let mut file = tempfile::Builder::new().prefix("muster-").suffix(&suffix).tempfile()?;
    let before = content_of(change.base.as_ref());
    file.write_all(before.as_bytes())?;
    let asks = !yes && io::stdin().is_terminal();
    let content = loop {
        run_editor(&editor, file.path())?;
        let content = read_content(file.path(), None)?;
        // The publication reports a failure of the plan, and keeps the text.
        let plan = change
            .planner()
            .plan(&change.intent(&content))
            .await
            .unwrap_or_default();
        if !asks || plan.cautions.is_empty() {
            break content;
        }
        note_cautions(&plan.cautions);
        if !agrees("Edit again?") {
            break content;
        }
    };
    let is_edited = content != before;
    match change.publish(&content, asks, output).await {
        Ok(outcome) => change.finish(outcome, output).await,
        Err(error) if is_edited => {
            note(format!("your text is in {}", file.keep()?.1.display()));
            Err(error)
        }
        Err(error) => Err(error),
    }
}

fn editor() -> OsString {
    let mut named = ["VISUAL", "EDITOR"].into_iter().filter_map(std::env::var_os);
    named
        .find(|it| !it.is_empty())
        .unwrap_or_else(|| system::DEFAULT_EDITOR.into())
}

/// Whether the editor would wait for keys. Editors with windows, scripts, and a `vim` that is given commands need no terminal.
fn needs_terminal(editor: &OsStr) -> bool {
    let editor = editor.to_string_lossy();
    let mut words = editor.split_whitespace();
    let program = Path::new(words.next().unwrap_or_default())
        .file_stem()
        .unwrap_or_default();
    let is_command = |word: &str| word.starts_with('+') || matches!(word, "-c" | "-s" | "-S" | "-es" | "-Es" | "-g");
    TERMINAL_EDITORS.iter().any(|known| program == *known) && !words.any(is_command)
}

fn run_editor(editor: &OsStr, file: &Path) -> anyhow::Result<()> {
    let status = system::editor_command(editor, file).status()?;
    ensure!(
        status.success(),
        "the editor {} has failed, so nothing is published",
        editor.display()
    );
    Ok(())
}

pub(super) async fn delete(
    target: &Target<'_>,
    note: &NoteArgs,
    exceed_history: bool,
    output: &mut Output,
) -> anyhow::Result<()> {
    let mut planner = Planner {
        client: target.client,
        options: note.options(),
        is_dry_run: false,
    };
    planner
        .options
        .consents
        .extend(exceed_history.then_some(Consent::ExceedHistory));
    let intent = Intent::Delete {
        keys: vec![target.key.to_string()],
    };
    let plan = planner.plan(&intent).await?;
    ensure!(
        plan.steps.iter().all(|step| step.effect != PlanEffect::Unchanged),
        target.missing()
    );
    let done = planner.carry_out(&intent, &plan).await?.unwrap_or_default();
    if planner.options.propose {
        return Outcome::proposed(target, done.proposal, String::new())
            .await
            .show(output);
    }
    output.done(&format!("deleted {}", target.key))
}
