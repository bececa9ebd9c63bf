//! The commands that change one configuration.

use super::checkout::import_mark::ImportMark;
use super::command::{NoteArgs, PublishArgs};
use super::delivery::{Outcome, finish, note_grays};
use super::target::{Target, content_of, described, name_of, read_content, show_diff};
use crate::output::{Output, agrees, note};
use anyhow::{Context, bail, ensure};
use muster_config_files::{check_masks, check_syntax, format_of};
use muster_runtime::system;
use muster_sdk::configs::{ConfigItem, ConfigValue, ConfigVersion, GrayRelease, ImportPolicy};
use std::collections::BTreeMap;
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
    format: String,
    /// The gray versions whose clients do not get a new main content.
    overriding: Vec<GrayRelease>,
    /// That of the exported folder which the content is from.
    mark: Option<ImportMark>,
}

impl<'a> Change<'a> {
    async fn begin(target: &'a Target<'a>, options: &'a PublishArgs) -> anyhow::Result<Self> {
        let served = target.client.config(&target.key, true).await?;
        let gray = gray_of(options);
        let replaced = match &gray {
            Some(gray) => served.grays.iter().find(|it| name_of(it) == gray.name),
            None => served.main.as_ref(),
        };
        check_version(target, replaced, options.if_version)?;
        let revision = replaced.map_or(0, |it| it.revision);
        let base = replaced.or(served.main.as_ref()).cloned();

        let overriding = if gray.is_none() && !options.writing.end_gray {
            served.grays.iter().filter_map(|it| it.gray.clone()).collect()
        } else {
            Vec::new()
        };
        Ok(Self {
            format: format_for(target, options, base.as_ref()),
            target,
            options,
            gray,
            base,
            revision,
            overriding,
            mark: None,
        })
    }

    fn check(&self, content: &str) -> anyhow::Result<()> {
        // Before the syntax: stars are no valid YAML, and that error would advise --no-check.
        match check_masks(content_of(self.base.as_ref()), content) {
            Err(mask) if !self.options.allow_mask && mask.replaces_secret => {
                bail!("{mask}; `muster config get` prints the real content (--allow-mask publishes the stars)");
            }
            Err(mask) if !self.options.allow_mask => note(mask),
            _ => {}
        }
        // Clients that publish without a type get `text`, and applications go by the extension.
        let format = match (&*self.format, &self.options.format) {
            ("text", None) => format_of(self.target.key.id.as_str()),
            (format, _) => format,
        };
        let checked =
            check_syntax(format, content).or_else(|error| if self.options.no_check { Ok(()) } else { Err(error) });
        checked.with_context(|| format!("the content is not valid {format} (--no-check publishes it anyway)"))
    }

    /// A promotion takes the main content at the start of a gray version as its base. So that must be the one that was edited.
    async fn check_base(&self) -> anyhow::Result<()> {
        if self.gray.is_some() && self.revision == 0 {
            let main = self.target.client.config(&self.target.key, true).await?.main;
            let [now, begun] = [&main, &self.base].map(|it| it.as_ref().map(|it| it.revision));
            ensure!(
                now == begun,
                "nothing is published; somebody else has changed {}",
                self.target.key
            );
        }
        Ok(())
    }

    /// Asks the servers whether they would refuse this content, and why.
    async fn refusal(&self, content: String) -> Option<String> {
        let Target { client, key, .. } = self.target;
        let items = [ConfigItem {
            namespace: key.namespace.to_string(),
            group: key.group.to_string(),
            id: key.id.to_string(),
            value: ConfigValue {
                content,
                ..ConfigValue::default()
            },
        }];
        let writing = self.options.writing.options();
        // A gray version does not replace the main content.
        let policy = if self.gray.is_some() {
            ImportPolicy::Skip
        } else {
            ImportPolicy::Overwrite
        };
        match client
            .config_writer(&writing)
            .import(&items, policy, true, &BTreeMap::new())
            .await
        {
            Ok(mut plan) => plan.steps.pop()?.reason,
            Err(error) => Some(error.to_string()),
        }
    }

