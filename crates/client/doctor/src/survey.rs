//! Asks the nodes over HTTP: first each address that the operator has named, and then each member, which knows best about itself.

use crate::facts::{Address, Failure, FailureKind, Survey};
use crate::knock::ask_or_knock;
use crate::report::{NodeReport, cluster_id_in, parse};
use crate::rules::ON_LOOPBACK;
use crate::timing::{LOOK_WAIT, Time, hedged};
use futures_util::future::{Either, join, join_all, select};
use futures_util::stream::{FuturesUnordered, StreamExt};
use muster_admin_model::answers::{MemberReport, MemberStatus};
use muster_cli::Connection;
use muster_sdk::{Client, Error};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// How long the other addresses are waited for when one has answered. They are asked again with the members.
const OTHERS_WAIT: Duration = Duration::from_millis(700);
/// A member is asked in the second way if the first one has brought no report in this time.
const SECOND_WAY_AFTER: Duration = Duration::from_millis(1_200);
/// A proxy that takes turns passes one of this many requests to each of three servers, also with two worker processes.
const SAMPLES: usize = 6;
const SAMPLE_WAIT: Duration = Duration::from_millis(300);
/// Leaves the time to return a report without its write.
const MARGIN: Duration = Duration::from_millis(100);

/// A way to a member.
#[derive(Clone)]
pub(crate) struct Route {
    pub(crate) client: Client,
    /// Whether a request can reach another node each time.
    pub(crate) may_be_proxy: bool,
}

impl Route {
    /// Sends a request that changes nothing.
    pub(crate) async fn ask<T>(&self, request: impl AsyncFn(&Client) -> Result<T, Error>) -> Result<T, Error> {
        match self.may_be_proxy {
            true => hedged(async || request(&self.client).await).await,
            false => request(&self.client).await,
        }
    }
}

/// An address that the operator has named.
struct Given {
    client: Client,
    seen: Address,
}

/// Keeps what is known between the rounds of questions.
pub(crate) struct Surveyor<'a> {
    connection: &'a Connection,
    given: Vec<Given>,
    /// The report whose list of members counts, and the address that has first led to the cluster.
    guide: Option<(NodeReport, Route)>,
    /// How each member has answered in the last round.
    pub(crate) routes: BTreeMap<u64, Route>,
}

impl<'a> Surveyor<'a> {
    /// Finds the cluster.
    pub(crate) async fn begin(connection: &'a Connection, time: Time) -> anyhow::Result<Self> {
        let mut given = Vec::new();
        for (address, client) in connection.client_of_each_server()? {
            let told = Err(Failure::unanswered("no answer".to_owned()));
            let seen = Address { address, told };
            given.push(Given { client, seen });
        }
        // Long enough for a lookup that first waits 5 s for a dead name server.
        let mut end = time.end - LOOK_WAIT;
        let mut asked: FuturesUnordered<_> = given.iter_mut().map(|given| given.ask(end)).collect();
        while let Ok(Some(has_answered)) = timeout_at(end + MARGIN, asked.next()).await {
            if has_answered {
                end = end.min(Instant::now() + OTHERS_WAIT);
            }
        }
        drop(asked);
        join_all(given.iter_mut().map(|given| given.look_past_strangers(time))).await;

        let answers = given.iter().filter_map(|it| Some((it.seen.told.as_ref().ok()?, it)));
        let best = answers.rev().max_by_key(|(told, _)| told.authority());
        let guide = best.map(|(told, given)| {
            let mut members = told.members().iter();
            let may_be_proxy = members.all(|member| member.client_address != given.seen.address);
            let client = given.client.clone();
            (told.clone(), Route { client, may_be_proxy })
        });
        Ok(Self {
            connection,
            given,
            guide,
            routes: BTreeMap::new(),
        })
    }

    /// Asks all members, and the addresses that have not answered yet.
    pub(crate) async fn look(&mut self, end: Instant) -> Survey {
        let mut survey = Survey::default();
        if let Some((guide, entry)) = &self.guide {
            let members = guide.members().iter();
            let of_members = members.map(|member| ask_member(self.connection, entry, guide, member, end));
            let silent = self.given.iter_mut().filter(|given| given.seen.told.is_err());
            let (answers, _) = join(join_all(of_members), join_all(silent.map(|given| given.ask(end)))).await;

            let routes = guide.members().iter().zip(&answers);
            let routes = routes.filter_map(|(member, answer)| Some((member.id, answer.as_ref().ok()?.1.clone())));
            self.routes = routes.collect();
            let reports = answers.into_iter().map(|answer| answer.map(|(told, _)| told));
            survey = Survey::new(guide, reports.collect());
        }
        survey.addresses = self.given.iter().map(|given| given.seen.clone()).collect();
        survey
    }

    /// Goes by the members that the best-informed node lists. Returns whether they are others than those of `survey`.
    pub(crate) fn follow_members(&mut self, survey: &Survey) -> bool {
        let best = survey.reports().into_iter().max_by_key(|told| told.authority());
        let Some((best, (guide, _))) = best.zip(self.guide.as_mut()) else {
            return false;
        };
        let listed = |told: &NodeReport| -> BTreeMap<_, _> {
            let members = told.members().iter();
            members
                .map(|member| (member.id, member.client_address.clone()))
                .collect()
        };
        let has_others = listed(best) != listed(guide);
        *guide = best.clone();
        has_others
    }
}

