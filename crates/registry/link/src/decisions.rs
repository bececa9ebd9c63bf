//! Differences that wait for a person. The question and its answer are stored with the merge base, so they outlast the reader.

use crate::Error;
use crate::merge::{LossRisk, MergeBase, PendingWrites, Question, Step, StoredBase};
use crate::node::Node;
use crate::queue::each;
use muster_admin_model::migration::{Side, Undecided};
use std::time::Duration;
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The time for the reader to act on answers.
const COPIED_WITHIN: Duration = Duration::from_secs(30);

/// What one comparison has found.
#[derive(Clone, Copy)]
pub(crate) struct Finding<'a> {
    pub(crate) step: Step,
    /// The digests of the merge base, in muster and at Nacos.
    pub(crate) digests: [Option<&'a str>; 3],
    pub(crate) doubt: Option<LossRisk>,
}

/// Returns the step that may be taken, or the question that has to be answered first. A question stays until it is answered or the sides
/// are equal: somebody who edits a restored content has not seen what it would replace.
fn judge(asked: Option<&Question>, Finding { step, digests, doubt }: Finding<'_>) -> Result<Step, Question> {
    let [base, muster, nacos] = digests;
    let sides = [muster, nacos].map(|digest| digest.map(str::to_owned));
    // A Nacos that starts can have its data a moment later.
    let asked = asked.filter(|asked| asked.doubt == LossRisk::Restored || nacos != base);
    let keep = asked.filter(|asked| asked.sides == sides).and_then(|asked| asked.keep);
    match (step, keep, asked.map(|asked| asked.doubt).or(doubt)) {
        (Step::Equal, ..) | (_, None, None) => Ok(step),
        (_, Some(Side::Muster), _) => Ok(Step::ToNacos),
        (_, Some(Side::Nacos), _) => Ok(Step::ToMuster),
        (_, None, Some(doubt)) => Err(Question { doubt, sides, keep }),
    }
}

/// Returns the step that may be taken. Otherwise it stores the question. `own` reads the digest in muster again.
pub(crate) async fn permitted(
    node: &Node,
    stored: &StoredBase,
    finding: Finding<'_>,
    own: impl FnOnce() -> Option<String>,
) -> Result<Step, Error> {
    if finding.step != Step::Equal {
        // A node that was cut off reads Nacos again before it has caught up.
        let persistent = &node.parts.persistent;
        persistent.read_barrier(node.deadline()).await.map_err(Error::failed)?;
        if own().as_deref() != finding.digests[1] || !stored.is_current(persistent) {
            return Err(Error::failed("it has just changed in muster"));
        }
    }
    let question = match judge(stored.base.question.as_ref(), finding) {
        Ok(step) => {
            if step != Step::Equal {
                tracing::debug!(name = stored.name, ?step, "copying");
            }
            return Ok(step);
        }
        Err(question) => question,
    };
    let doubt = question.doubt;
    ask(node, stored, question).await?;
    Err(Error::Undecided(doubt.to_string()))
}

/// As [`permitted`], for something that is copied only to muster. `own` is the digest in muster, if there is something to lose. A change
/// of it counts only if Nacos has one, too, or if it comes from a restore.
pub(crate) async fn may_take(
    node: &Node,
    stored: &StoredBase,
    own: Option<&str>,
    nacos: Option<&str>,
    doubt: Option<LossRisk>,
) -> Result<bool, Error> {
    let base = stored.base.digest.as_deref();
    let restored = stored
        .base
        .question
        .as_ref()
        .filter(|it| it.doubt == LossRisk::Restored);
    let own = own.filter(|_| nacos != base).or(base);
    let own = restored.map_or(own, |it| it.sides[0].as_deref());
    let step = PendingWrites::default().step(base, own, nacos);
    let finding = Finding {
        step,
        digests: [base, own, nacos],
        doubt: doubt.or((step == Step::Conflict).then_some(LossRisk::BothChanged)),
    };
    Ok(permitted(node, stored, finding, || own.map(str::to_owned)).await? == Step::ToMuster)
}

