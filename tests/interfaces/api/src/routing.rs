//! How requests find their endpoints.

use super::access::{ask, examples};
use super::rig::{Rig, Way, endpoints};
use muster_http::endpoint::Verb;
use std::collections::BTreeSet;

#[tokio::test]
async fn a_wrong_method_is_answered_with_the_methods_that_the_path_allows() {
    let rig = Rig::open().await;
    for (endpoint, target) in examples().filter(|(endpoint, _)| endpoint.verb != Verb::Any) {
        let answer = ask(&rig, "TRACE", &target, "").await;
        let allowed: BTreeSet<_> = answer.header("allow").expect(&target).split(',').collect();
        let mut expected = BTreeSet::new();
        for same in endpoints(|_| true).filter(|other| other.paths().any(|path| path == endpoint.path)) {
            expected.insert(super::access::method(same));
            expected.extend((same.verb == Verb::Get).then_some("HEAD"));
        }
        let is_alias = endpoint
            .aliases
            .iter()
            .any(|alias| target.contains(&format!("{alias}?")));
        assert!(
            allowed == expected || is_alias && allowed.is_subset(&expected),
            "{target}: {allowed:?}"
        );
        // Nacos answers 501 there.
        let status = if target.starts_with("/nacos/v1/ns/") { 501 } else { 405 };
        assert_eq!(answer.status, status, "{target}");
    }
}

#[tokio::test]
async fn a_prefix_is_plain_text_whatever_it_means_to_the_router() {
    for way in Way::BOTH {
        for prefix in ["", "/a/b", "/{x}", "/{*x}", "/:x", "/*x", "/a}", "/api"] {
            let rig = Rig::by(way, |config| config.prefix = prefix.to_owned()).await;
            rig.serve();
            for path in ["/v1/ns/instance/list?serviceName=s", "/v2/ns/instance/statuses/G@@s"] {
                assert_eq!(
                    rig.get_root(&format!("{prefix}{path}")).await.status,
                    200,
                    "{prefix}{path}"
                );
                assert_eq!(
                    rig.get_root(&format!("/other{path}")).await.status,
                    404,
                    "{prefix}{path}"
                );
            }
        }
    }
}

#[test]
fn only_the_four_most_frequent_calls_pass_by_the_router() {
    let shortcuts = endpoints(|_| true).filter(|endpoint| endpoint.is_shortcut);
    let mut names: Vec<_> = shortcuts.map(|endpoint| endpoint.name).collect();
    names.sort_unstable();
    assert_eq!(
        names,
        ["config_get", "instance_beat", "instance_list", "instance_register"]
    );
}
