//! The numbers of subscribers on other members, as they were a moment ago.

use crate::proto::CountsQuery;
use crate::shared_answers::SharedAnswers;
use muster_model::MemberId;
use muster_naming::MemberFacts;
use std::sync::Arc;
use std::time::Duration;

/// How long the answers of other members are used.
pub(crate) const PEER_COUNTS_KEPT: Duration = Duration::from_secs(1);

/// How many subscribers the services of a namespace have on other members, and when these have seen them change.
#[derive(Clone, Default)]
pub(crate) struct PeerCounts {
    pub(crate) facts: Arc<MemberFacts>,
    /// Members that did not answer.
    pub(crate) silent: Vec<MemberId>,
}

/// The answers of other members, by query.
pub(crate) type PeerCountsCache = SharedAnswers<CountsQuery, PeerCounts>;