pub(crate) async fn ask(node: &Node, stored: &StoredBase, question: Question) -> Result<(), Error> {
    if stored.base.question.is_none() {
        let (name, reason) = (&stored.name, question.doubt);
        tracing::warn!(name, %reason, "the link does not copy a difference; see `muster migrate status`");
    }
    let next = MergeBase {
        question: Some(question),
        ..stored.base.clone()
    };
    stored.replace(next, &node.parts.persistent, node.deadline()).await
}

/// Returns the stored questions, also those whose answers are not carried out yet.
pub(crate) fn undecided(node: &Node) -> Vec<Undecided> {
    let row = |stored: StoredBase| {
        let (state, Question { doubt, sides, .. }) = (stored.state(), stored.base.question?);
        Some(Undecided::new(
            stored.name,
            state,
            doubt.to_string(),
            sides.map(|digest| digest.is_some()),
        ))
    };
    StoredBase::all(&node.parts.persistent, "").filter_map(row).collect()
}

/// Stores an answer for these differences, and waits until the reader has carried it out.
pub(crate) async fn answer(node: &Node, keep: Side, chosen: &[Undecided]) -> Result<(), Error> {
    let persistent = &node.parts.persistent;
    let open = |it: &Undecided| {
        let stored = StoredBase::read(persistent, it.name.clone());
        Some((stored.base.question.clone()?, stored))
    };
    let unchanged = chosen
        .iter()
        .filter_map(|it| open(it).filter(|(_, stored)| stored.state() == it.state));
    let answering = unchanged.map(|(question, stored)| async move {
        let keep = Some(keep);
        ask(node, &stored, Question { keep, ..question }).await
    });
    each(answering.collect()).await.into_iter().collect::<Result<(), _>>()?;
    let deadline = node.now() + COPIED_WITHIN;
    loop {
        let waiting: Vec<_> = chosen.iter().filter_map(open).collect();
        if let Some((_, stored)) = waiting.iter().find(|(question, _)| question.keep.is_none()) {
            let text = format!("{} has changed meanwhile; see `muster migrate status`", stored.name);
            return Err(Error::Failed(text));
        }
        match waiting.first() {
            None => return Ok(()),
            Some((_, stored)) if node.now() >= deadline => {
                return Err(Error::Failed(format!(
                    "the decision is stored, but {} is not copied yet; see `muster migrate status`",
                    stored.name
                )));
            }
            Some(_) => sleep(LOOK_EVERY).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finding(step: Step, digests: [&'static str; 3], doubt: Option<LossRisk>) -> Finding<'static> {
        let digests = digests.map(Some);
        Finding { step, digests, doubt }
    }

    fn rolled_back() -> Question {
        let found = finding(Step::ToMuster, ["new", "new", "old"], Some(LossRisk::NotInHistory));
        judge(None, found).unwrap_err()
    }

    #[test]
    fn an_edit_of_a_restored_content_does_not_end_the_question() {
        let edited = finding(Step::ToMuster, ["new", "new", "edited"], None);
        assert_eq!(judge(None, edited), Ok(Step::ToMuster));
        assert_eq!(
            judge(Some(&rolled_back()), edited).unwrap_err().doubt,
            LossRisk::NotInHistory
        );
    }

    #[test]
    fn a_question_ends_when_nacos_has_its_data_again_or_the_sides_are_equal() {
        for (step, digests) in [
            (Step::ToNacos, ["new", "newer", "new"]),
            (Step::Equal, ["new", "old", "old"]),
        ] {
            assert_eq!(judge(Some(&rolled_back()), finding(step, digests, None)), Ok(step));
        }
    }

    #[test]
    fn an_answer_counts_only_for_the_contents_that_were_named() {
        for (side, step) in [(Side::Muster, Step::ToNacos), (Side::Nacos, Step::ToMuster)] {
            let answered = Question {
                keep: Some(side),
                ..rolled_back()
            };
            let judged = |digests| judge(Some(&answered), finding(Step::ToMuster, digests, None));
            assert_eq!(judged(["new", "new", "old"]), Ok(step));
            assert_eq!(judged(["new", "new", "edited"]).unwrap_err().keep, None);
            assert_eq!(judged(["new", "newer", "old"]).unwrap_err().keep, None);
        }
    }
}
