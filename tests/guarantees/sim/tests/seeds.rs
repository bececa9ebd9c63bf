//! Runs a few seeds of each world, and checks that a seed repeats exactly. Each runs in its own process.
//!
//! Without optimisation, a seed takes up to half a minute. So `cargo test` runs one or two for each kind of world: faults of nodes,
//! partial faults, the link with Nacos, and sites. `cargo xtask marked slow` runs the others.

use std::process::Command;

/// Runs a seed and returns its last output. Fails if a rule was broken.
fn run(seed: u64, world: &str, length: &[&str]) -> String {
    let seed = seed.to_string();
    let given = [&["--world", world, "--seed", &seed], length].concat();
    let output = Command::new(env!("CARGO_BIN_EXE_muster-sim"))
        .args(&given)
        .output()
        .expect("the simulation starts");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(
        output.status.success(),
        "{text}\nagain: cargo run -p muster-sim -- {} --trace",
        given.join(" ")
    );
    text
}

const SHORT: &[&str] = &["--short"];
const FULL: &[&str] = &[];

/// Returns the hash over all events.
fn hash(text: &str) -> &str {
    let mut words = text.split_whitespace();
    words.find(|word| *word == "hash").expect("a hash is told");
    words.next().expect("a hash is told")
}

#[test]
fn a_seed_repeats_everything_that_happens_and_another_seed_does_not() {
    let (first, again, other) = (run(3, "crash", SHORT), run(3, "crash", SHORT), run(4, "crash", SHORT));
    assert_eq!(hash(&first), hash(&again));
    assert_ne!(hash(&first), hash(&other));
}

#[test]
#[ignore = "slow: a further seed"]
fn a_seed_with_cut_links_repeats_too() {
    assert_eq!(hash(&run(5, "cuts", SHORT)), hash(&run(5, "cuts", SHORT)));
}

// Complete seeds, in worlds that together have every fault. Each is a test, so that they run in parallel.

#[test]
#[ignore = "slow: a further seed"]
fn no_promise_is_broken_when_members_come_and_go() {
    run(1, "members", FULL);
}

#[test]
#[ignore = "slow: a further seed"]
fn no_promise_is_broken_when_disks_fail_and_power_goes() {
    run(1, "disk", FULL);
}

#[test]
#[ignore = "slow: a further seed"]
fn no_promise_is_broken_in_cuts_and_splits() {
    run(1, "cuts", FULL);
}

#[test]
fn no_promise_is_broken_when_everything_fails_at_once() {
    assert!(run(3, "storm", FULL).contains("suspected as unanswered"));
}

#[test]
#[ignore = "slow: further seeds"]
fn no_promise_is_broken_with_longer_and_with_shorter_times_than_the_defaults() {
    run(1, "timings", FULL);
    run(2, "timings", FULL);
}

#[test]
fn no_acknowledged_write_is_lost_when_the_end_of_a_log_is_damaged() {
    run(1, "damage", SHORT);
}

#[test]
#[ignore = "slow: a further seed"]
fn a_node_with_a_log_in_doubt_serves_no_old_data_just_before_the_election() {
    run(3419, "loss", FULL);
}

#[test]
#[ignore = "slow: a further seed"]
fn ready_nodes_are_equal_again_after_their_states_have_diverged() {
    run(1, "diverge", FULL);
}

#[test]
#[ignore = "slow: a further seed"]
fn no_promise_is_broken_while_members_run_different_versions() {
    run(1, "versions", FULL);
}

#[test]
#[ignore = "slow: a further seed"]
fn connections_spread_by_themselves_and_no_list_lacks_a_moving_client() {
    assert!(run(1, "balance", SHORT).contains(" moves"));
}

#[test]
#[ignore = "slow: a further seed"]
fn an_address_stays_listed_while_other_replicas_behind_it_come_and_go() {
    run(1, "replicas", FULL);
}

#[test]
#[ignore = "slow: a further seed"]
fn the_clients_of_a_minority_are_served_by_the_majority_within_thirty_seconds() {
    run(1, "minority", FULL);
    run(2, "minority", FULL);
}

#[test]
#[ignore = "slow: a further seed"]
fn a_member_whose_disk_went_back_does_not_lead_after_it_has_heard_of_later_commits() {
    run(201, "diverge", FULL);
}

#[test]
fn writes_go_on_when_all_processes_run_in_short_bursts() {
    assert!(run(46, "all-starved", FULL).contains("period_ms: 800"));
}

