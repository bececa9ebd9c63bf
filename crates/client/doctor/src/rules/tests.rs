//! The problems that given answers lead to.

mod causes;

use super::symptoms::DAY_SECONDS;
use super::*;
use crate::facts::{Failure, FailureKind, Node, Survey};
use crate::report::{NodeReport, parse};
use muster_admin_model::answers::{Fault, MemberStatus};
use muster_admin_model::details::Obstacle;
use serde_json::json;

fn survey(nodes: &[Node]) -> Survey {
    Survey {
        nodes: nodes.to_vec(),
        addresses: Vec::new(),
    }
}

fn problems(nodes: &[Node], now_seconds: u64) -> Vec<String> {
    let facts = Facts {
        now_ms: now_seconds * 1_000,
        survey: survey(nodes),
        ..Facts::default()
    };
    judge(&facts, &Goal::Health).problems
}

fn is_unsettled(nodes: &[Node]) -> bool {
    super::is_unsettled(&survey(nodes), &Goal::Health)
}

impl From<&str> for Failure {
    fn from(reason: &str) -> Self {
        match reason {
            "connection refused" => Self::new(FailureKind::Silent(Obstacle::Refused), reason.to_owned()),
            _ => Self::of_answer(reason.to_owned()),
        }
    }
}

fn node(id: u64, change: impl FnOnce(&mut NodeReport)) -> Node {
    let status = json!({
        "local": id, "version": "1", "standalone": false, "ready": true, "reasons": [], "role": "follower", "term": 1,
        "leader": 1, "initialized": true, "last_log_index": 1, "committed_index": 1, "applied_index": 1,
        "snapshot_index": 1, "quorum_silent_ms": null, "fatal": null, "quorum": true, "epoch": 1, "digest": "0",
        "services": 1, "ephemeral_instances": 1, "persistent_instances": 1, "responsible_instances": 1,
        "held_instances": 0, "faults": [], "subscriptions": 1, "members": [],
    });
    let mut told = NodeReport {
        status: serde_json::from_value(status).unwrap(),
        write_error: None,
        details: None,
        is_partial: false,
        metrics: parse("# HELP a b\nmuster_raft_disk_low 0\nmuster_tls_certificate_end_seconds 0\nc{d=\"e\"} 1\n"),
    };
    change(&mut told);
    Node {
        id,
        address: format!("10.0.0.{id}:8848"),
        cluster_id: Some("own".to_owned()),
        is_alive: true,
        told: Ok(told),
    }
}

fn fault(peer: u64) -> Fault {
    Fault {
        cause: "no_answer".into(),
        peer: Some(peer),
        text: format!("calls to member {peer} fail"),
    }
}

#[test]
fn a_member_whose_release_is_too_old_is_the_only_finding() {
    let (gate, member) = (muster_transport::Gate::default(), muster_model::MemberId(2));
    gate.note_release(member, muster_model::Release::of_version("0.6.0"));
    let reason = gate.refusal_of_release(member).unwrap();
    let error = muster_transport::Error::Forbidden {
        member,
        reason: reason.clone(),
    };
    let serving = node(1, |told| {
        (told.status.members, told.status.faults) = (members(1..=2), vec![fault(2)]);
        (told.status.leader, told.status.members[1].ping_error) = (None, Some(error.to_string()));
    });
    let reasons = format!("this node is starting: this node cannot use member 2 at a:2: {reason}; no raft leader");
    let starting = Node {
        told: Err(reasons.as_str().into()),
        ..node(3, |_| {})
    };
    for others in [vec![serving.clone()], vec![starting.clone()], vec![serving, starting]] {
        let nodes = [others, vec![node(2, |_| {})]].concat();
        assert_eq!(problems(&nodes, 0), [reason.as_str()]);
    }
}

