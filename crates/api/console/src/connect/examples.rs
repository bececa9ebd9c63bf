//! Programs and settings that connect an application to this cluster. `docs/reference/client-examples.md` has the same ones for `muster dev`.
//!
//! People copy them into programs and shells, so they contain no text that could be code.

use crate::html::format::link;
use crate::request::key::parameters_of;
use muster_model::{GroupName, NamespaceId};

/// A client library, or a program that speaks HTTP.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) enum Library {
    #[default]
    Spring,
    Eureka,
    Java,
    Go,
    Python,
    Node,
    Rust,
    Curl,
}

impl Library {
    pub(crate) const ALL: [Library; 8] = [
        Library::Spring,
        Library::Eureka,
        Library::Java,
        Library::Go,
        Library::Python,
        Library::Node,
        Library::Rust,
        Library::Curl,
    ];

    /// The name in addresses of pages, the name for people, and what the example needs.
    fn parts(self) -> [&'static str; 3] {
        match self {
            Library::Spring => [
                "spring",
                "Spring Boot",
                "com.alibaba.cloud:spring-cloud-starter-alibaba-nacos-discovery",
            ],
            Library::Eureka => ["eureka", "Eureka", "spring-cloud-starter-netflix-eureka-client"],
            Library::Java => ["java", "Java", "com.alibaba.nacos:nacos-client"],
            Library::Go => ["go", "Go", "go get github.com/nacos-group/nacos-sdk-go/v2"],
            Library::Python => ["python", "Python", "pip install nacos-sdk-python"],
            Library::Node => ["node", "Node", "npm install nacos"],
            Library::Rust => ["rust", "Rust", "cargo add nacos-sdk tokio --features tokio/full"],
            Library::Curl => ["curl", "curl", ""],
        }
    }

    pub(crate) fn as_str(self) -> &'static str {
        self.parts()[0]
    }

    pub(crate) fn label(self) -> &'static str {
        self.parts()[1]
    }

    pub(crate) fn needs(self) -> &'static str {
        self.parts()[2]
    }

    /// The library in the address of a page.
    pub(crate) fn parse(text: &str) -> Self {
        let found = Self::ALL.into_iter().find(|library| library.as_str() == text);
        found.unwrap_or_default()
    }
}

/// What an application connects to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Connection {
    /// The addresses of all nodes for clients.
    pub nodes: Vec<String>,
    /// The start of the paths of Nacos's API.
    pub prefix: String,
    pub has_tls: bool,
    pub needs_login: bool,
    pub namespace: NamespaceId,
    pub group: GroupName,
    /// The service. Empty for one that does not exist yet.
    pub name: String,
}

impl Connection {
    /// The name for the example. The name of a service can contain quotes, and then another one is shown.
    fn service(&self) -> &str {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:/@".contains(c);
        if !self.name.is_empty() && self.name.chars().all(is_plain) {
            &self.name
        } else {
            "hello"
        }
    }

    /// Namespace, user and password, as far as they are needed, each with this text around its name and its value.
    fn options(&self, names: [&str; 3], [before, between, after]: [&str; 3]) -> String {
        let is_public = self.namespace == NamespaceId::public();
        let values = [
            (!is_public).then(|| self.namespace.as_str()),
            self.needs_login.then_some("USER"),
            self.needs_login.then_some("PASSWORD"),
        ];
        let option = |(name, value): (&str, Option<&str>)| Some(format!("{before}{name}{between}{}{after}", value?));
        names.into_iter().zip(values).filter_map(option).collect()
    }

    /// The group with this text around it, or `usual` for the usual group.
    fn group(&self, before: &str, after: &str, usual: &str) -> String {
        if self.group == GroupName::default_group() {
            usual.to_owned()
        } else {
            format!("{before}{}{after}", self.group)
        }
    }

    fn url(&self, login: &str, node: &str) -> String {
        let scheme = if self.has_tls { "https" } else { "http" };
        format!("{scheme}://{login}{node}")
    }

    /// The nodes for a library that logs in with TLS only if their addresses say so.
    fn servers(&self) -> String {
        let scheme = if self.has_tls { "https://" } else { "" };
        let urls: Vec<_> = self.nodes.iter().map(|node| format!("{scheme}{node}")).collect();
        urls.join(",")
    }

