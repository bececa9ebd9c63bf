//! The configuration of nginx. The examples in `deploy/proxies` come from here too, so that both forward and retry alike.

use super::address::{Address, GRPC_PORT_OFFSET, HTTP_PORT, Host};
use super::certificates::NODE_NAME;
use super::plan::{PROXY_TLS_PORT, Plan};
use std::fmt::Display;

/// nginx allows ten internal redirects. A write needs one for each node that it tries again, and up to three more.
const RETRIED_NODES_MAX: usize = 7;
/// Added to the ports of nginx for the relays, which listen on loopback.
const RELAY_PORT_OFFSET: u16 = 20_000;

/// The nodes as nginx calls them.
struct Upstreams {
    nodes: Vec<Address>,
    /// For each node that is listed by the address of its name: a listener of nginx itself, which looks the name up anew.
    relays: Vec<Relay>,
    name_servers: Vec<Host>,
}

struct Relay {
    listener: Address,
    node: Address,
}

impl Upstreams {
    fn of_plan(plan: &Plan) -> Self {
        let name_servers: Vec<_> = plan.lookups.name_servers.iter().copied().map(Host::Ip).collect();
        let (mut nodes, mut relays) = (Vec::new(), Vec::new());
        for (number, node) in (1..=u8::MAX).zip(plan.nodes.values()) {
            let host = plan.lookups.resolved(&node.host);
            if host != node.host && !name_servers.is_empty() {
                let listener = Address {
                    host: Host::Ip([127, 0, 1, number].into()),
                    port: HTTP_PORT + RELAY_PORT_OFFSET,
                };
                let node = node.clone();
                relays.push(Relay { listener, node });
            }
            nodes.push(Address { host, port: node.port });
        }
        Self {
            nodes,
            relays,
            name_servers,
        }
    }

    fn listeners(&self) -> impl Iterator<Item = &Address> {
        self.relays.iter().map(|relay| &relay.listener)
    }
}

/// An example in `deploy/proxies`, for nodes that were set up by hand and have no TLS.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum NginxExample {
    Http,
    Stream,
}

const WITHOUT_LOGS: &str = "\n# Nacos's clients put passwords and tokens into their URLs, which both logs would show.\naccess_log off;\nerror_log stderr crit;\n";

impl NginxExample {
    pub fn text(self) -> String {
        let nodes = ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map(|ip| ip.parse().expect("this is an address"));
        let upstreams = Upstreams {
            nodes: nodes.into(),
            relays: Vec::new(),
            name_servers: Vec::new(),
        };
        let origin = "# `cargo xtask docs` writes this example from the template of `muster cluster init`.\n";
        match self {
            Self::Http => {
                let head = "# For the block `http` of nginx: the console and the HTTP APIs of three nodes. Add the address of nginx to sources.proxies.\n\
                            # gRPC clients need nginx-stream.conf too, or the addresses of the nodes.\n";
                let listen = "listen 443 ssl;\nserver_name registry.example;\n\
                              ssl_certificate /etc/ssl/registry.pem;\nssl_certificate_key /etc/ssl/registry.pem;\n";
                format!(
                    "{head}{origin}{}",
                    http(&upstreams, &(listen.to_owned() + WITHOUT_LOGS), "http")
                )
            }
            Self::Stream => {
                let head = "# Beside the block `http` of nginx: gRPC of three nodes. Add the address of nginx to sources.proxies.\n";
                format!("{head}{origin}{}", stream(&upstreams, false, true))
            }
        }
    }
}

/// Returns `nginx.conf`, which calls the nodes with TLS.
pub(super) fn whole(plan: &Plan) -> String {
    let upstreams = Upstreams::of_plan(plan);
    let (has_proxy, has_ipv6) = (!plan.proxy.is_empty(), plan.uses_ipv6());
    let mut server = format!("# For applications without TLS.\n{}", listen(HTTP_PORT, "", has_ipv6));
    if has_proxy {
        server += &listen(PROXY_TLS_PORT, " ssl", has_ipv6);
        server += "ssl_certificate proxy.crt;\nssl_certificate_key proxy.key;\nssl_protocols TLSv1.2 TLSv1.3;\n";
    }
    server += &format!(
        "\n# The certificates of all nodes have this name.\nproxy_ssl_name {NODE_NAME};\nproxy_ssl_verify on;\n\
         proxy_ssl_trusted_certificate ca.crt;\nproxy_ssl_protocols TLSv1.2 TLSv1.3;\n"
    );
    server += WITHOUT_LOGS;
    let files = if has_proxy {
        "ca.crt, proxy.crt and proxy.key"
    } else {
        "ca.crt"
    };
    include_str!("templates/nginx.conf")
        .replace("%NAME%", &plan.name.to_string())
        .replace("%FILES%", files)
        .replace("%HTTP%", &indented(&http(&upstreams, &server, "https")))
        .replace("%STREAM%", &stream(&upstreams, has_ipv6, has_proxy))
}