#[test]
fn the_address_for_members_is_the_one_that_the_node_has() {
    let caller = node(1, |told| {
        (told.status.members, told.status.faults) = (members(1..=2), vec![fault(2)]);
    });
    let found = problems(&[caller, node(2, |_| {})], 0);
    assert!(found.len() == 1 && found[0].contains("member 2 at a:2"), "{found:?}");
}

#[test]
fn the_member_at_which_all_faulty_links_end_is_named_first() {
    let with_fault = |id| node(id, |told| told.status.faults = vec![fault(2)]);
    let found = problems(&[with_fault(1), node(2, |_| {}), with_fault(3)], 0);
    assert!(found.len() == 2 && found[0].contains("lead to member 2"), "{found:?}");
}

#[test]
fn without_a_leader_a_member_that_serves_older_data_is_named() {
    let at = |id, index| {
        node(id, |told| {
            (told.status.leader, told.status.applied_index) = (None, index)
        })
    };
    let found = problems(&[at(1, 9), at(2, 8)], 0);
    assert!(
        found.len() == 2 && found[1].contains("member 2 serves older data"),
        "{found:?}"
    );
}

#[test]
fn a_member_whose_log_is_in_doubt_is_named_although_it_is_ready() {
    let reason = "the end of the raft log is in doubt";
    let found = problems(&[node(1, |told| told.status.reasons = vec![reason.into()])], 0);
    assert!(
        found.len() == 1 && found[0].contains("member 1 may have lost"),
        "{found:?}"
    );
}

#[test]
fn a_member_that_has_no_majority_because_of_the_clocks_does_not_blame_the_network() {
    let alone = node(1, |told| {
        told.status.quorum = false;
        told.metrics =
            parse("muster_clock_skew_max_milliseconds 600000\nmuster_ephemeral_divergence_max_milliseconds 60000");
    });
    let found = problems(&[alone], 0);
    assert!(
        found.len() == 2 && found[0].contains("the clocks") && !found.concat().contains("network"),
        "{found:?}"
    );
}

#[test]
fn missing_writes_are_the_only_finding_unless_a_member_has_a_leader() {
    let waiting = || {
        node(2, |told| {
            told.status.leader = None;
            told.status.faults = vec![Fault {
                cause: "missing_writes".into(),
                peer: None,
                text: "give the writes up".into(),
            }];
        })
    };
    let without_leader = node(1, |told| told.status.leader = None);
    assert_eq!(problems(&[without_leader, waiting()], 0), ["give the writes up"]);
    let found = problems(&[node(1, |_| {}), waiting()], 0);
    assert!(found.iter().all(|it| !it.contains("give the writes up")), "{found:?}");
}

#[test]
fn a_member_that_is_down_is_named_once() {
    let down = Node {
        is_alive: false,
        told: Err("connection refused".into()),
        ..node(3, |_| {})
    };
    let found = problems(&[node(1, |told| told.status.faults = vec![fault(3)]), down], 0);
    assert!(found.len() == 1 && found[0].contains("member 3 at"), "{found:?}");
}

#[test]
fn a_removal_is_offered_only_with_a_leader_and_without_a_log_in_doubt() {
    let is_offered = |leader: Option<u64>, reason: &str| {
        let first = node(1, |told| told.status.leader = leader);
        let second = node(2, |told| {
            (told.status.leader, told.status.reasons) = (None, vec![reason.into()])
        });
        let down = Node {
            is_alive: false,
            told: Err("connection refused".into()),
            ..node(3, |_| {})
        };
        problems(&[first, second, down], 0)
            .concat()
            .contains("cluster remove 3")
    };
    assert!(is_offered(Some(1), "no leader"));
    assert!(!is_offered(None, "no leader"));
    assert!(!is_offered(Some(1), "the end of the raft log is in doubt"));
}