impl Given {
    /// Returns whether the address has answered.
    async fn ask(&mut self, end: Instant) -> bool {
        let client = &self.client;
        let asking = async {
            match hedged(async || glance(client).await).await {
                Err(error @ Error::Refused { status: 503, .. }) => Err(of_waiting_node(client, &error).await),
                answer => answer.map_err(|error| failure(&error)),
            }
        };
        self.seen.told = ask_or_knock(&self.seen.address, end, asking).await;
        self.seen.told.is_ok()
    }

    /// A proxy that has nodes of several clusters may have mixed their answers. Then the report of the largest cluster counts, because
    /// a report comes from one node.
    async fn look_past_strangers(&mut self, time: Time) {
        let Ok(told) = &self.seen.told else { return };
        if told
            .members()
            .iter()
            .any(|member| member.client_address == self.seen.address)
        {
            return;
        }
        let metrics = samples(Instant::now() + SAMPLE_WAIT, async || self.client.metrics().await).await;
        let metrics: Vec<_> = metrics.iter().map(|text| parse(text)).collect();
        let ids = metrics.iter().filter_map(cluster_id_in).chain(told.cluster_id());
        if BTreeSet::from_iter(ids).len() < 2 {
            return;
        }
        let reports = samples(time.end_of_early_reports(), async || {
            self.client.member_report(None).await
        })
        .await;
        let reports = reports.into_iter().map(NodeReport::from);
        if let Some(largest) = reports.max_by_key(|told| told.members().len()) {
            self.seen.told = Ok(largest);
        }
    }
}

/// Sends a request several times at once, and returns the answers that come in time.
async fn samples<T>(end: Instant, request: impl AsyncFn() -> Result<T, Error>) -> Vec<T> {
    let answers = join_all((0..SAMPLES).map(|_| timeout_at(end, request()))).await;
    answers.into_iter().flatten().flatten().collect()
}

/// A node with a forgotten `--listen` reports only that the other members do not answer.
async fn of_waiting_node(client: &Client, error: &Error) -> Failure {
    // A node serves its metrics also while it starts.
    let metrics = client.metrics().await.map(|text| parse(&text)).unwrap_or_default();
    match metrics.get("muster_peer_port_on_loopback") {
        Some(flag) if *flag > 0.0 => Failure::new(FailureKind::Starting, ON_LOOPBACK.to_owned()),
        _ => failure(error),
    }
}

/// There are two ways to a member: its own address, and the node that the command reaches, which asks it. The first works for a member
/// that is cut off from the others, and the second through a proxy.
async fn ask_member(
    connection: &Connection,
    entry: &Route,
    guide: &NodeReport,
    member: &MemberStatus,
    end: Instant,
) -> Result<(NodeReport, Route), Failure> {
    // Behind a proxy, the addresses of the members can lead nowhere, or to strangers.
    let (direct_after, relayed_after) = match entry.may_be_proxy {
        true => (SECOND_WAY_AFTER, Duration::ZERO),
        false => (Duration::ZERO, SECOND_WAY_AFTER),
    };
    let direct = async {
        sleep(direct_after).await;
        let client = connection.client_of_member(&member.client_address);
        let client = client.map_err(|error| Failure::unanswered(format!("{error:#}")))?;
        let told = own_report(&client, end - MARGIN).await.map_err(|it| failure(&it))?;
        let may_be_proxy = false;
        Ok((told, Route { client, may_be_proxy }))
    };
    let relayed = async {
        sleep(relayed_after).await;
        let told = relayed_report(entry, guide, member.id).await?;
        Some((told, entry.clone()))
    };
    let asking = async {
        match select(pin!(direct), pin!(relayed)).await {
            Either::Left((Ok(answer), _)) | Either::Right((Some(answer), _)) => Ok(answer),
            Either::Left((Err(failure), relayed)) => {
                let relayed = timeout_at(end - MARGIN, relayed).await;
                relayed.ok().flatten().ok_or(failure)
            }
            Either::Right((None, direct)) => direct.await,
        }
    };
    ask_or_knock(&member.client_address, end, asking).await
}

/// A proxy can pass the question to a node of another cluster, whose member with that id says nothing about ours.
async fn relayed_report(entry: &Route, guide: &NodeReport, member: u64) -> Option<NodeReport> {
    for _ in guide.members() {
        let report = entry.ask(async |client| client.member_report(Some(member)).await).await;
        let told = NodeReport::from(report.ok()?);
        let ids = told.cluster_id().zip(guide.cluster_id());
        if ids.is_none_or(|(theirs, own)| theirs == own) {
            return Some(told);
        }
    }
    None
}

/// A node that is too busy for a report in time can still tell its status.
async fn own_report(client: &Client, end: Instant) -> Result<NodeReport, Error> {
    let told = glance(client).await?;
    Ok(match timeout_at(end, client.member_report(None)).await {
        Ok(Ok(report)) => report.into(),
        Ok(Err(error)) => told.partial(error.to_string()),
        Err(_) => told.partial("it has not ended in time".to_owned()),
    })
}

/// Asks for what each node tells at once.
async fn glance(client: &Client) -> Result<NodeReport, Error> {
    let status = client.cluster_status().await?;
    Ok(MemberReport::new(status, client.metrics().await?, None).into())
}

fn failure(error: &Error) -> Failure {
    match error {
        Error::Refused { message, .. } if error.is_denied() => Failure::new(FailureKind::Denied, message.clone()),
        Error::Refused {
            status: status @ (502 | 504),
            ..
        } => Failure::new(FailureKind::NoUpstream, format!("status {status}")),
        Error::Refused {
            status: 503, message, ..
        } => Failure::of_answer(message.clone()),
        Error::Unreachable { .. } | Error::OutcomeUnknown { .. } => Failure::unanswered(error.to_string()),
        _ => Failure::new(FailureKind::Unexpected, error.to_string()),
    }
}
