//! The configuration of nginx. The examples in `deploy/proxies` come from here too, so that both forward and retry alike.

use super::address::{Address, GRPC_PORT_OFFSET, HTTP_PORT};
use super::certificates::NODE_NAME;
use super::plan::{PROXY_TLS_PORT, Plan};

/// An example in `deploy/proxies`, for nodes that were set up by hand and have no TLS.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum NginxExample {
    Http,
    Stream,
}

impl NginxExample {
    pub fn text(self) -> String {
        let nodes = ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map(|ip| ip.parse().expect("this is an address"));
        let origin = "# `cargo xtask docs` writes this example from the template of `muster cluster init`.\n";
        match self {
            Self::Http => {
                let head = "# For the block `http` of nginx: the console and the HTTP APIs of three nodes. Add the address of nginx to sources.proxies.\n\
                            # gRPC clients need nginx-stream.conf too, or the addresses of the nodes.\n";
                let listen = "listen 443 ssl;\nserver_name registry.example;\n\
                              ssl_certificate /etc/ssl/registry.pem;\nssl_certificate_key /etc/ssl/registry.pem;\n";
                format!("{head}{origin}{}", http(&nodes, listen, "http"))
            }
            Self::Stream => {
                let head = "# Beside the block `http` of nginx: gRPC of three nodes. Add the address of nginx to sources.proxies.\n";
                format!("{head}{origin}{}", stream(&nodes, false, true))
            }
        }
    }
}

/// Returns `nginx.conf`, which calls the nodes with TLS.
pub(super) fn whole(plan: &Plan) -> String {
    let nodes: Vec<_> = plan.nodes.values().cloned().collect();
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
    server += "\n# Nacos's clients put passwords and tokens into their URLs, which both logs would show.\naccess_log off;\nerror_log stderr crit;\n";
    let files = if has_proxy {
        "ca.crt, proxy.crt and proxy.key"
    } else {
        "ca.crt"
    };
    include_str!("templates/nginx.conf")
        .replace("%NAME%", &plan.name.to_string())
        .replace("%FILES%", files)
        .replace("%HTTP%", &indented(&http(&nodes, &server, "https")))
        .replace("%STREAM%", &stream(&nodes, has_ipv6, has_proxy))
}

/// Returns the contents of the block `http`. `server` has the first lines of the block `server`.
fn http(nodes: &[Address], server: &str, scheme: &str) -> String {
    let servers = nodes.iter().map(|node| format!("    server {node} max_fails=0;\n"));
    let numbers = || 1..=nodes.len();
    let upstreams = numbers().map(|number| retry_upstream(nodes, number));
    let locations = numbers().map(|number| retry_location(number, nodes.len()));
    include_str!("templates/nginx-http.conf")
        .replace("%SERVERS%", &String::from_iter(servers))
        .replace("%RETRY_UPSTREAMS%", &String::from_iter(upstreams))
        .replace("%LISTEN%", &indented(server))
        .replace("%RETRY_LOCATIONS%", &indented(&String::from_iter(locations)))
        .replace("%SCHEME%", scheme)
}

/// An upstream in which the node at the position `first` comes before the others. Positions count from 1.
fn retry_upstream(nodes: &[Address], first: usize) -> String {
    let mut text = format!("upstream muster_from_{first} {{\n");
    for (number, node) in (1..).zip(nodes) {
        let backup = if number == first { "" } else { " backup" };
        text += &format!("    server {node} max_fails=0{backup};\n");
    }
    text + "}\n"
}

fn retry_location(number: usize, count: usize) -> String {
    let mut text = format!("location @write_from_{number} {{\n");
    text += "    if ($muster_was_sent) { return 502 \"the request may have been carried out\\n\"; }\n";
    text += &format!("    proxy_pass %SCHEME%://muster_from_{number};\n");
    if number < count {
        text += &format!("    error_page 502 504 = @write_from_{};\n", number + 1);
    }
    text + "}\n"
}

/// Returns the block `stream`. The nodes accept the PROXY protocol only from a proxy that their settings name.
fn stream(nodes: &[Address], has_ipv6: bool, is_named_proxy: bool) -> String {
    let servers = String::from_iter(nodes.iter().map(|node| format!("server {};\n", node.grpc())));
    let mut server = listen(HTTP_PORT + GRPC_PORT_OFFSET, "", has_ipv6);
    server += "proxy_pass muster_grpc;\nproxy_connect_timeout 2s;\n";
    if is_named_proxy {
        server += "proxy_protocol on;\n";
    }
    let blocks = block("upstream muster_grpc", &servers) + &block("server", &server);
    let reason = "# muster identifies a gRPC client by its connection, so nginx passes TCP through.\n";
    reason.to_owned() + &block("stream", &blocks)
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
