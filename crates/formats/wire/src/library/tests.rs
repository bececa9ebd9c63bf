use super::*;

/// Names the abilities in which `library` differs from an unknown one.
fn abilities(library: &Library) -> String {
    let (own, unknown) = (format!("{library:#?}"), format!("{UNKNOWN:#?}"));
    let differing = own.lines().filter(|line| !unknown.contains(line));
    let words = differing.map(|line| line.trim_matches([' ', ',']).replace(": true", "").replace(": ", "="));
    words.collect::<Vec<_>>().join(" ")
}

const AGENTS: &[(&[&str], &str)] = &[
    (
        &["Nacos-Java-Client:v1.0.0"],
        "may_cache_lists needs_grouped_names needs_strict_put retries_in_background repeats_long_polls \
         renews_on_time delays_beat_after_change warns_of_older_lists answers_probes moves=OncePerSignal computes_instance_times ignores_older_lists \
         skips_nameless_lists subscribes_before_lookup after_misdirected=Repeats",
    ),
    (
        &[
            "Nacos-Java-Client:v1.4.2-SNAPSHOT",
            "Nacos-Java-Client:v1.4.6",
            "Nacos-Java-Client:v2.4.3",
            "Nacos-Java-Client:v3.2.1",
        ],
        "may_cache_lists needs_grouped_names needs_strict_put retries_in_background repeats_long_polls follows_redirects accepts_not_modified \
         renews_on_time delays_beat_after_change warns_of_older_lists answers_probes moves=OncePerSignal computes_instance_times ignores_older_lists \
         skips_nameless_lists subscribes_before_lookup after_misdirected=Repeats",
    ),
    (
        &["Nacos-Java-Client:v2.0.4", "Nacos-Java-Client:v2.1.1"],
        "may_cache_lists needs_grouped_names needs_strict_put retries_in_background repeats_long_polls follows_redirects accepts_not_modified \
         renews_on_time delays_beat_after_change warns_of_older_lists answers_probes moves=OncePerSignal computes_instance_times ignores_older_lists \
         skips_nameless_lists subscribes_before_lookup polls_subscriptions after_misdirected=Repeats",
    ),
    (
        &["Nacos-Java-Client:v0.9.9", "Nacos-Java-Client:v", "Nacos-Java-Client"],
        "may_cache_lists retries_in_background repeats_long_polls \
         renews_on_time delays_beat_after_change warns_of_older_lists answers_probes moves=OncePerSignal computes_instance_times ignores_older_lists \
         skips_nameless_lists subscribes_before_lookup after_misdirected=Repeats",
    ),
    (
        &["Nacos-Go-Client:v1.1.4", "Nacos-Go-Client:v2.3.5"],
        "retries_in_background repeats_long_polls follows_redirects renews_on_time datagram_bytes_max=4024 answers_probes moves=AfterFailedCheck \
         ignores_same_time drops_typed_reasons after_misdirected=Repeats",
    ),
    (
        &[
            "Nacos-Python-Client:v1.0.0",
            "Nacos-Python-Client:v2.0.0",
            "Nacos-Python-Client:v3.2.0",
        ],
        "repeats_long_polls answers_probes moves=AfterFailedIdleCheck ignores_same_time after_misdirected=GivesUp",
    ),
    (
        &["Nacos-Rust-Client:0.8.3"],
        "repeats_long_polls answers_probes message_bytes_max=4194304 ignores_older_lists needs_error_response",
    ),
    (
        &["Nacos-CSharp-Client:v0.9.0"],
        "repeats_long_polls renews_on_time answers_probes after_misdirected=GivesUp",
    ),
    (
        &["Nacos-go-Client:v1.0.1"],
        "repeats_long_polls follows_redirects renews_on_time datagram_bytes_max=4024 answers_probes moves=AfterFailedCheck ignores_same_time \
         drops_typed_reasons after_misdirected=Repeats",
    ),
    (&["Nacos-Hyperf-Client:v3.1"], "repeats_long_polls needs_nacos_2_lists"),
    (&["Nacos-SDK-Java:v2.0.0"], "may_cache_lists repeats_long_polls"),
    (
        &["Nacos-C-Client:v1.0.12", "Nacos-DNS:v0.4.3", "Nacos-Server:v1.4.6"],
        "repeats_long_polls",
    ),
    (
        &["muster-sdk:v0.1.0", "muster-sdk:v0.5.0"],
        "needs_grouped_names needs_exact_timeout names_namespaces_literally announces_subscriptions \
         renews_on_time reads_answer_first answers_probes moves=WhenAsked after_misdirected=GivesUp",
    ),
    (
        &["Java/17.0.15"],
        "may_cache_lists repeats_long_polls follows_redirects fetches_deltas_apart needs_quick_refusal after_misdirected=GivesUp",
    ),
    (
        &[
            "Java-EurekaClient/v1.10.18",
            "Java-http-client/17.0.15",
            "Apache-HttpClient/5.4.1 (Java/17.0.15)",
        ],
        "may_cache_lists fetches_deltas_apart",
    ),
    (&["Jersey/3.0.5", "ReactorNetty/1.1.22"], "fetches_deltas_apart"),
    (&["Mozilla/5.0 (X11; Linux x86_64)"], "obeys_web_pages"),
    (&["", "Eureka", "unirest-java/3.1.00"], "may_cache_lists"),
    (
        &[
            "curl/8.5.0",
            "Go-http-client/1.1",
            "vip-client4cpp:v1.0.12",
            "unit-nginx",
        ],
        "",
    ),
];