#[test]
fn without_a_majority_that_has_data_the_only_copy_and_the_way_out_are_named() {
    let member = |id: u64| {
        let member = json!({
            "id": id, "client_address": "a:1", "peer_address": "a:2", "role": "unknown", "voter": true, "alive": false, "ready": false,
            "reasons": [], "storage_warnings": [],
        });
        serde_json::from_value(member).unwrap()
    };
    let survivor = || node(1, |told| told.status.members = (1..=3).map(member).collect());
    let empty = |id| Node {
        is_alive: false,
        told: Err("the node is starting; this node belongs to no raft group yet".into()),
        ..node(id, |_| {})
    };
    let found = problems(&[survivor(), empty(2), empty(3)], 0);
    assert!(
        found.len() == 1 && found[0].contains("only known copy is at member 1: keep it"),
        "{found:?}"
    );
    let found = problems(&[survivor(), node(2, |_| {}), empty(3)], 0);
    assert!(
        found.len() == 1 && found[0].contains("member 3 runs, but has not joined"),
        "{found:?}"
    );
}

#[test]
fn no_firewall_is_blamed_for_a_node_of_another_cluster() {
    let refused = Fault {
        cause: "refused".into(),
        ..fault(3)
    };
    let caller = |id| node(id, |told| told.status.faults = vec![refused.clone()]);
    let found = problems(&[caller(1), caller(2), node(3, |told| told.status.local = 1)], 0).concat();
    assert!(
        found.contains("is not member 3") && !found.contains("firewall"),
        "{found}"
    );
}

#[test]
fn no_firewall_is_blamed_for_a_call_that_the_settings_forbid() {
    let with = |id, cause: &str, peer, text: &str| {
        let (cause, peer, text) = (cause.into(), Some(peer), text.into());
        node(id, |told| told.status.faults = vec![Fault { cause, peer, text }])
    };
    let caller = with(1, "refused", 2, "this node cannot use member 2 at a:1: egress.allowed");
    let found = problems(&[caller, with(2, "no_calls", 1, "check the firewall")], 0);
    assert!(found.len() == 1 && found[0].ends_with("egress.allowed"), "{found:?}");
}

#[test]
fn a_failed_write_is_tried_again_while_the_members_have_a_majority() {
    let failed = |leader: Option<u64>| {
        node(1, |told| {
            (told.status.leader, told.write_error) = (leader, Some(String::new()));
            told.status.quorum = leader.is_some();
        })
    };
    assert!(is_unsettled(&[failed(Some(2))]));
    assert!(!is_unsettled(&[failed(None)]) && !is_unsettled(&[node(1, |_| {})]));
}

#[test]
fn a_cluster_with_a_member_that_has_just_restarted_gets_a_second_look() {
    let misses_second = || node(1, |told| told.status.faults = vec![fault(2)]);
    let unseen = |reason: &str| Node {
        is_alive: false,
        told: Err(reason.into()),
        ..node(2, |_| {})
    };
    assert!(is_unsettled(&[node(1, |told| told.status.quorum = false)]));
    assert!(is_unsettled(&[misses_second(), node(2, |_| {})]));
    assert!(!is_unsettled(&[misses_second(), unseen("connection refused")]));
    let starting = [misses_second(), unseen("answered 503: this node is starting")];
    assert!(is_unsettled(&starting));
    let found = problems(&starting, 0);
    assert!(
        found.len() == 1 && found[0].contains("wait until it is ready"),
        "{found:?}"
    );
}

#[test]
fn a_healthy_cluster_has_no_problem() {
    assert_eq!(problems(&[node(1, |_| {}), node(2, |_| {})], 0), [""; 0]);
}