    /// Shows the difference, and publishes. If it `asks`, the user must agree first.
    async fn publish(&self, content: String, asks: bool, output: &mut Output) -> anyhow::Result<Outcome> {
        let Self { target, options, .. } = self;
        self.check(&content)?;
        let diff = show_diff(content_of(self.base.as_ref()), &content, options.masking, output)?;
        if options.dry_run {
            note_grays(&target.key, &self.overriding);
            let data_key = self.base.as_ref().and_then(|base| base.value.data_key.as_ref());
            if data_key.is_some_and(|key| !key.is_empty()) && !diff.is_empty() && !options.writing.plain_text {
                note(format!("{} is encrypted, so plain text needs --plain-text", target.key));
            } else if let Some(reason) = self.refusal(content).await {
                note(format!("publishing would fail: {reason}"));
            }
            return Ok(Outcome::new(false, "dry run: nothing is published".to_owned(), diff));
        }
        let mut writing = options.writing.options();
        let question = if writing.propose { "Propose?" } else { "Publish?" };
        ensure!(diff.is_empty() || !asks || agrees(question), "nothing is published");
        if asks && !diff.is_empty() && !self.overriding.is_empty() {
            let names = self.overriding.iter().map(described).collect::<Vec<_>>().join(", ");
            writing.end_gray = agrees(&format!(
                "The clients of these gray versions do not get it: {names}. End them?"
            ));
        }
        self.check_base().await?;
        let value = ConfigValue {
            content,
            format: Some(self.format.clone()),
            app: options.app.clone(),
            description: options.description.clone(),
            tags: options.tags.clone(),
            ..ConfigValue::default()
        };
        let has_typed_note = !writing.note.is_empty();
        if let Some(mark) = self.mark.as_ref().filter(|_| self.gray.is_none()) {
            // No release has shortened the note of `config set`.
            let marked = mark.added_to(&writing.note);
            if marked.starts_with(writing.note.trim()) {
                writing.note = marked;
            }
        }
        let writer = target.client.config_writer(&writing);
        let published = writer.publish(&target.key, &value, self.gray.as_ref(), self.revision);
        let published = published.await.map_err(|error| target.refused(error))?;
        if writing.propose {
            if !writing.end_gray {
                note_grays(&target.key, &self.overriding);
            }
            return Ok(Outcome::proposed(target, published.proposal, diff).await);
        }
        let sentence = match (published.changed, &self.gray) {
            (false, _) if !has_typed_note => format!("{} is unchanged", target.key),
            (false, _) => format!("{} is unchanged, so the note is not kept", target.key),
            (true, None) => format!("published {}", target.key),
            (true, Some(gray)) => format!("published the gray version {} of {}", gray.name, target.key),
        };
        let gray = self.gray.as_ref().map(|gray| &*gray.name);
        Ok(Outcome::of(published, gray, sentence, diff))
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
    mark: Option<ImportMark>,
    options: &PublishArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    let mut change = Change::begin(target, options).await?;
    change.mark = mark;
    let outcome = change.publish(content, false, output).await?;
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
    let change = Change::begin(target, options).await?;
    // Editors choose the highlighting by the extension. Only the owner can read the file.
    let suffix = format!(".{}", change.format);
    let mut file = tempfile::Builder::new().prefix("muster-").suffix(&suffix).tempfile()?;
    let before = content_of(change.base.as_ref());
    file.write_all(before.as_bytes())?;
    let asks = !yes && io::stdin().is_terminal();
    let content = loop {
        run_editor(&editor, file.path())?;
        let content = read_content(file.path())?;
        match change.check(&content) {
            Err(error) if asks && agrees(&format!("{error:#}. Edit again?")) => {}
            _ => break content,
        }
    };
    let is_edited = content != before;
    match change.publish(content, asks, output).await {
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

pub(super) async fn delete(target: &Target<'_>, note: &NoteArgs, output: &mut Output) -> anyhow::Result<()> {
    let served = target.client.config(&target.key, true).await?;
    ensure!(served.main.is_some() || !served.grays.is_empty(), target.missing());
    let removed = target.client.config_writer(&note.options()).remove(&target.key).await?;
    if note.options().propose {
        return Outcome::proposed(target, removed.proposal, String::new())
            .await
            .show(output);
    }
    output.done(&format!("deleted {}", target.key))
}
