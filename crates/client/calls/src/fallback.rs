//! Answers for calls that failed.

use crate::error::CallError;
use crate::statistics::{Counters, Event};
use std::sync::{Arc, OnceLock};
use tokio::sync::Semaphore;

/// Provides a substitute result when a call fails.
///
/// ```
/// use muster_calls::{Body, CallError, Fallback, ServiceClient};
///
/// async fn stock(shop: &ServiceClient) -> Result<String, CallError> {
///     let mut request = http::Request::get("/stock").body(Body::empty())?;
///     let fallback = Fallback::for_request(&mut request);
///     let answer = async {
///         let body = shop.send(request).await?.into_body().collect(1_000).await?;
///         Ok(String::from_utf8_lossy(&body).into_owned())
///     };
///     fallback.or_else(answer.await, |_error| async { Ok("unknown".to_owned()) }).await
/// }
/// ```
#[derive(Clone, Debug, Default)]
pub struct Fallback(Arc<OnceLock<Arc<Fallbacks>>>);

/// Counts and limits the fallbacks of one service.
#[derive(Debug)]
pub(crate) struct Fallbacks {
    pub(crate) counters: Arc<Counters>,
    pub(crate) places: Semaphore,
}

impl Fallback {
    /// Returns a fallback for `request`. The client that sends the request counts the fallback in its statistics, and applies its limit
    /// `Settings::fallbacks_max`.
    pub fn for_request<B>(request: &mut http::Request<B>) -> Self {
        let fallback = Self::default();
        request.extensions_mut().insert(fallback.clone());
        fallback
    }

    /// Names the service that counts and limits this fallback.
    pub(crate) fn connect(&self, fallbacks: &Arc<Fallbacks>) {
        self.0.get_or_init(|| fallbacks.clone());
    }

    /// Returns `answer`, or what `fallback` returns if the call failed.
    ///
    /// # Errors
    /// The original error of the call in three cases: the error allows no fallback, too many fallbacks are running, or the fallback fails.
    pub async fn or_else<T, F>(
        &self,
        answer: Result<T, CallError>,
        fallback: impl FnOnce(&CallError) -> F,
    ) -> Result<T, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let error = match answer {
            Err(error) if error.allows_fallback() => error,
            answer => return answer,
        };
        // A request that was sent without a `ServiceClient` has no service that counts.
        let service = self.0.get();
        let count = |event| {
            if let Some(service) = service {
                service.counters.count(event);
            }
        };
        let Ok(_permit) = service.map(|service| service.places.try_acquire()).transpose() else {
            count(Event::FallbackRejection);
            return Err(error);
        };
        match fallback(&error).await {
            Ok(answer) => {
                count(Event::FallbackSuccess);
                Ok(answer)
            }
            Err(_) => {
                count(Event::FallbackFailure);
                Err(error)
            }
        }
    }
}
