//! `muster doctor` warns before a limit refuses requests.

use crate::access::Operator;
use crate::process::Process;
use muster_testkit::{PATIENCE, eventually};

#[tokio::test]
async fn doctor_names_a_limit_and_the_share_of_an_address_from_80_percent_on() {
    let settings = [
        "--set=ephemeral.instances_max=5",
        "--set=push.udp_subscriptions_max=10",
        // So that this machine stands for a proxy that nobody has named.
        "--set=sources.exempt=[]",
    ];
    let mut node = Process::start(&settings.map(str::to_owned));
    let add = |port: u16| {
        node.ask(
            "POST",
            &format!("/nacos/v1/ns/instance?serviceName=s&ip=127.0.0.1&port={port}"),
            "",
        );
        let subscribe = format!("/nacos/v1/ns/instance/list?serviceName=s{port}&clientIP=127.0.0.1&udpPort=9");
        node.ask("GET", &subscribe, "User-Agent: Nacos-Java-Client:v1.4.8\r\n");
    };
    (1..=3).for_each(add);
    let operator = Operator::of(&node);
    let is_measured = || async {
        let series = r#"muster_limit_used_ratio{limit="ephemeral.instances_max",scope="total"} 0.6"#;
        anyhow::ensure!(node.ask("GET", "/metrics", "").contains(series));
        Ok(())
    };
    eventually(PATIENCE, "the metric", is_measured).await.unwrap();
    let (_, said) = operator.runs("doctor");
    assert!(!said.contains("of the limit "), "{said}");

    let warns = || async {
        // Also renews the instances.
        (1..=4).for_each(add);
        let (code, said) = operator.runs("doctor");
        let has_total = said.contains("uses 80 % of the limit ephemeral.instances_max");
        let has_share = said.contains("80 % of its share of the limit push.udp_subscriptions_max");
        anyhow::ensure!(code == Some(1) && has_total && has_share, "{said}");
        Ok(())
    };
    eventually(PATIENCE, "two warnings", warns).await.unwrap();
    assert_eq!(
        node.line("one address uses most of its share of a limit")["source"],
        "127.0.0.1"
    );
}
