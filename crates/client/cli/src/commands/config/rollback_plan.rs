//! The steps of a rollback: what each group of clients has, and what it gets.

use super::command::RollbackArgs;
use super::delivery::Remainder;
use super::rollback_goal::row_of;
use super::target::{Target, content_of, described, end_command, name_of, show_diff};
use crate::Format;
use crate::names::shell_word;
use crate::output::{Output, note};
use anyhow::anyhow;
use muster_config_files::{Retraction, RollbackStep, RollbackTarget, plan_rollback};
use muster_sdk::configs::{ConfigHistory, ConfigVersion, GrayRelease, ServedConfig};

/// A change of the main content or of one gray version.
pub(super) struct Step {
    pub(super) gray: Option<String>,
    from: Option<ConfigVersion>,
    pub(super) to: Option<ConfigVersion>,
}

impl Step {
    /// The gray version that this step starts again after its end.
    fn restarted_gray(&self) -> Option<&ConfigVersion> {
        match (&self.gray, &self.from) {
            (Some(_), None) => self.to.as_ref(),
            _ => None,
        }
    }

    fn keeps_its_version(&self) -> bool {
        matches!((&self.from, &self.to), (Some(from), Some(to)) if from.version == to.version)
    }

    /// Whether another rule can take clients from the gray version, and whether it can add some.
    fn moves_clients(&self) -> (bool, bool) {
        let [old, new] = [&self.from, &self.to].map(|side| side.as_ref().and_then(|it| it.gray.as_ref()));
        let Some((old, new)) = old.zip(new) else {
            return (false, false);
        };
        match share_of(old).zip(share_of(new)) {
            Some((old, new)) => (new < old, new > old),
            None => (old != new, old != new),
        }
    }
}

fn share_of(gray: &GrayRelease) -> Option<u8> {
    gray.expression.parse().ok().filter(|_| gray.rule == "share")
}

pub(super) struct Plan {
    pub(super) steps: Vec<Step>,
    pub(super) served: ServedConfig,
    pub(super) newest: u64,
    /// The gray versions whose clients keep what the rollback takes out of the main content.
    pub(super) kept_by: Vec<GrayRelease>,
}

impl Plan {
    pub(super) async fn new(
        target: &Target<'_>,
        served: ServedConfig,
        history: &ConfigHistory,
        goal: RollbackTarget,
        ends_grays: bool,
    ) -> anyhow::Result<Self> {
        let rows: Vec<_> = history.writes.iter().map(row_of).collect();
        let planned = plan_rollback(&rows, goal, ends_grays).map_err(|error| anyhow!("{} {error}", target.key))?;
        let version = async |number: Option<u64>| match number {
            Some(_) => target.version(number).await.map(Some),
            None => Ok(None),
        };
        let mut steps = Vec::new();
        for RollbackStep { gray, from, to } in planned {
            let (from, to) = (version(from).await?, version(to).await?);
            steps.push(Step { gray, from, to });
        }
        let newest = rows[0].number;
        let mut plan = Self {
            steps,
            served,
            newest,
            kept_by: Vec::new(),
        };
        let promoted = match plan.steps.iter().find_map(Step::restarted_gray) {
            Some(_) => promoted_gray(target).await?,
            None => None,
        };
        plan.kept_by = plan.grays_keeping_retracted(promoted.as_deref());
        Ok(plan)
    }

    fn grays_keeping_retracted(&self, promoted: Option<&str>) -> Vec<GrayRelease> {
        let Some(Step {
            from: Some(from), to, ..
        }) = self.main_step()
        else {
            return Vec::new();
        };
        let retraction = Retraction {
            md5: &from.md5,
            restored_md5: to.as_ref().map(|to| &*to.md5),
            promoted,
        };
        let keeping = |version: &ConfigVersion, starts_again: bool| {
            let gray = version.gray.clone()?;
            retraction
                .is_kept_by(&gray.name, &version.md5, starts_again)
                .then_some(gray)
        };
        let gray_steps = self.steps.iter().filter(|step| step.gray.is_some());
        let published = gray_steps.filter_map(|step| keeping(step.to.as_ref()?, step.from.is_none()));
        let staying = self.served.grays.iter().filter(|gray| !self.changes(gray));
        published
            .chain(staying.filter_map(|gray| keeping(gray, false)))
            .collect()
    }

    fn reaches_nobody(&self) -> bool {
        self.kept_by.iter().any(|gray| share_of(gray) == Some(100))
    }

    /// Says who keeps the retracted content after the write, and which one command takes it from them.
    pub(super) fn remainder(&self, target: &Target<'_>, cluster_option: &str, is_accepted: bool) -> Option<Remainder> {
        let restored = self.main_step()?.to.as_ref();
        let name = shell_word(&target.key);
        let command = match (&self.kept_by[..], restored) {
            ([], _) => return None,
            ([only], _) => end_command(&target.key, only),
            (_, Some(restored)) if restored.gray.is_none() => {
                format!("muster config rollback {name} {} --end-gray", restored.version)
            }
            (_, Some(restored)) => format!("muster config rollback {name} {} --to-all --end-gray", restored.version),
            (_, None) => format!("muster config delete {name}"),
        };
        Some(Remainder {
            grays: self.kept_by.clone(),
            reaches_nobody: self.reaches_nobody(),
            is_accepted,
            command: format!("{command}{cluster_option}"),
        })
    }

