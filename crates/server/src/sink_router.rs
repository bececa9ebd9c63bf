//! Chooses how a push is sent: as a datagram or on a gRPC connection.

use muster_model::ServiceSnapshot;
use muster_push::{Delivery, SendOutcome, Sink, SubscriptionInfo, SubscriptionKey, Target};
use std::net::SocketAddr;
use std::sync::Arc;

/// Passes each delivery to the sink that reaches its target.
#[derive(Clone)]
pub(crate) struct SinkRouter {
    udp: Arc<dyn Sink>,
    connections: Arc<dyn Sink>,
}

impl SinkRouter {
    pub(crate) fn new(udp: Arc<dyn Sink>, connections: Arc<dyn Sink>) -> Self {
        Self { udp, connections }
    }
}

impl Sink for SinkRouter {
    fn deliver(&self, delivery: &Delivery) -> SendOutcome {
        match delivery.key.target {
            Target::Udp(_) | Target::UdpById { .. } => self.udp.deliver(delivery),
            Target::Connection { .. } => self.connections.deliver(delivery),
        }
    }

    fn allows(&self, address: SocketAddr) -> bool {
        self.udp.allows(address)
    }

    fn fits(&self, key: &SubscriptionKey, info: &SubscriptionInfo, list: &ServiceSnapshot) -> bool {
        self.udp.fits(key, info, list)
    }

    fn udp_port(&self) -> Option<u16> {
        self.udp.udp_port()
    }

    fn probe(&self, address: SocketAddr, token: u64) {
        self.udp.probe(address, token);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{ConnectionId, Principal};

    struct Says(SendOutcome);

    impl Sink for Says {
        fn deliver(&self, _: &Delivery) -> SendOutcome {
            self.0
        }
    }

    fn to(target: Target) -> Delivery {
        let service = muster_naming::testing::service("svc");
        Delivery {
            key: Arc::new(SubscriptionKey {
                service: service.clone(),
                clusters: "".into(),
                target,
            }),
            info: Arc::new(SubscriptionInfo {
                agent: "".into(),
                app: "".into(),
                principal: Principal::Anonymous,
                datagram_bytes_max: 1_400,
                reads_answer_first: false,
                delays_beat_after_change: false,
                fetches_gzip: false,
                takes_deltas: false,
                keeps_own_list: false,
                earliest_ms: 0,
                reported_ip: None,
                source: std::net::Ipv4Addr::LOCALHOST.into(),
            }),
            snapshot: Arc::new(ServiceSnapshot::new(service, 1, [])),
            base: None,
            token: 1,
            route: None,
        }
    }

    #[test]
    fn each_target_is_reached_through_its_own_sink() {
        let router = SinkRouter::new(Arc::new(Says(SendOutcome::TooLarge)), Arc::new(Says(SendOutcome::Busy)));
        let peer = "10.0.0.1:5000".parse().unwrap();
        assert_eq!(router.deliver(&to(Target::Udp(peer))), SendOutcome::TooLarge);
        let connection = Target::Connection {
            id: ConnectionId(1),
            peer,
        };
        assert_eq!(router.deliver(&to(connection)), SendOutcome::Busy);
    }
}