#[test]
fn each_problem_is_one_sentence_with_its_member() {
    let now = 100 * DAY_SECONDS;
    let metric = |name: &'static str, value: f64| {
        move |told: &mut NodeReport| {
            told.metrics.insert(name.to_owned(), value);
        }
    };
    let with = |change: Box<dyn FnOnce(&mut NodeReport)>| problems(&[node(1, |_| {}), node(2, change)], now);
    for (problems, said) in [
        (
            with(Box::new(|told| told.status.ready = false)),
            "member 2 is not ready",
        ),
        (
            with(Box::new(|told| told.status.quorum = false)),
            "does not reach a majority",
        ),
        (
            with(Box::new(|told| told.write_error = Some("outcome unknown".into()))),
            "write at member 2 has failed: outcome unknown",
        ),
        (
            with(Box::new(|told| told.status.faults = vec![fault(1)])),
            "member 2: calls to member 1 at",
        ),
        (
            with(Box::new(|told| told.status.committed_index = 20_000)),
            "has not applied 19999 writes",
        ),
        (
            with(Box::new(|told| told.status.held_instances = 40)),
            "40 instances have become silent",
        ),
        (
            with(Box::new(|told| told.status.version = "2".into())),
            "different versions, 1 and 2",
        ),
        (
            with(Box::new(|told| {
                let level = json!({ "cluster": 3, "known": 3, "outdated_members": [4] });
                told.status.feature_level = serde_json::from_value(level).unwrap();
            })),
            "member 4 does not know the feature level",
        ),
        (
            with(Box::new(|told| told.status.fatal = Some("x".into()))),
            "left the Raft group (x)",
        ),
        (
            with(Box::new(metric("muster_clock_skew_max_milliseconds", 501.0))),
            "differ by 501 ms",
        ),
        (
            with(Box::new(metric(
                "muster_ephemeral_divergence_max_milliseconds",
                12_000.0,
            ))),
            "for 12 s",
        ),
        (
            with(Box::new(metric("muster_raft_disk_low", 1.0))),
            "the disk of member 2",
        ),
        (
            with(Box::new(metric("muster_raft_diverged_states", 1.0))),
            "member 2 had other data than the cluster",
        ),
        (
            with(Box::new(metric("muster_raft_unsynced", 1.0))),
            "does not sync its log",
        ),
        (
            with(Box::new(metric("muster_persistent_unknown_commands_total", 1.0))),
            "its data differs from the others",
        ),
        (
            with(Box::new(metric("muster_persistent_rebuilt_total", 1.0))),
            "the checkpoint of member 2 was damaged",
        ),
        (
            with(Box::new(metric(
                "muster_webhook_events_total{outcome=\"refused\"}",
                7.0,
            ))),
            "has missed up to 7 changes",
        ),
        (with(Box::new(metric("muster_panics_total", 1.0))), "has had a panic"),
        (
            with(Box::new(metric("muster_tls_certificate_end_seconds", 103.5 * 86_400.0))),
            "member 2 ends in 3 days",
        ),
    ] {
        assert!(
            problems.len() == 1 && problems[0].contains(said),
            "{said}: {problems:?}"
        );
    }
}

#[test]
fn members_that_do_not_answer_are_named_before_the_missing_leader() {
    let silent = |is_alive| Node {
        is_alive,
        told: Err("connection refused".into()),
        ..node(3, |_| {})
    };
    let found = problems(&[node(1, |told| told.status.leader = None), silent(false)], 0);
    assert!(found.len() == 2 && found[1].contains("there is no leader"), "{found:?}");
    assert!(found[0].contains("member 3 at 10.0.0.3:8848 does not answer: its machine refuses"));
    let unreachable = problems(&[silent(true)], 0);
    assert!(
        unreachable.len() == 1 && unreachable[0].contains("member 3 runs"),
        "{unreachable:?}"
    );
}

fn members(ids: std::ops::RangeInclusive<u64>) -> Vec<MemberStatus> {
    let member = |id: u64| json!({ "id": id, "client_address": "a:1", "peer_address": "a:2", "role": "unknown", "voter": true, "alive": true, "ready": true, "reasons": [], "storage_warnings": [] });
    ids.map(|id| serde_json::from_value(member(id)).unwrap()).collect()
}