    fn if_tls(&self, text: &'static str) -> &'static str {
        if self.has_tls { text } else { "" }
    }

    /// The commands to run before an example with TLS. `docs/guide/tls.md` has the same ones.
    pub(crate) fn preparation(&self, library: Library) -> &'static str {
        self.if_tls(match library {
            Library::Spring | Library::Java => TLS_OF_JAVA,
            Library::Eureka => "keytool -importcert -noprompt -file ca.crt -keystore ca.p12 -storepass changeit",
            Library::Python => TLS_OF_PYTHON,
            Library::Node => "export NODE_EXTRA_CA_CERTS=ca.crt",
            Library::Rust => {
                "cargo add nacos-sdk --features tls\nexport NACOS_CLIENT_TLS_CA_CERT=ca.crt SSL_CERT_FILE=ca.crt"
            }
            Library::Curl => "export CURL_CA_BUNDLE=ca.crt",
            Library::Go => "",
        })
    }

    pub(crate) fn example(&self, library: Library) -> String {
        let (service, servers) = (self.service(), self.servers());
        let names = ["namespace", "username", "password"];
        match library {
            Library::Spring => {
                let key = "\nspring.cloud.nacos.discovery.";
                let (group, options) = (
                    self.group(&format!("{key}group="), "", ""),
                    self.options(names, [key, "=", ""]),
                );
                format!("spring.application.name={service}{key}server-addr={servers}{group}{options}")
            }
            Library::Eureka => {
                let login = if self.needs_login { "USER:PASSWORD@" } else { "" };
                let urls: Vec<_> = self
                    .nodes
                    .iter()
                    .map(|node| self.url(login, node) + "/eureka/")
                    .collect();
                let trust = self.if_tls(TRUST_OF_EUREKA);
                format!("eureka.client.service-url.defaultZone={}{trust}", urls.join(","))
            }
            Library::Java => self.java(&self.options(names, ["        settings.put(\"", "\", \"", "\");\n"])),
            Library::Go => self.go(),
            Library::Python => {
                let options = self.options(["namespace_id", "username", "password"], [".", "(\"", "\")"])
                    + self.if_tls(SETTINGS_OF_PYTHON);
                let group = self.group("group_name=\"", "\", ", "");
                let values = [
                    ("$servers", &*servers),
                    ("$options", &options),
                    ("$group", &group),
                    ("$import", self.if_tls(", TLSConfig")),
                ];
                fill(PYTHON, service, &values)
            }
            Library::Node => {
                let servers: Vec<_> = self.nodes.iter().map(|node| format!("'{node}'")).collect();
                let values = [
                    ("$servers", &*servers.join(", ")),
                    (
                        "$options",
                        &(self.options(names, [", ", ": '", "'"]) + self.if_tls(", ssl: true")),
                    ),
                    ("$group", &self.group(", '", "'", "")),
                    (
                        "$asked",
                        &self.group("{ serviceName: '$service', groupName: '", "' }", "'$service'"),
                    ),
                ];
                fill(NODE, service, &values)
            }
            Library::Rust => {
                let options = self.options(["namespace", "auth_username", "auth_password"], [".", "(\"", "\")"]);
                let login = if self.needs_login {
                    ".enable_auth_plugin_http()"
                } else {
                    ""
                };
                let group = self.group("Some(\"", "\".into())", "None");
                let values = [
                    ("$servers", &*self.nodes.join(",")),
                    ("$options", &options),
                    ("$login", login),
                    ("$group", &group),
                ];
                fill(RUST, service, &values)
            }
            Library::Curl => self.curl(),
        }
    }

    /// `options` are lines that put further settings.
    fn java(&self, options: &str) -> String {
        let (servers, group) = (self.servers(), self.group("\"", "\", ", ""));
        let (import, settings, given) = if options.is_empty() {
            ("", String::new(), format!("\"{servers}\""))
        } else {
            let first = "        Properties settings = new Properties();\n        settings.put(\"serverAddr\", \"";
            let settings = format!("{first}{servers}\");\n{options}");
            ("import java.util.Properties;\n", settings, "settings".to_owned())
        };
        let values = [
            ("$import", import),
            ("$settings", &settings),
            ("$given", &given),
            ("$group", &group),
        ];
        fill(JAVA, self.service(), &values)
    }