    /// The undo of a larger share leaves the content with the clients of the smaller one.
    pub(super) fn note_smaller_share(&self, target: &Target<'_>, cluster_option: &str) {
        for step in self.steps.iter().filter(|step| step.moves_clients().0) {
            if let (Some(from), Some(to)) = (&step.from, &step.to)
                && let Some(gray) = to.gray.as_ref().filter(|_| from.md5 == to.md5)
            {
                note(format!(
                    "the clients of {} keep their content; `{}{cluster_option}` gives them the main content",
                    described(gray),
                    end_command(&target.key, gray)
                ));
            }
        }
    }

    pub(super) fn changes_nothing(&self) -> bool {
        let is_same = |step: &Step| matches!((&step.from, &step.to), (Some(now), Some(then)) if now.value == then.value && now.gray == then.gray);
        self.steps.iter().all(is_same)
    }

    pub(super) fn main_step(&self) -> Option<&Step> {
        self.steps.iter().find(|step| step.gray.is_none())
    }

    /// The main content after the rollback.
    fn main(&self) -> Option<&ConfigVersion> {
        self.main_step()
            .map_or(self.served.main.as_ref(), |step| step.to.as_ref())
    }

    /// What the clients of a step have now, and what they get.
    fn sides<'p>(&'p self, step: &'p Step) -> [Option<&'p ConfigVersion>; 2] {
        [
            step.from.as_ref().or(self.served.main.as_ref()),
            step.to.as_ref().or(self.main()),
        ]
    }

    /// The contents before and after the change that this plan undoes.
    pub(super) fn undone_contents(&self) -> Option<(String, String)> {
        let step = self.main_step().or(self.steps.first())?;
        let [now, before] = self.sides(step).map(|side| content_of(side).to_owned());
        Some((before, now))
    }

    fn sentence(&self, step: &Step) -> String {
        let name =
            |side: Option<&ConfigVersion>| side.map_or("nothing".to_owned(), |it| format!("version {}", it.version));
        let [now, then] = self.sides(step).map(name);
        match &step.gray {
            Some(gray_name) => self.sentence_about_gray(step, gray_name, &now, &then),
            None if step.keeps_its_version() => format!("the clients of the main content keep {now}"),
            None if self.reaches_nobody() => {
                format!("the main content becomes {then} instead of {now}, but no client gets it")
            }
            None => format!("the clients of the main content get {then} instead of {now}"),
        }
    }

    fn sentence_about_gray(&self, step: &Step, gray_name: &str, now: &str, then: &str) -> String {
        let release = |side: &Option<ConfigVersion>| side.as_ref().and_then(|it| it.gray.as_ref()).map(described);
        let keeps_rolled_back = self.kept_by.iter().any(|gray| gray.name == gray_name);
        match (release(&step.from), release(&step.to)) {
            (None, Some(new)) if keeps_rolled_back => {
                format!("{new} starts again with {then}: its clients keep what is rolled back")
            }
            (Some(old), None) => format!("{old} ends: its clients get {then} instead of {now}"),
            (Some(old), Some(new)) if old != new => {
                format!("{old} becomes {new}: these clients get {then} instead of {now}, the others the main content")
            }
            (_, new) => format!("the clients of {} get {then} instead of {now}", new.unwrap_or_default()),
        }
    }

    /// Prints who gets what. Returns the sentences and the differences.
    pub(super) fn show(&self, arguments: &RollbackArgs, output: &mut Output) -> anyhow::Result<(Vec<String>, String)> {
        let (mut sentences, mut diffs) = (Vec::new(), String::new());
        let mut say = |sentence: String, output: &mut Output| {
            let said = (output.format == Format::Table).then(|| output.line(&sentence));
            sentences.push(sentence);
            said.transpose()
        };
        for step in &self.steps {
            say(self.sentence(step), output)?;
            if step.gray.is_none() && self.reaches_nobody() {
                continue;
            }
            let [now, then] = self.sides(step).map(content_of);
            diffs += &show_diff(now, then, arguments.masking, output)?;
            let (some_leave, some_join) = step.moves_clients();
            if some_leave {
                say("the clients that leave it get the main content".to_owned(), output)?;
                diffs += &show_diff(now, content_of(self.main()), arguments.masking, output)?;
            }
            if some_join {
                say("the clients that join it get its content".to_owned(), output)?;
                diffs += &show_diff(content_of(self.served.main.as_ref()), then, arguments.masking, output)?;
            }
        }
        for gray in self.served.grays.iter().filter(|gray| !self.changes(gray)) {
            let release = gray.gray.as_ref().map(described).unwrap_or_default();
            say(
                format!("the clients of {release} keep version {}", gray.version),
                output,
            )?;
        }
        if let Some(main) = self.served.main.as_ref().filter(|_| self.main_step().is_none()) {
            say(format!("all other clients keep version {}", main.version), output)?;
        }
        Ok((sentences, diffs))
    }

    pub(super) fn changes(&self, gray: &ConfigVersion) -> bool {
        self.steps
            .iter()
            .any(|step| step.gray.as_deref() == Some(name_of(gray)))
    }
}

/// Names the gray version whose promotion has made the main content.
async fn promoted_gray(target: &Target<'_>) -> anyhow::Result<Option<String>> {
    let mut writes = target.client.config_history(&target.key).await?.writes.into_iter();
    Ok(writes.find(|it| it.written.gray.is_none()).and_then(|it| it.promoted))
}