/// Returns what answers at the address of member `id`: member `local` of the cluster with this id and size.
fn answering(id: u64, local: u64, cluster: &str, size: u64) -> Node {
    let found = node(id, |told| {
        told.status.local = local;
        told.status.members = members(1..=size);
        told.metrics = parse(&format!(
            "muster_raft_cluster_info{{id=\"\"}} 0\nmuster_raft_cluster_info{{id=\"{cluster}\"}} 1"
        ));
    });
    Node {
        is_alive: cluster == "own" && local == id,
        ..found
    }
}

/// What can be found at the address of member `id` after a mistake with folders, ids or addresses.
fn mistakes(id: u64) -> Vec<Node> {
    let silent = |reason: &str| Node {
        is_alive: false,
        told: Err(reason.into()),
        ..node(id, |_| {})
    };
    vec![
        answering(id, id, "own", 3),
        answering(id, 5 - id, "own", 3),
        answering(id, id, "other", 1),
        answering(id, id, "other", 3),
        answering(id, 1, "other", 3),
        silent("connection refused"),
        silent("this node belongs to no raft group yet"),
    ]
}

#[test]
fn whatever_runs_at_two_addresses_a_step_that_loses_something_comes_only_behind_its_condition() {
    let count = mistakes(2).len();
    for (second, third) in (0..count * count).map(|number| (number / count, number % count)) {
        for leader in [Some(1), None] {
            let mut nodes = [
                answering(1, 1, "own", 3),
                mistakes(2).remove(second),
                mistakes(3).remove(third),
            ];
            for told in nodes.iter_mut().flat_map(|node| &mut node.told) {
                told.status.leader = leader;
                told.status.applied_index = told.status.local;
            }
            let found = problems(&nodes, 0);
            assert_eq!(found.is_empty(), second + third == 0 && leader.is_some(), "{found:?}");
            for problem in found {
                let unconditional = problem.split("Only if").next().unwrap();
                for loss in ["stop", "remove", "away", "empty folder", "new cluster", "delete"] {
                    assert!(!unconditional.contains(loss), "{problem}");
                }
            }
        }
    }
}

#[test]
fn the_leader_of_another_cluster_does_not_count_for_this_one() {
    let mut survivor = answering(1, 1, "own", 3);
    survivor.told.iter_mut().for_each(|told| told.status.leader = None);
    let found = problems(&[survivor, answering(2, 2, "other", 3), mistakes(3).remove(5)], 0);
    assert!(found[2].contains("there is no leader"), "{found:?}");
    assert!(found[0].contains("member 2 of another cluster"), "{found:?}");
    assert!(!found[1].contains("cluster remove"), "{found:?}");
}

#[test]
fn a_stranger_at_the_client_address_of_the_first_member_is_named_and_the_others_are_not() {
    // The real member 1 is alive at its peer address.
    let stranger = Node {
        is_alive: true,
        ..answering(1, 1, "other", 3)
    };
    let found = problems(&[stranger, answering(2, 2, "own", 3), answering(3, 3, "own", 3)], 0);
    assert!(found.len() == 1 && found[0].contains("is not member 1"), "{found:?}");
}

#[test]
fn each_unusable_file_is_named() {
    let metrics = r#"muster_unusable_files{cause="",file=""} 0
muster_unusable_files{cause="expired",file="/my files/tls.crt"} 1
muster_unusable_files{cause="unreadable",file="C:\\a.key"} 1"#;
    let found = problems(&[node(1, |told| told.metrics = parse(metrics))], 0);
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(
        found[0].contains("/my files/tls.crt of member 1 has an expired certificate"),
        "{found:?}"
    );
    assert!(found[1].contains(r"C:\a.key of member 1 cannot be read"), "{found:?}");
}

#[test]
fn an_expired_authority_is_not_said_to_make_peers_refuse_the_member() {
    let metrics = r#"muster_unusable_files{cause="invalid_authority",file="clients.crt"} 1"#;
    let found = problems(&[node(1, |told| told.metrics = parse(metrics))], 0);
    assert!(
        found.len() == 1 && found[0].contains("has a certificate authority"),
        "{found:?}"
    );
    assert!(!found[0].contains("would refuse"), "{found:?}");
}
