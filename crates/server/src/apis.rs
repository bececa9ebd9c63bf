//! All APIs of the HTTP server.

use muster_collector::Collector;
use muster_http::api::Api;
use muster_runtime::SourceShare;
use std::sync::Arc;

/// The APIs, and those of their states that are also used outside of requests.
pub struct Apis {
    pub all: Vec<Api>,
    pub nacos: Arc<muster_nacos_http::State>,
    pub eureka: Arc<muster_eureka::Loaded>,
    pub link: Arc<muster_link::Link>,
    pub collector: Option<Arc<Collector>>,
}

impl Apis {
    /// `collector` is `None` if the collector of traces is off.
    pub fn new(share: &SourceShare, collector: Option<muster_collector::Config>) -> Self {
        let collector = collector.map(|config| Arc::new(Collector::new(config)));
        let nacos = Arc::new(muster_nacos_http::State::new(share));
        let eureka = Arc::new(muster_eureka::Loaded::default());
        let link = Arc::new(muster_link::Link::default());
        let mut all = muster_nacos_http::apis(&nacos);
        all.extend(muster_admin::apis(share, link.clone()));
        all.extend(muster_oauth::apis());
        all.push(muster_console::api(
            collector.clone(),
            muster_eureka::registered_by,
            link.clone(),
        ));
        all.push(muster_eureka::api(eureka.clone()));
        all.extend(muster_collector::apis(collector.as_ref()));
        Self {
            all,
            nacos,
            eureka,
            link,
            collector,
        }
    }
}
