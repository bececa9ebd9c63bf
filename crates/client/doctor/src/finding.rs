//! What the rules return, and its order.

/// The place of a finding. A finding can be the consequence only of one with an earlier stage.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Stage {
    /// A node is not the member that it should be: it has another id, folder or cluster.
    Identity,
    /// A key, a certificate or a setting keeps members apart.
    Trust,
    Clock,
    /// What each new connection needs: name servers and open files.
    Resources,
    /// A node does not run, hangs, or cannot be found.
    Process,
    /// The log, the disk or the CPU of a node.
    Machine,
    Network,
    /// What the stages above do to the cluster.
    Effect,
    /// Settings that differ between the nodes.
    Settings,
    /// What needs an operator, although the members work together.
    Upkeep,
    /// A gap in the checklist for production.
    Production,
}

#[derive(Debug)]
struct Finding {
    stage: Stage,
    text: String,
}

/// Collects what the rules say.
#[derive(Default, Debug)]
pub(crate) struct Findings {
    problems: Vec<Finding>,
    notes: Vec<String>,
}

/// The result of an examination.
#[derive(Clone, Default, Debug)]
pub struct Verdict {
    /// A sentence for each problem, with causes before their consequences.
    pub problems: Vec<String>,
    /// What is worth knowing, and is no problem.
    pub notes: Vec<String>,
}

impl Findings {
    pub(crate) fn add(&mut self, stage: Stage, text: impl Into<String>) {
        let text = text.into();
        if self.problems.iter().all(|known| known.text != text) {
            self.problems.push(Finding { stage, text });
        }
    }

    pub(crate) fn extend(&mut self, stage: Stage, texts: impl IntoIterator<Item = String>) {
        for text in texts {
            self.add(stage, text);
        }
    }

    pub(crate) fn note(&mut self, texts: impl IntoIterator<Item = String>) {
        self.notes.extend(texts);
    }

    /// Whether something was found that can cause a finding of `stage`.
    pub(crate) fn has_cause_of(&self, stage: Stage) -> bool {
        self.problems.iter().any(|known| known.stage < stage)
    }

    pub(crate) fn into_verdict(mut self) -> Verdict {
        self.problems.sort_by_key(|finding| finding.stage);
        // The texts quote nodes and clients, and each must stay one line.
        let line = |text: String| text.replace(char::is_control, " ");
        Verdict {
            problems: self.problems.into_iter().map(|it| line(it.text)).collect(),
            notes: self.notes.into_iter().map(line).collect(),
        }
    }
}

/// Returns `member 1 and member 3`.
pub(crate) fn members(ids: impl IntoIterator<Item = u64>) -> String {
    let names: Vec<_> = ids.into_iter().map(|id| format!("member {id}")).collect();
    names.join(" and ")
}
