//! Collects the facts of `muster doctor` from inside a node, for the console.
//!
//! An examination can take seconds, and open pages ask every second. So it runs as a task, only while a page asks, and the pages at all
//! nodes share its verdict.

use futures_util::future::{BoxFuture, join_all};
use muster_admin::Admin;
use muster_config::Store;
use muster_console::{Audience, Examination, Findings};
use muster_doctor::{
    Data, DisabledService, Facts, Failure, Goal, NodeReport, Survey, Time, ask_or_knock, is_unsettled, judge,
};
use muster_model::MemberId;
use muster_naming::{Context, Naming, ServiceFilter};
use muster_operations::verdicts::{DatedVerdict, Outline, Verdict};
use muster_runtime::{Clock, TaskKind, Tasks};
use muster_sdk::answers::MemberStatus;
use muster_sites::Sites;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The pause between two examinations. Each makes a write at every member, and asks the LDAP directory.
const PAUSE: Duration = Duration::from_secs(5);
/// The same after the leader or the state of a member has changed.
const PAUSE_AFTER_CHANGE: Duration = Duration::from_secs(1);
/// A verdict of this age is not shown.
const OUTDATED_AFTER: Duration = Duration::from_secs(15);
/// How long a page waits for a verdict. It asks again by itself.
const PAGE_WAIT: Duration = Duration::from_millis(1_500);
/// The services that are read before other tasks get their turn.
const SERVICES_AT_ONCE: usize = 1_000;

/// Examines the cluster on behalf of the console.
#[derive(Clone)]
pub(crate) struct Examiner {
    admin: Arc<Admin>,
    naming: Naming,
    configs: Store,
    sites: Arc<Sites>,
    clock: Clock,
    tasks: Tasks,
    turn: Arc<Semaphore>,
}

impl Findings for Examiner {
    fn latest(&self, audience: Audience) -> BoxFuture<'_, Option<Examination>> {
        Box::pin(async move {
            let has_age_below = |dated: &Option<DatedVerdict>, age| {
                dated.as_ref().is_some_and(|dated| self.clock.now() < dated.ended + age)
            };
            let page_end = tokio::time::Instant::now() + PAGE_WAIT;
            self.admin.collect_verdicts().await;
            let mut latest = self.admin.verdict().subscribe();
            let outline = Outline::current(&self.naming);
            let has_changed = latest.borrow().as_ref().is_some_and(|it| it.verdict.outline != outline);
            let pause = if has_changed { PAUSE_AFTER_CHANGE } else { PAUSE };
            if !has_age_below(&latest.borrow(), pause) {
                self.start();
            }
            let waiting = latest.wait_for(|dated| has_age_below(dated, OUTDATED_AFTER));
            let DatedVerdict { verdict, ended, .. } =
                tokio::time::timeout_at(page_end, waiting).await.ok()?.ok()?.clone()?;
            let age = self.clock.now().saturating_duration_since(ended);
            Some(Examination {
                at_ms: self.clock.wall_ms().saturating_sub(age.as_millis() as u64),
                outline: verdict.outline,
                problems: match audience {
                    Audience::Administrator => verdict.problems,
                    Audience::Operator => verdict.problems_without_names,
                },
            })
        })
    }
}

impl Examiner {
    pub(crate) fn new(
        admin: Arc<Admin>,
        naming: Naming,
        configs: Store,
        sites: Arc<Sites>,
        clock: Clock,
        tasks: Tasks,
    ) -> Self {
        Self {
            admin,
            naming,
            configs,
            sites,
            clock,
            tasks,
            turn: Arc::new(Semaphore::new(1)),
        }
    }

    /// Does nothing while an examination runs.
    fn start(&self) {
        let Ok(turn) = self.turn.clone().try_acquire_owned() else {
            return;
        };
        let examiner = self.clone();
        self.tasks
            .spawn_until_shutdown("doctor", TaskKind::Contained, async move {
                let dated = examiner.examine().await;
                examiner.admin.verdict().offer(dated);
                drop(turn);
            });
    }