#[test]
fn each_agent_has_the_abilities_of_its_library() {
    for (agents, expected) in AGENTS {
        for agent in *agents {
            assert_eq!(abilities(Library::of(agent)), *expected, "{agent:?}");
        }
    }
}

#[test]
fn nothing_is_expected_of_an_unknown_client() {
    assert!(!format!("{:?}", Library::of("curl/8.5.0")).contains("true"));
}

#[test]
fn the_client_version_header_counts_only_without_a_user_agent_or_for_node() {
    for (user_agent, client_version, expected) in [
        (None, "Nacos-Java-Client:v1.0.0", NODE),
        (Some("  "), "Nacos-Java-Client:v1.0.0", NODE),
        (Some("curl/8.5.0"), "Nacos-Java-Client:v1.0.0", UNKNOWN),
        (Some("node-urllib/2.44.0"), "nodejs-diamond-client/2.6.0", NODE_CONFIGS),
    ] {
        assert_eq!(
            *Library::of_headers(user_agent, Some(client_version)),
            expected,
            "{user_agent:?}"
        );
    }
}

#[test]
fn libraries_for_eureka_retry_a_renewal_and_scripts_do_not() {
    for (has_timestamp, agent, encoding, retries) in [
        (true, Some("Java-EurekaClient/v1.10.18"), Some("gzip"), true),
        (false, None, Some("gzip, deflate"), true),
        (false, Some("python-requests/2.32.3"), Some("gzip, deflate"), false),
        (false, None, None, false),
    ] {
        let library = Library::of_eureka_renewal(has_timestamp, agent, encoding);
        assert_eq!(library.retries_renewals, retries, "{agent:?} {encoding:?}");
    }
}

#[test]
fn a_client_of_eureka_may_cache_lists_unless_its_agent_rules_java_out() {
    for (agent, may_cache) in [
        ("python-httpx/0.28.1", false),
        ("Python-urllib/3.12", false),
        ("Go-http-client/1.1", false),
        ("Java-EurekaClient/v1.10.18", true),
        ("ReactorNetty/1.1.22", true),
        ("okhttp/4.12.0", true),
        ("", true),
    ] {
        assert_eq!(Library::of_eureka_fetch(agent).may_cache_lists, may_cache, "{agent}");
    }
}

#[test]
fn the_sdk_repeats_misdirected_requests_from_version_0_6_on() {
    let repeats =
        |version| Library::of(&format!("muster-sdk:v{version}")).after_misdirected == AfterMisdirected::Repeats;
    assert_eq!(
        ["0.4.0", "0.5.0", "0.6.0", "0.10.0"].map(repeats),
        [false, false, true, true]
    );
}

#[test]
fn only_clients_that_can_unpack_gzip_are_sent_it() {
    for (agent, header, expected) in [
        ("Nacos-Java-Client:v1.4.6", "gzip,deflate,sdch", true),
        ("Nacos-Java-Client:v2.0.4", "gzip,deflate,sdch", true),
        ("Nacos-Java-Client:v1.4.2", "gzip,deflate,sdch", true),
        ("Nacos-Java-Client:v1.4.1", "gzip,deflate,sdch", false),
        ("Nacos-Java-Client:v1.3.2", "gzip,deflate,sdch", false),
        ("Nacos-Java-Client:v1.0.0", "gzip,deflate,sdch", false),
        ("Nacos-CSharp-Client:v1.1.0", "gzip", false),
        ("Nacos-Go-Client:v1.1.4", "gzip", true),
        ("Nacos-Go-Client:v1.1.4", "gzip,deflate,sdch", false),
        ("curl/8.5.0", "br, GZIP; q=0.5", true),
        ("curl/8.5.0", "gzip;q=0", false),
        ("curl/8.5.0", "identity", false),
    ] {
        assert_eq!(Library::unpacks_gzip(agent, header), expected, "{agent} {header}");
    }
}
