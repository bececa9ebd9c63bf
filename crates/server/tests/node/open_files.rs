//! A node at its limit of open files.

use crate::process::Process;
use muster_testkit::{PATIENCE, eventually};
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};
use std::cell::RefCell;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::path::Path;

fn ready_node() -> Process {
    // The system could give a port that it has chosen to another test while it is closed.
    let mut node = Process::spawn_at(muster_testkit::free_port().unwrap(), &[], Vec::new());
    node.line("ready");
    node
}

/// Returns the limit that the node had.
fn limit_files(node: &Process, current: Option<u64>) -> Option<u64> {
    let pid = Pid::from_raw(node.node.pid().unwrap().cast_signed());
    let limit = Rlimit {
        current,
        ..getrlimit(Resource::Nofile)
    };
    prlimit(pid, Resource::Nofile, limit).unwrap().current
}

/// Asks for the report of the node on a connection that stays open.
fn report(mut connection: &TcpStream) -> String {
    let request = "POST /nacos/v3/admin/muster/member/report HTTP/1.1\r\nHost: muster\r\nContent-Length: 0\r\n\r\n";
    connection.write_all(request.as_bytes()).unwrap();
    let mut answer = BufReader::new(connection);
    let lines = answer.by_ref().lines().map(Result::unwrap);
    let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
    let length = head.iter().find_map(|line| line.strip_prefix("Content-Length: "));
    let mut body = vec![0; length.unwrap().parse().unwrap()];
    answer.read_exact(&mut body).unwrap();
    String::from_utf8(body).unwrap()
}

#[tokio::test]
async fn a_node_refuses_connections_while_it_can_open_no_file_and_then_serves_at_the_same_ports() {
    let node = ready_node();
    let outcomes = || [&node.http, &node.grpc].map(|port| TcpStream::connect(port).err().map(|error| error.kind()));
    let all_end_in = |wanted| async move {
        let outcomes = outcomes();
        anyhow::ensure!(outcomes == [wanted; 2], "{outcomes:?}");
        Ok(())
    };

    let usual = limit_files(&node, Some(3));
    let refusals = || all_end_in(Some(ErrorKind::ConnectionRefused));
    eventually(PATIENCE, "refusals", refusals).await.unwrap();
    limit_files(&node, usual);
    eventually(PATIENCE, "open ports", || all_end_in(None)).await.unwrap();
    assert!(node.ask("GET", "/health/ready", "").starts_with("HTTP/1.1 200"));
}

#[tokio::test]
async fn a_node_reports_its_limit_although_its_closed_port_has_freed_a_file() {
    let node = ready_node();
    let kept = TcpStream::connect(&node.http).unwrap();
    assert!(report(&kept).contains(r#""is_out_of_files":false"#));
    let pid = node.node.pid().unwrap();
    let is_free = |number: &u64| !Path::new(&format!("/proc/{pid}/fd/{number}")).is_symlink();
    limit_files(&node, (0..u64::MAX).find(is_free));

    // Like a leak, these connections take each file that becomes free.
    let leaked = RefCell::new(Vec::new());
    let refuses_and_says_why = || async {
        if let Ok(connection) = TcpStream::connect(&node.http) {
            leaked.borrow_mut().push(connection);
            anyhow::bail!("the port is open");
        }
        anyhow::ensure!(report(&kept).contains(r#""is_out_of_files":true"#));
        Ok(())
    };
    eventually(PATIENCE, "the report", refuses_and_says_why).await.unwrap();
}
