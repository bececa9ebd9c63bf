//! How the members of a cluster share the work of copying from an origin: a linked Nacos, or another site
//! (docs/adr/035-copies-compare-states.md).
//!
//! The first member that serves clients is the *reader*. The others mirror its [`Journal`](crate::journal::Journal).

use crate::{Naming, json_rpc};
use bytes::Bytes;
use muster_model::MemberId;
use muster_runtime::{Clock, Tasks};
use muster_transport::{HandlerError, Route, Transport};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_millis(250);

/// A request between members, as JSON. The type of the response depends on the request.
pub trait Request: Serialize + DeserializeOwned + Send + 'static {
    const ROUTE: Route;

    fn timeout(&self) -> Duration;
}

/// The two ways in which a node gets the copies of one origin. Each future is dropped when another member becomes the reader.
pub trait Source {
    /// Fetches the next page from the reader. Returns `false` if this node has to read the origin itself.
    fn mirror(&mut self, reader: MemberId) -> impl Future<Output = bool> + Send;

    /// Reads the origin, for any time.
    fn read(&mut self) -> impl Future<Output = ()> + Send;
}

/// The members, as one node sees and calls them.
#[derive(Clone, Copy)]
pub struct Members<'a> {
    pub naming: &'a Naming,
    pub transport: &'a dyn Transport,
    pub clock: &'a Clock,
}

/// Encodes the response to a [`Request`].
///
/// # Errors
/// It has no JSON.
pub fn response(body: impl Serialize) -> Result<Bytes, HandlerError> {
    let json = serde_json::to_vec(&body);
    json.map(Bytes::from)
        .map_err(|error| HandlerError::Failed(error.to_string()))
}

impl Members<'_> {
    pub fn id(self) -> MemberId {
        self.naming.membership().view().local
    }

    pub fn has_quorum(self) -> bool {
        self.naming.has_quorum()
    }

    /// The members that serve clients, by id.
    pub fn serving(self) -> Vec<MemberId> {
        let view = self.naming.membership().view();
        let serving = view.members.iter().filter(|seen| seen.alive && seen.ready);
        serving.map(|seen| seen.member.id).collect()
    }

    /// The reader, unless this node is it. A node that is cut off, or starts alone, reads for itself.
    pub fn other_reader(self) -> Option<MemberId> {
        self.serving().first().copied().filter(|member| *member != self.id())
    }

    /// Keeps the copies of this node up to date. Never returns.
    pub async fn follow(self, source: &mut impl Source) {
        loop {
            let reader = self.other_reader();
            let replaced = async {
                while self.other_reader() == reader {
                    self.clock.tick(LOOK_EVERY).await;
                }
            };
            let copying = async {
                while self.other_reader() == reader {
                    match reader {
                        Some(member) if source.mirror(member).await => {}
                        _ => source.read().await,
                    }
                }
            };
            tokio::select! {
                () = replaced => {}
                () = copying => {}
            }
        }
    }

    /// Sends a request to another member.
    ///
    /// # Errors
    /// A sentence that says why there is no response.
    pub async fn ask<T: DeserializeOwned, R: Request>(self, member: MemberId, request: &R) -> Result<T, String> {
        let answer = json_rpc(R::ROUTE)
            .call(self.transport, member, request, request.timeout())
            .await;
        let answer = answer.map_err(|error| format!("member {member} does not answer: {error}"))?;
        serde_json::from_slice(&answer).map_err(|error| error.to_string())
    }

    /// Answers requests as long as `owner` lives. They run in `tasks`, so that slow ones do not delay the threads for other members.
    pub fn serve<O, R, F>(self, owner: &Arc<O>, tasks: &Tasks, answer: fn(Arc<O>, R) -> F)
    where
        O: Send + Sync + 'static,
        R: Request,
        F: Future<Output = Result<Bytes, HandlerError>> + Send + 'static,
    {
        // Weak, because the transport owns its handlers.
        let (weak, tasks) = (Arc::downgrade(owner), tasks.clone());
        json_rpc(R::ROUTE).serve(self.transport, move |_, request| {
            let (owner, tasks) = (weak.upgrade(), tasks.clone());
            async move {
                let answering = Box::pin(answer(owner.ok_or(HandlerError::NotReady)?, request));
                tasks.within(answering).await
            }
        });
    }
}