    async fn examine(&self) -> DatedVerdict {
        let (time, goal) = (Time::begin(), Goal::Health);
        // From before the look, so that a change during it outdates the verdict.
        let (mut outline, mut looked) = (Outline::current(&self.naming), self.clock.now());
        let mut survey = self.look(time.end_of_look(&Survey::default())).await;
        while is_unsettled(&survey, &goal) && time.next_look().await {
            (outline, looked) = (Outline::current(&self.naming), self.clock.now());
            survey = self.look(time.end_of_look(&survey)).await;
        }
        let data = self.data(&survey).await;
        let now_ms = self.clock.wall_ms();
        let mut facts = Facts { now_ms, survey, data };
        let problems = judge(&facts, &goal).problems;
        facts.data = facts.data.without_names();
        let problems_without_names = with_hidden_counted(judge(&facts, &goal).problems, problems.len());
        let verdict = Verdict {
            outline,
            problems,
            problems_without_names,
        };
        DatedVerdict {
            verdict,
            looked,
            ended: self.clock.now(),
        }
    }

    async fn look(&self, end: tokio::time::Instant) -> Survey {
        let guide = NodeReport::from(self.admin.glance());
        let answers = join_all(guide.members().iter().map(|member| self.ask(member, end))).await;
        Survey::new(&guide, answers).seen_from(guide)
    }

    async fn ask(&self, member: &MemberStatus, end: tokio::time::Instant) -> Result<NodeReport, Failure> {
        let asking = async {
            let report = self.admin.report_of(MemberId(member.id)).await;
            report.map(NodeReport::from).map_err(Failure::unanswered)
        };
        ask_or_knock(&member.client_address, end, asking).await
    }

    async fn data(&self, survey: &Survey) -> Data {
        let mut data = Data::default();
        let now = self.clock.now();
        let context = Context::unrestricted(now, now + OUTDATED_AFTER);
        if let Err(error) = self.read_stores(&context, &mut data).await {
            data.unexamined.push(("the data".to_owned(), format!("{error:#}")));
        }
        match self.sites.status().await {
            Ok(sites) => data.sites = sites,
            Err(error) => data.unexamined.push(("the sites".to_owned(), error.to_string())),
        }
        data.site_readers = self.sites.readers().await;
        if survey.has_logins("ended") || survey.has_logins("old") {
            data.logins = Some(self.admin.logins(None).await);
        }
        let ready = survey.ready_members();
        let answers = ready.iter().map(|id| self.admin.surroundings_of(MemberId(*id)));
        for (id, answer) in ready.iter().zip(join_all(answers).await) {
            match answer {
                Ok((pods, ldap)) => {
                    data.pods.push((*id, pods));
                    data.ldap.push((*id, ldap));
                }
                Err(why) => data
                    .unexamined
                    .push((format!("the pods and the LDAP directory of member {id}"), why)),
            }
        }
        data
    }

    async fn read_stores(&self, context: &Context, data: &mut Data) -> anyhow::Result<()> {
        let switches = muster_operations::switches::switch_object(&self.naming.switches());
        data.switches = serde_json::from_value(switches)?;
        data.restores = muster_admin::restore_rows(self.naming.unfinished_restores(context)?);
        let protections = self.configs.protections(context)?.into_iter();
        data.protections = protections.map(|it| self.admin.protection_row(it)).collect();
        for namespace in self.naming.list_namespaces(context)?.into_keys() {
            data.namespaces.push(namespace.to_string());
            let filter = ServiceFilter { namespace, group: None };
            let services = self.naming.services(context, &filter, 0, usize::MAX)?.services;
            for some in services.chunks(SERVICES_AT_ONCE) {
                for snapshot in self.naming.snapshots(context, some)? {
                    let Some(since_ms) = muster_admin::disabled_since_ms(&snapshot) else {
                        continue;
                    };
                    let key = &snapshot.key;
                    let name = format!("{}/{}/{}", key.namespace(), key.group(), key.name());
                    data.disabled.push(DisabledService { name, since_ms });
                }
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }
}

/// A person who may not see some of the problems must not be told that there are none.
fn with_hidden_counted(mut shown: Vec<String>, total: usize) -> Vec<String> {
    let hidden = match total.saturating_sub(shown.len()) {
        0 => return shown,
        1 => "1 problem names".to_owned(),
        count => format!("{count} problems name"),
    };
    shown.push(format!(
        "{hidden} data that you may not be allowed to see: ask an administrator to open this page, or run muster doctor"
    ));
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_that_a_person_may_not_see_are_counted() {
        assert_eq!(with_hidden_counted(vec!["a".to_owned()], 1), ["a"]);
        let shown = with_hidden_counted(Vec::new(), 2);
        assert!(shown.len() == 1 && shown[0].starts_with("2 problems name"), "{shown:?}");
    }
}
