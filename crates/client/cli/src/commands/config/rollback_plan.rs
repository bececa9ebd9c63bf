//! Says for the steps of a rollback what each group of clients has, and what it gets.

use super::command::RollbackArgs;
use super::target::{Target, content_of, described, end_command, name_of, show_diff};
use crate::Format;
use crate::output::{Output, note};
use muster_sdk::configs::{ConfigVersion, GrayRelease, ServedConfig};
use muster_sdk::plans::VersionChange;

/// Whether another rule can take clients from the gray version, and whether it can add some.
fn moves_clients(step: &VersionChange) -> (bool, bool) {
    let [old, new] = [&step.from, &step.to].map(|side| side.as_ref().and_then(|it| it.gray.as_ref()));
    let Some((old, new)) = old.zip(new) else {
        return (false, false);
    };
    match share_of(old).zip(share_of(new)) {
        Some((old, new)) => (new < old, new > old),
        None => (old != new, old != new),
    }
}

fn share_of(gray: &GrayRelease) -> Option<u8> {
    gray.expression.parse().ok().filter(|_| gray.rule == "share")
}

pub(super) struct Plan<'a> {
    pub(super) steps: &'a [VersionChange],
    pub(super) served: ServedConfig,
}

impl Plan<'_> {
    /// The undo of a larger share leaves the content with the clients of the smaller one.
    pub(super) fn note_smaller_share(&self, target: &Target<'_>, cluster_option: &str) {
        for step in self.steps.iter().filter(|step| moves_clients(step).0) {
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

    pub(super) fn main_step(&self) -> Option<&VersionChange> {
        self.steps.iter().find(|step| step.gray.is_none())
    }

    /// The main content after the rollback.
    fn main(&self) -> Option<&ConfigVersion> {
        self.main_step()
            .map_or(self.served.main.as_ref(), |step| step.to.as_ref())
    }

    /// What the clients of a step have now, and what they get.
    fn sides<'p>(&'p self, step: &'p VersionChange) -> [Option<&'p ConfigVersion>; 2] {
        [
            step.from.as_ref().or(self.served.main.as_ref()),
            step.to.as_ref().or(self.main()),
        ]
    }

    fn sentence(&self, step: &VersionChange) -> String {
        let name =
            |side: Option<&ConfigVersion>| side.map_or("nothing".to_owned(), |it| format!("version {}", it.version));
        let [now, then] = self.sides(step).map(name);
        match &step.gray {
            Some(_) => Self::sentence_about_gray(step, &now, &then),
            None if now == then => format!("the clients of the main content keep {now}"),
            None => format!("the clients of the main content get {then} instead of {now}"),
        }
    }

    fn sentence_about_gray(step: &VersionChange, now: &str, then: &str) -> String {
        let release = |side: &Option<ConfigVersion>| side.as_ref().and_then(|it| it.gray.as_ref()).map(described);
        match (release(&step.from), release(&step.to)) {
            (Some(old), None) => format!("{old} ends: its clients get {then} instead of {now}"),
            (Some(old), Some(new)) if old != new => {
                format!("{old} becomes {new}: these clients get {then} instead of {now}, the others the main content")
            }
            (_, new) => format!("the clients of {} get {then} instead of {now}", new.unwrap_or_default()),
        }
    }

    /// Prints who gets what. Returns the sentences and the differences.
    pub(super) fn show(
        &self,
        target: &Target<'_>,
        arguments: &RollbackArgs,
        output: &mut Output,
    ) -> anyhow::Result<(Vec<String>, String)> {
        let (mut sentences, mut diffs) = (Vec::new(), String::new());
        let mut say = |sentence: String, output: &mut Output| {
            let said = (output.format == Format::Table).then(|| output.line(&sentence));
            sentences.push(sentence);
            said.transpose()
        };
        for step in self.steps {
            say(self.sentence(step), output)?;
            let format = target.key_format(step.to.as_ref().or(step.from.as_ref()));
            let [now, then] = self.sides(step).map(content_of);
            diffs += &show_diff(format, now, then, arguments.masking, output)?;
            let (some_leave, some_join) = moves_clients(step);
            if some_leave {
                say("the clients that leave it get the main content".to_owned(), output)?;
                diffs += &show_diff(format, now, content_of(self.main()), arguments.masking, output)?;
            }
            if some_join {
                say("the clients that join it get its content".to_owned(), output)?;
                diffs += &show_diff(
                    format,
                    content_of(self.served.main.as_ref()),
                    then,
                    arguments.masking,
                    output,
                )?;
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

    fn changes(&self, gray: &ConfigVersion) -> bool {
        self.steps
            .iter()
            .any(|step| step.gray.as_deref() == Some(name_of(gray)))
    }
}
