//! Requests of public scripts and tools for Nacos, sent as they send them.

use super::rig::Rig;

/// Method, path below the prefix, form in the body, and a part of the answer that the script depends on.
type Step = (&'static str, &'static str, &'static str, &'static str);

struct Script {
    source: &'static str,
    steps: &'static [Step],
}

/// Each script runs against its own server. There, `orders` has one instance, registered as by a Dubbo provider.
const SCRIPTS: &[Script] = &[
    Script {
        source: "the examples of Nacos's Open API Guide for 1.x (nacos-group.github.io)",
        steps: &[
            (
                "POST",
                "/v1/ns/instance?port=8848&healthy=true&ip=11.11.11.11&weight=1.0&serviceName=nacos.test.3&encoding=GBK&namespaceId=n1",
                "",
                "ok",
            ),
            (
                "PUT",
                "/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=20880&clusterName=DEFAULT&weight=8&metadata={}",
                "",
                "ok",
            ),
            ("GET", "/v1/ns/instance/list?serviceName=orders", "", r#""weight":8.0"#),
            (
                "GET",
                "/v1/ns/instance/list?serviceName=orders",
                "",
                r#""path":"com.acme.Orders""#,
            ),
            (
                "PUT",
                "/v1/ns/instance/beat?serviceName=nacos.test.2&beat=%7b%22cluster%22%3a%22c1%22%2c%22ip%22%3a%22127.0.0.1%22%2c%22metadata%22%3a%7b%7d%2c%22port%22%3a8080%2c%22scheduled%22%3atrue%2c%22serviceName%22%3a%22x%22%2c%22weight%22%3a1%7d",
                "",
                r#""code":10200"#,
            ),
            (
                "POST",
                "/v1/ns/service?serviceName=nacos.test.4&metadata=k1%3dv1",
                "",
                "ok",
            ),
            ("GET", "/v1/ns/service/list?pageNo=1&pageSize=2", "", r#""count":3"#),
            (
                "DELETE",
                "/v1/ns/instance?serviceName=nacos.test.1&ip=1.1.1.1&port=8888&clusterName=TEST1",
                "",
                "ok",
            ),
        ],
    },
    Script {
        source: "a rolling update that takes the old instance off before it stops it",
        steps: &[
            (
                "PUT",
                "/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=20880&enabled=false",
                "",
                "ok",
            ),
            ("GET", "/v1/ns/instance/list?serviceName=orders", "", r#""hosts":[]"#),
        ],
    },
    Script {
        source: "the guide of starter-registry-nacos of go-spring, which drains an instance by its weight",
        steps: &[
            (
                "PUT",
                "/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=20880&weight=0&ephemeral=true&groupName=DEFAULT_GROUP",
                "",
                "ok",
            ),
            (
                "GET",
                "/v1/ns/instance/list?serviceName=orders&groupName=DEFAULT_GROUP",
                "",
                r#""weight":0.0"#,
            ),
        ],
    },
    Script {
        source: "offline and online of zqyangchn/nacos-service-discovery-controller",
        steps: &[
            (
                "POST",
                "/v1/auth/login",
                "username=nacos&password=nacos",
                r#""accessToken""#,
            ),
            (
                "GET",
                "/v1/console/namespaces?accessToken=t",
                "",
                r#""namespaceShowName":"public""#,
            ),
            (
                "GET",
                "/v1/ns/service/list?accessToken=t&namespaceId=&pageNo=1&pageSize=200",
                "",
                r#""doms":["orders"]"#,
            ),
            (
                "PUT",
                "/v1/ns/instance?accessToken=t&clusterName=&enabled=false&ephemeral=false&groupName=&healthy=true&ip=10.0.0.1&metadata=&namespaceId=&port=20880&serviceName=orders&weight=1",
                "",
                "ok",
            ),
            ("GET", "/v1/ns/instance/list?serviceName=orders", "", r#""hosts":[]"#),
            (
                "PUT",
                "/v1/ns/instance?accessToken=t&clusterName=&enabled=true&ephemeral=false&groupName=&healthy=true&ip=10.0.0.1&metadata=&namespaceId=&port=20880&serviceName=orders&weight=1",
                "",
                "ok",
            ),
            (
                "GET",
                "/v1/ns/instance?accessToken=t&cluster=&ephemeral=false&groupName=&healthyOnly=false&ip=10.0.0.1&namespaceId=&port=20880&serviceName=orders",
                "",
                r#""path":"com.acme.Orders""#,
            ),
        ],
    },
    Script {
        source: "down and up of yeyoke/nacos-service-switcher",
        steps: &[
            (
                "PUT",
                "/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=20880&enabled=false&groupName=DEFAULT_GROUP&clusterName=DEFAULT&ephemeral=true&weight=1.0&namespaceId=public&metadata=%7B%22path%22%3A+%22com.acme.Orders%22%7D",
                "",
                "ok",
            ),
            ("GET", "/v1/ns/instance/list?serviceName=orders", "", r#""hosts":[]"#),
        ],
    },
    Script {
        source: "a clean-up that removes all instances of a service and then the service",
        steps: &[
            (
                "GET",
                "/v1/ns/instance/list?serviceName=orders&namespaceId=public&groupName=DEFAULT_GROUP",
                "",
                r#""instanceId":"10.0.0.1#20880#DEFAULT#DEFAULT_GROUP@@orders""#,
            ),
            (
                "DELETE",
                "/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=20880&namespaceId=public&groupName=DEFAULT_GROUP",
                "",
                "ok",
            ),
            (
                "DELETE",
                "/v1/ns/service?serviceName=orders&namespaceId=public&groupName=DEFAULT_GROUP",
                "",
                "ok",
            ),
            (
                "GET",
                "/v1/ns/service/list?pageNo=1&pageSize=100&namespaceId=public",
                "",
                r#""doms":[]"#,
            ),
        ],
    },
    Script {
        source: "script/init_nacos.sh of yhhhhhhLin/yh-api-backed",
        steps: &[(
            "POST",
            "/v1/console/namespaces",
            "customNamespaceId=yhapi-default&namespaceName=yhapi-default&namespaceDesc=yhapi default config",
            "true",
        )],
    },
    Script {
        source: "scripts/startup.sh of nacos-group/nacos-sdk-nodejs, and probes in Kubernetes",
        steps: &[
            ("GET", "/v1/ns/operator/metrics", "", r#""status":"UP""#),
            ("GET", "/v1/console/health/readiness", "", "OK"),
            ("GET", "/actuator/health", "", r#"{"status":"UP"}"#),
        ],
    },
    Script {
        source: "register_instance.sh, watchInstances.sh and deregister_instance.sh of ChinaModernAppGroup/MSDA-Demo",
        steps: &[
            (
                "POST",
                "/v1/auth/login",
                "username=nacos&password=nacos",
                r#""accessToken""#,
            ),
            (
                "POST",
                "/v1/ns/instance?serviceName=msda.nacos.com&ip=10.0.0.2&port=8080&ephemeral=false&accessToken=t",
                "",
                "ok",
            ),
            (
                "GET",
                "/v1/ns/instance/list?serviceName=msda.nacos.com&accessToken=t",
                "",
                r#""instanceId":"10.0.0.2#8080#DEFAULT#DEFAULT_GROUP@@msda.nacos.com""#,
            ),
            (
                "DELETE",
                "/v1/ns/instance?serviceName=msda.nacos.com&ip=10.0.0.2&port=8080&ephemeral=false",
                "",
                "ok",
            ),
            (
                "GET",
                "/v1/ns/instance/list?serviceName=msda.nacos.com",
                "",
                r#""hosts":[]"#,
            ),
        ],
    },
    Script {
        source: "monitor1.py of Lanpice/monitoring_scripts, which exports the health of all instances",
        steps: &[
            (
                "GET",
                "/v1/ns/service/list?namespaceId=public&pageNo=1&pageSize=200",
                "",
                r#""doms":["orders"]"#,
            ),
            (
                "GET",
                "/v1/ns/instance/list?serviceName=orders&namespaceId=public",
                "",
                r#""healthy":true"#,
            ),
        ],
    },
    Script {
        source: "nacos_api.py of mianjune/nacos-prometheus-api, which exports targets for Prometheus",
        steps: &[
            (
                "GET",
                "/v1/ns/service/list?pageNo=1&pageSize=1000",
                "",
                r#""doms":["orders"]"#,
            ),
            (
                "GET",
                "/v1/ns/instance/list?pageNo=1&pageSize=1000&serviceName=orders&healthyOnly=True",
                "",
                r#""ip":"10.0.0.1""#,
            ),
        ],
    },
    Script {
        source: "example/prometheus/prometheus-cluster.yaml of nacos-group/nacos-docker",
        steps: &[(
            "GET",
            "/actuator/prometheus",
            "",
            "# TYPE muster_http_requests_total counter",
        )],
    },
];

#[tokio::test]
async fn public_scripts_for_nacos_get_the_answers_that_they_depend_on() {
    for script in SCRIPTS {
        let rig = Rig::open().await;
        let provider = "/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=20880&metadata=path=com.acme.Orders";
        rig.call("POST", provider).await.is(200, "ok");
        for (method, path, form, expected) in script.steps {
            let answer = match *form {
                "" => rig.call(method, path).await,
                form => rig.form(method, path, form).await,
            };
            let told = format!("{}: {method} {path}: {} {}", script.source, answer.status, answer.body);
            assert!(answer.status == 200 && answer.body.contains(expected), "{told}");
        }
    }
}
