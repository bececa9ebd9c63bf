//! Makes the one fake Nacos look like a cluster behind a load balancer. The rehearsal in tests/compat/migration does the same with real
//! servers. All members have the same data, and all clients use the first member.

use muster_testkit::nacos::{Answer, FakeNacos};
use serde_json::{Value, json};

pub(super) const NAMES: [&str; 3] = ["nacos:8848", "second:8848", "third:8848"];
pub(super) const BALANCER: &str = "balancer:8848";
/// Another address of the first member.
pub(super) const ALIAS: &str = "alias:8848";

#[derive(Default)]
pub(super) struct Members {
    pub(super) is_cluster: bool,
    pub(super) dead: Option<&'static str>,
    /// This member answers nobody, and refuses no connection.
    pub(super) paused: Option<&'static str>,
    /// This member runs, but only the load balancer and the other members reach it.
    pub(super) hidden: Option<&'static str>,
    /// The host of a client that listens to all configurations over HTTP.
    pub(super) listener: Option<&'static str>,
}

impl Members {
    /// Returns the member that a request reaches. `choice` is a random number for the load balancer.
    pub(super) fn at<'a>(&self, address: &'a str, choice: impl FnOnce() -> u64) -> Option<&'a str> {
        let member = match address {
            BALANCER => NAMES[choice() as usize % NAMES.len()],
            ALIAS => NAMES[0],
            _ if self.hidden == Some(address) => return None,
            _ => address,
        };
        (self.dead != Some(member)).then_some(member)
    }

    /// Answers the requests about one member. `shared` asks the fake.
    pub(super) fn answer(
        &self,
        member: &str,
        path: &str,
        nacos: &mut FakeNacos,
        shared: impl FnOnce(&mut FakeNacos) -> Answer,
    ) -> Answer {
        let is_first = member == NAMES[0];
        let listeners: Value = self
            .listener
            .filter(|_| is_first)
            .map(|host| (host, "md5"))
            .into_iter()
            .collect();
        let json = match path.rsplit('/').next() {
            Some("configWatchers") => json!({"lisentersGroupkeyStatus": listeners}),
            Some("listener") => json!({"data": {"listenersStatus": listeners}}),
            Some("self") => json!({"data": {"address": member}}),
            Some("nodes") if self.is_cluster => {
                let alone: Value = shared(nacos).1.parse().expect("it is JSON");
                let row = |name| {
                    let state = if self.dead == Some(name) {
                        "DOWN"
                    } else if self.paused == Some(name) {
                        "SUSPICIOUS"
                    } else {
                        "UP"
                    };
                    json!({"address": name, "state": state, "extendInfo": alone["data"][0]["extendInfo"]})
                };
                json!({"data": NAMES.map(row)})
            }
            Some("current") if self.is_cluster && !is_first => {
                let of_peer = json!({member: {"metaInfo": {"labels": {"source": "cluster"}}}});
                if nacos.is_v3() {
                    json!({"data": of_peer})
                } else {
                    of_peer
                }
            }
            _ => return shared(nacos),
        };
        (200, json.to_string())
    }
}