/// Returns the contents of the block `http`. `server` has the first lines of the block `server`.
fn http(upstreams: &Upstreams, server: &str, scheme: &str) -> String {
    let nodes = &upstreams.nodes;
    let mut retries: Vec<_> = (0..nodes.len().min(RETRIED_NODES_MAX))
        .map(|first| retry_servers(nodes, first))
        .collect();
    let mut tries = String::new();
    if !upstreams.relays.is_empty() {
        retries.push(servers(upstreams.listeners(), " max_fails=0"));
        // After 503 from all nodes, the relays would only ask the same nodes again.
        tries = format!("        proxy_next_upstream_tries {};\n", nodes.len());
    }
    let retry_upstreams = (1..)
        .zip(&retries)
        .map(|(number, servers)| block(&format!("upstream muster_from_{number}"), servers));
    let locations = (1..=retries.len()).map(|number| retry_location(number, retries.len()));
    let listed = |options| {
        let relays = servers(upstreams.listeners(), &format!("{options} backup"));
        indented(&(servers(nodes, options) + &relays))
    };
    include_str!("templates/nginx-http.conf")
        .replace("%SERVERS%", &listed(" max_fails=0"))
        .replace("%QUICK_SERVERS%", &listed(""))
        .replace("%RETRY_UPSTREAMS%", &String::from_iter(retry_upstreams))
        .replace("%LISTEN%", &indented(server))
        .replace("%TRIES%", &tries)
        .replace("%RETRY_LOCATIONS%", &indented(&String::from_iter(locations)))
        .replace("%SCHEME%", scheme)
}

fn servers(addresses: impl IntoIterator<Item = impl Display>, options: &str) -> String {
    String::from_iter(
        addresses
            .into_iter()
            .map(|address| format!("server {address}{options};\n")),
    )
}

/// A list in which the node with the index `first` comes before the others.
fn retry_servers(nodes: &[Address], first: usize) -> String {
    let others = nodes[..first].iter().chain(&nodes[first + 1..]);
    servers([&nodes[first]], " max_fails=0") + &servers(others, " max_fails=0 backup")
}

fn retry_location(number: usize, count: usize) -> String {
    let next = match number < count {
        true => format!("@write_from_{}", number + 1),
        false => "@write_failed".to_owned(),
    };
    let mut text = format!("location @write_from_{number} {{\n");
    text += "    if ($muster_was_sent) { return 502 \"the request may have been carried out\\n\"; }\n";
    text += &format!("    proxy_pass %SCHEME%://muster_from_{number};\n");
    // One dead machine costs at most two short timeouts. If more attempts fail, the nodes may only be slow.
    if number > 1 {
        text += "    proxy_connect_timeout 2s;\n";
    }
    text += &format!("    error_page 502 504 = {next};\n");
    text + "}\n"
}

/// Returns the block `stream`. The nodes accept the PROXY protocol only from a proxy that their settings name.
fn stream(upstreams: &Upstreams, has_ipv6: bool, is_named_proxy: bool) -> String {
    let nodes: Vec<_> = upstreams.nodes.iter().map(Address::grpc).collect();
    let mut list = "# Without a zone, each worker would take its own turns, and begin with the first node.\nzone muster_grpc 256k;\n".to_owned();
    list += &servers(&nodes, "");
    list += "# nginx avoids a node for 10 s after a failure. If that leaves no node, it tries all again.\n";
    list += &servers(&nodes, " max_fails=0 backup");
    list += &servers(upstreams.listeners().map(Address::grpc), " max_fails=0 backup");
    let mut server = listen(HTTP_PORT + GRPC_PORT_OFFSET, "", has_ipv6);
    if is_named_proxy {
        server += "# Clients add 1000 to the port for HTTPS.\n";
        server += &listen(PROXY_TLS_PORT + GRPC_PORT_OFFSET, "", has_ipv6);
    }
    server += "proxy_pass muster_grpc;\nproxy_connect_timeout 1s;\n";
    if is_named_proxy {
        server += "proxy_protocol on;\n";
    }
    let blocks = block("upstream muster_grpc", &list) + &block("server", &server) + &relays(upstreams);
    let reason = "# muster identifies a gRPC client by its connection, so nginx passes TCP through.\n";
    reason.to_owned() + &block("stream", &blocks)
}

fn relays(upstreams: &Upstreams) -> String {
    if upstreams.relays.is_empty() {
        return String::new();
    }
    let mut text = "\n# The lists of servers have the addresses that `muster cluster init` has found, so that nginx starts while DNS is down.\n\
                    # If none of them works, nginx goes through these listeners of its own, which look the names up.\n"
        .to_owned();
    let name_servers: Vec<_> = upstreams.name_servers.iter().map(Host::to_string).collect();
    let options = format!(
        "resolver {} valid=5s; resolver_timeout 1s; proxy_connect_timeout 1s;",
        name_servers.join(" ")
    );
    for Relay { listener, node } in &upstreams.relays {
        for (from, to) in [(listener.to_string(), node.to_string()), (listener.grpc(), node.grpc())] {
            let lines = format!("listen {from};\nset $muster_node {to};\nproxy_pass $muster_node;\n{options}\n");
            text += &block("server", &lines);
        }
    }
    text
}

/// nginx does not start with an IPv6 listener on a machine without IPv6.
fn listen(port: u16, options: &str, has_ipv6: bool) -> String {
    let mut lines = format!("listen {port}{options};\n");
    if has_ipv6 {
        lines += &format!("listen [::]:{port}{options};\n");
    }
    lines
}

fn block(head: &str, body: &str) -> String {
    format!("{head} {{\n{}}}\n", indented(body))
}

fn indented(text: &str) -> String {
    let indent = |line| match line {
        "" => "\n".to_owned(),
        line => format!("    {line}\n"),
    };
    text.lines().map(indent).collect()
}