    fn go(&self) -> String {
        let server = |node: &String| {
            let (host, port) = node.rsplit_once(':').unwrap_or((node.as_str(), "8848"));
            let scheme = self.if_tls(", constant.WithScheme(\"https\")");
            format!("\t\t\t*constant.NewServerConfig(\"{host}\", {port}{scheme}),\n")
        };
        let servers: String = self.nodes.iter().map(server).collect();
        let options = self.options(
            ["NamespaceId", "Username", "Password"],
            ["constant.With", "(\"", "\"), "],
        ) + self.if_tls(SETTINGS_OF_GO);
        let values = [
            ("$servers", &*servers),
            ("$options", options.trim_end_matches(", ")),
            ("$group", &self.group("GroupName: \"", "\", ", "")),
            ("$asked", &self.group("\t\tGroupName:         \"", "\",\n", "")),
        ];
        fill(GO, self.service(), &values)
    }

    fn curl(&self) -> String {
        let node = |node: Option<&String>| self.url("", node.map_or("", String::as_str)) + &self.prefix;
        let (first, last) = (node(self.nodes.first()), node(self.nodes.last()));
        let [(_, namespace), (_, group), _] = parameters_of([self.namespace.as_str(), self.group.as_str(), ""]);
        let scope = link("", &[("namespaceId", namespace), ("groupName", group)]);
        let service = format!("{}{}", self.service(), scope.replace('?', "&"));
        let (login, header) = if self.needs_login {
            let ask = format!("TOKEN=$(curl -s '{first}/v1/auth/login' -d 'username=USER&password=PASSWORD'");
            let read = r#" | sed 's/.*"accessToken":"\([^"]*\).*/\1/')"#;
            (ask + read + "\n", " -H \"Authorization: Bearer $TOKEN\"")
        } else {
            (String::new(), "")
        };
        let instance = format!("/v1/ns/instance?serviceName={service}&ip=127.0.0.1&port=8086'");
        format!(
            "{login}curl -X POST{header} '{first}{instance}\n\
             curl{header} '{first}/v1/ns/instance/list?serviceName={service}'\n\
             curl -X DELETE{header} '{last}{instance}"
        )
    }
}

/// Replaces the words that begin with `$`. No value contains one, except `$service`.
fn fill(template: &str, service: &str, values: &[(&str, &str)]) -> String {
    let filled = values
        .iter()
        .fold(template.to_owned(), |text, (word, value)| text.replace(word, value));
    filled.replace("$service", service)
}

const TLS_OF_JAVA: &str = r#"export JAVA_TOOL_OPTIONS="-Dtls.enable=true -Dtls.client.authServer=true -Dtls.client.trustCertPath=ca.crt \
  -Dnacos.remote.client.rpc.tls.enable=true -Dnacos.remote.client.rpc.tls.trustAll=false \
  -Dnacos.remote.client.rpc.tls.trustCollectionChainPath=file:ca.crt""#;
const TLS_OF_PYTHON: &str =
    "openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=client -keyout client.key -out client.crt";
const SETTINGS_OF_PYTHON: &str =
    r#".tls_config(TLSConfig(enabled=True, ca_file="ca.crt", cert_file="client.crt", key_file="client.key"))"#;
const SETTINGS_OF_GO: &str = r#"constant.WithTLS(constant.TLSConfig{Enable: true, CaFile: "ca.crt"})"#;
const TRUST_OF_EUREKA: &str = "
eureka.client.tls.enabled=true
eureka.client.tls.trust-store=file:ca.p12
eureka.client.tls.trust-store-password=changeit";

const JAVA: &str = r#"import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
$import
public class Hello {
    public static void main(String[] args) throws Exception {
$settings        NamingService naming = NacosFactory.createNamingService($given);
        naming.registerInstance("$service", $group"127.0.0.1", 8081);
        naming.subscribe("$service", $groupevent -> System.out.println(((NamingEvent) event).getInstances()));
        Thread.sleep(60_000);
    }
}"#;

const GO: &str = r#"package main