#[test]
#[ignore = "slow: a further seed"]
fn writes_go_on_and_the_leadership_stays_when_all_nodes_are_slow() {
    assert!(run(9, "all-slow-disks", SHORT).contains("sync_ms: 2000"));
    assert!(run(4, "all-starved", SHORT).contains("period_ms: 600"));
    assert!(run(5, "all-far", SHORT).contains("one_way_ms: 390"));
}

// One partial fault each. The seed chooses its details.

/// Runs a short seed, and checks that it has the fault that the test is about.
fn strike(seed: u64, world: &str, site: &str, fault: &str) {
    let text = run(seed, world, &["--short", "--at", site]);
    assert!(text.contains(fault), "{text}");
}

#[test]
#[ignore = "slow: a further seed"]
fn an_idle_leader_that_is_far_away_still_takes_writes() {
    strike(9, "far", "leader", "idle for 10000");
    // No other member would lead better.
    strike(9, "far", "everywhere", "idle for 10000");
}

#[test]
#[ignore = "slow: a further seed"]
fn writes_go_on_when_nobody_can_call_the_leader() {
    strike(8, "closed", "leader", "(Drops, In)");
}

#[test]
fn a_follower_with_a_full_disk_stops_serving_and_leads_no_listener_back() {
    strike(2, "full-disk", "follower", "free_bytes: 1048576");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_follower_that_can_send_only_small_packets_to_the_leader_stops_serving() {
    strike(10, "mtu", "link", "(SmallPackets, In)");
}

#[test]
#[ignore = "slow: further seeds"]
fn no_promise_is_broken_when_packets_are_lost() {
    for seed in [2, 30, 38] {
        run(seed, "lossy", FULL);
    }
}

#[test]
#[ignore = "slow: a further seed"]
fn no_promise_is_broken_when_no_link_passes_large_packets() {
    assert!(run(129, "partial", FULL).contains("(SmallPackets, In) at Everywhere"));
    assert!(run(241, "partial", FULL).contains("(SmallPackets, Both) at Everywhere"));
}

// The link. The rest of the seed's division by five chooses the version of Nacos.

fn migrate(seed: u64, episodes: &str) {
    run(seed, "link", &["--episodes", episodes]);
}

#[test]
#[ignore = "slow: a further seed"]
fn nacos_1_keeps_its_data_through_a_restore_in_muster_and_a_new_reader() {
    migrate(0, "muster-restored,reader-killed");
}

#[test]
fn an_emptied_nacos_2_3_deletes_nothing_in_muster() {
    migrate(2, "nacos-emptied");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_disabled_instance_stays_so_on_its_way_back_to_nacos_2_0() {
    migrate(1, "there-and-back");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_restored_nacos_2_5_rolls_nothing_back_in_muster() {
    migrate(3, "nacos-restored,failing");
}

#[test]
#[ignore = "slow: a further seed"]
fn the_instances_of_an_overloaded_nacos_3_stay_listed() {
    migrate(4, "overloaded");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_link_does_not_end_because_a_nacos_with_clients_is_cut_off() {
    migrate(2, "cut-off");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_beta_release_that_nacos_has_lost_waits_for_a_person_also_after_a_failed_read() {
    migrate(3, "beta-lost-unread");
}

#[test]
#[ignore = "slow: a further seed"]
fn settings_and_beta_releases_that_both_sides_have_changed_wait_for_a_person() {
    migrate(4, "both-edited");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_change_right_after_a_large_restore_is_copied_as_usual() {
    migrate(4, "large-restore");
}

#[test]
fn it_is_not_safe_while_a_restore_runs() {
    migrate(3, "long-restore");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_lost_configuration_and_its_beta_release_are_decided_together() {
    migrate(2, "beta-lost");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_beta_release_that_changed_while_the_link_was_down_waits_for_a_person() {
    migrate(2, "beta-unwatched");
}

#[test]
#[ignore = "slow: a further seed"]
fn the_status_says_why_the_accounts_cannot_be_read() {
    migrate(3, "accounts-unread");
}

#[test]
#[ignore = "slow: a further seed"]
fn the_plan_names_a_persistent_instance_that_differs() {
    migrate(3, "instance-differs");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_link_does_not_end_if_nacos_has_run_unread_before_it_stopped() {
    migrate(2, "failed-and-off");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_backup_with_purged_history_rolls_nothing_back_and_conflicts_stay_named() {
    migrate(2, "nacos-purged,conflicts,route-fails");
}

#[test]
#[ignore = "slow: a further seed"]
fn instances_without_a_namespace_and_the_end_of_a_beta_release_are_copied() {
    for seed in [2, 4] {
        migrate(seed, "empty-namespace,beta-stopped");
    }
}

#[test]
#[ignore = "slow: a further seed"]
fn instances_are_copied_without_the_database_and_safe_needs_each_member_of_nacos() {
    migrate(2, "no-database,pending-edit,members");
}

#[test]
#[ignore = "slow: a further seed"]
fn a_new_address_of_nacos_loses_neither_copies_nor_tls_nor_a_standalone_server() {
    migrate(2, "other-address,standalone,bad-user");
}

#[test]
#[ignore = "slow: a further seed"]
fn another_address_of_nacos_3_shortens_no_list_and_the_plan_names_a_large_content() {
    migrate(4, "no-database,other-address,too-large,members");
}

// Two clusters with the same name.

#[test]
fn two_clusters_stay_apart_and_no_living_member_is_displaced() {
    run(0, "twins", &["--episodes", "swap,newcomers,clone,alone"]);
}

#[test]
#[ignore = "slow: a further seed"]
fn clusters_that_got_their_ids_by_an_upgrade_stay_apart() {
    run(
        1,
        "twins",
        &["--episodes", "swap,swap-wiped,newcomers,clone,old-image,comeback,alone"],
    );
}

// Repairs.

#[test]
fn no_history_of_repairs_gives_two_leaders() {
    run(7, "repairs", FULL);
}

#[test]
#[ignore = "slow: further seeds"]
fn no_history_of_repairs_loses_a_write_in_silence_or_leaves_a_member_out() {
    for seed in 1..=12 {
        run(seed, "repairs", FULL);
    }
}

// Sites.

#[test]
#[ignore = "slow: a further seed"]
fn a_removal_at_the_home_arrives_after_each_fault() {
    run(0, "sites", &["--episodes", "removal-in-fault"]);
}

#[test]
#[ignore = "slow: a further seed"]
fn no_list_gets_shorter_while_instances_flap_and_the_nodes_of_two_sites_fail() {
    run(0, "sites", &["--episodes", "flapping,node-killed,inner-cut"]);
}

#[test]
#[ignore = "slow: a further seed"]
fn a_site_serves_its_copies_through_a_cut_and_a_restart() {
    run(1, "sites", &["--episodes", "cut,restart-in-cut"]);
}

#[test]
#[ignore = "slow: a further seed"]
fn a_home_that_loses_data_erases_no_copy() {
    run(2, "sites", &["--episodes", "mass-removal,home-restored,home-emptied"]);
}

#[test]
#[ignore = "slow: a further seed"]
fn a_site_gets_only_what_its_user_may_read_and_survives_a_sick_home() {
    run(3, "sites", &["--episodes", "revoked,late-permission,sick,mistakes"]);
}

#[test]
#[ignore = "slow: a further seed"]
fn a_site_gets_changes_over_a_bad_link_or_says_why_not() {
    run(5, "sites", &["--episodes", "reader-cut,balancer,slow,many-configs"]);
}

#[test]
#[ignore = "slow: a further seed"]
fn the_password_for_a_site_outlasts_a_change_of_keys() {
    run(6, "sites", &["--episodes", "new-keys"]);
}

#[test]
#[ignore = "slow: a further seed"]
fn a_drain_waits_for_other_sites_or_names_them() {
    run(4, "sites", &["--episodes", "drain"]);
}

#[test]
#[ignore = "slow: a further seed"]
fn a_reader_delays_only_the_drains_of_what_it_may_read_and_can_be_forgotten() {
    run(7, "sites", &["--episodes", "drain-readers"]);
}

#[test]
#[ignore = "slow: it simulates several minutes"]
fn safe_to_stop_is_true_of_each_kind_of_client_also_of_one_with_a_cache() {
    run(8, "sites", &["--episodes", "drain-callers"]);
}

#[test]
#[ignore = "slow: further seeds"]
fn safe_to_stop_stays_true_through_restarts_cuts_and_lost_datagrams() {
    for seed in 9..12 {
        run(seed, "sites", &["--episodes", "drain-faults"]);
    }
}

#[test]
fn copies_from_a_home_site_and_from_nacos_reach_protected_configurations() {
    run(1, "sites", &["--episodes", "protected"]);
    migrate(1, "protected");
}