import (
	"fmt"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

func main() {
	naming, err := clients.NewNamingClient(vo.NacosClientParam{
		ClientConfig: constant.NewClientConfig($options),
		ServerConfigs: []constant.ServerConfig{
$servers		},
	})
	if err != nil {
		panic(err)
	}
	naming.RegisterInstance(vo.RegisterInstanceParam{
		ServiceName: "$service", $groupIp: "127.0.0.1", Port: 8082, Weight: 1, Enable: true, Healthy: true, Ephemeral: true,
	})
	naming.Subscribe(&vo.SubscribeParam{
		ServiceName:       "$service",
$asked		SubscribeCallback: func(instances []model.Instance, err error) { fmt.Println(instances, err) },
	})
	time.Sleep(time.Minute)
}"#;

const PYTHON: &str = r#"import asyncio
from v2.nacos import ClientConfigBuilder, NacosNamingService, RegisterInstanceParam, SubscribeServiceParam$import

async def changed(instances):
    print(instances)

async def main():
    config = ClientConfigBuilder().server_address("$servers")$options.build()
    naming = await NacosNamingService.create_naming_service(config)
    await naming.register_instance(RegisterInstanceParam(service_name="$service", $groupip="127.0.0.1", port=8083))
    await naming.subscribe(SubscribeServiceParam(service_name="$service", $groupsubscribe_callback=changed))
    await asyncio.sleep(60)

asyncio.run(main())"#;

const NODE: &str = r"const { NacosNamingClient } = require('nacos');

async function main() {
  const serverList = [$servers];
  const naming = new NacosNamingClient({ logger: console, serverList$options });
  await naming.ready();
  await naming.registerInstance('$service', { ip: '127.0.0.1', port: 8084 }$group);
  naming.subscribe($asked, instances => console.log(instances));
}

main();";

const RUST: &str = r#"use nacos_sdk::api::naming::{NamingServiceBuilder, ServiceInstance};
use nacos_sdk::api::props::ClientProps;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let props = ClientProps::new().server_addr("$servers")$options;
    let naming = NamingServiceBuilder::new(props)$login.build().await?;
    let instance = ServiceInstance { ip: "127.0.0.1".into(), port: 8085, ..Default::default() };
    naming.register_instance("$service".into(), $group, instance).await?;
    println!("{:?}", naming.get_all_instances("$service".into(), $group, vec![], false).await?);
    tokio::time::sleep(std::time::Duration::from_secs(60)).await;
    Ok(())
}"#;

#[cfg(test)]
mod tests {
    use super::*;

    fn dev() -> Connection {
        Connection {
            nodes: ["127.0.0.1:8848", "127.0.0.1:8858", "127.0.0.1:8868"]
                .map(str::to_owned)
                .into(),
            prefix: "/nacos".to_owned(),
            has_tls: false,
            needs_login: false,
            namespace: NamespaceId::public(),
            group: GroupName::default_group(),
            name: String::new(),
        }
    }

    #[test]
    fn the_examples_are_those_of_the_documentation() {
        let documented = include_str!("../../../../../docs/reference/client-examples.md");
        for library in Library::ALL {
            let example = dev().example(library);
            assert!(documented.contains(&format!("\n{example}\n```")), "{example}");
            assert!(documented.contains(library.needs()), "{}", library.needs());
        }
    }

    #[test]
    fn examples_with_tls_follow_the_recipes_of_the_guide() {
        let guide = include_str!("../../../../../docs/guide/tls.md");
        let connection = Connection { has_tls: true, ..dev() };
        for library in Library::ALL {
            assert!(guide.contains(connection.preparation(library)), "{library:?}");
        }
        for (library, part) in [
            (Library::Spring, "server-addr=https://"),
            (Library::Java, "\"https://"),
            (Library::Eureka, TRUST_OF_EUREKA),
            (Library::Go, SETTINGS_OF_GO),
            (Library::Go, "constant.WithScheme(\"https\")"),
            (Library::Python, SETTINGS_OF_PYTHON),
            (Library::Python, "server_address(\"https://"),
            (Library::Node, "ssl: true"),
        ] {
            assert!(
                connection.example(library).contains(part) && guide.contains(part),
                "{part}"
            );
        }
    }

    #[test]
    fn examples_contain_namespace_group_and_login_if_they_are_needed() {
        let connection = Connection {
            needs_login: true,
            namespace: NamespaceId::parse("dev").unwrap(),
            group: GroupName::parse("SHOP").unwrap(),
            name: "orders".to_owned(),
            ..dev()
        };
        for library in Library::ALL.into_iter().filter(|library| *library != Library::Eureka) {
            let example = connection.example(library);
            for part in ["dev", "SHOP", "USER", "PASSWORD", "orders"] {
                assert!(example.contains(part), "{part} is not in {example}");
            }
            for word in ["$s", "$o", "$g", "$a", "$l", "$i", "hello"] {
                assert!(!example.contains(word), "{word} is in {example}");
            }
        }
    }

    #[test]
    fn names_with_special_characters_are_not_in_the_examples() {
        let connection = Connection {
            name: "a\");evil(\"'$(evil)".to_owned(),
            ..dev()
        };
        for library in Library::ALL {
            assert!(!connection.example(library).contains("evil"));
        }
    }
}
