//! A caller's text arrives as it was sent, or is refused (G10).

use crate::access::Operator;
use crate::process::Process;
use std::fs;

const FORM: &str = "Content-Type: application/x-www-form-urlencoded; charset=GBK\r\n";
const JSON: &str = "Content-Type: application/json\r\n";
const LIST: &str = "/nacos/v1/ns/instance/list?serviceName=orders";

fn assert_has(answer: &str, text: &str) {
    assert!(answer.contains(text), "no {text} in {answer}");
}

#[test]
fn a_file_that_is_not_utf8_is_published_only_with_its_encoding() {
    let node = Process::start(&[]);
    let operator = Operator::of(&node);
    let folder = operator.home.path().join("files");
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("imported"), b"city=\xcc\xee\xf1\xea\xe2\xe0").unwrap();
    let (folder, file) = (folder.display(), folder.join("imported"));
    for (command, id) in [
        (format!("config set city {}", file.display()), "city"),
        (format!("config import {folder}"), "imported"),
    ] {
        let (code, said) = operator.runs(&command);
        assert!(
            code == Some(1) && said.contains("--encoding") && said.contains("GBK"),
            "{said}"
        );
        assert_eq!(operator.runs(&format!("config get {id}")).0, Some(1));
        assert_eq!(operator.runs(&format!("{command} --encoding windows-1251")).0, Some(0));
        let (_, content) = operator.runs(&format!("config get {id}"));
        assert_has(&content, "city=\u{41c}\u{43e}\u{441}\u{43a}\u{432}\u{430}");
    }
}

#[test]
fn a_form_that_is_not_utf8_is_refused_and_changes_nothing() {
    let node = Process::start(&[]);
    for (path, form) in [
        ("/nacos/v1/cs/configs", "dataId=a&group=G&content=%C5%E4%D6%C3"),
        ("/nacos/v1/cs/configs", "dataId=a&group=G&content=%C4%BF%C2%BC"),
        (
            "/nacos/v3/admin/cs/config",
            "dataId=a&groupName=G&content=a&desc=%C5%E4",
        ),
        (
            "/nacos/v1/ns/instance",
            "serviceName=orders&ip=127.0.0.1&port=1&metadata=a%3D%C5%E4",
        ),
    ] {
        let answer = node.send("POST", path, FORM, form);
        assert!(
            answer.contains(" 400 ") && answer.split_once("\r\n\r\n").unwrap().1.contains(" UTF-8"),
            "{answer}"
        );
    }
    let beta = node.ask(
        "POST",
        "/nacos/v1/cs/configs?dataId=a&group=G&content=1",
        "betaIps: 10.0.0.1\u{ff0c}10.0.0.2\r\n",
    );
    assert_has(&beta, "all in ASCII");
    assert_has(&node.ask("GET", "/nacos/v1/cs/configs?dataId=a&group=G", ""), " 404 ");
    assert_has(&node.ask("GET", LIST, ""), r#""hosts":[]"#);
}

#[test]
fn a_number_in_metadata_keeps_its_spelling_and_a_put_removes_what_it_leaves_out() {
    let node = Process::start(&[]);
    let instance = "/nacos/v1/ns/instance?serviceName=orders&ip=127.0.0.1&port=1";
    node.send("POST", instance, FORM, r#"metadata={"version":1.10}"#);
    node.send("PUT", instance, FORM, "metadata=lane%3Dtrial");
    node.send("PUT", instance, FORM, "metadata=zone%3Da");
    assert_has(
        &node.ask("GET", LIST, ""),
        r#""metadata":{"version":"1.10","zone":"a"}"#,
    );

    let registration = r#"{"instance":{"app":"PAY","hostName":"h","ipAddr":"127.0.0.1","dataCenterInfo":{"name":"MyOwn"},
        "metadata":{"version":1.10}}}"#;
    assert_has(&node.send("POST", "/eureka/apps/PAY", JSON, registration), " 204 ");
    let plain = "Accept: application/json\r\nAccept-Encoding: gzip;q=0\r\n";
    assert_has(&node.ask("GET", "/eureka/apps/PAY/h", plain), r#""version":"1.10""#);
    assert_has(&node.ask("GET", "/eureka/apps/", plain), "apps__hashcode");
}

#[test]
fn the_change_message_of_nacos_is_the_note_of_the_version() {
    let node = Process::start(&[]);
    let publish = |message: &str| {
        let form = format!("dataId=a&groupName=DEFAULT_GROUP&type=json&content=broken&changeMessage={message}");
        node.send("POST", "/nacos/v3/admin/cs/config", FORM, &form)
    };
    assert_has(&publish(&"x".repeat(513)), " 400 ");
    assert_has(&publish("Raise+the+limit%0Afor+sales"), " 200 ");
    assert_has(
        &Operator::of(&node).runs("config history a").1,
        "Raise the limit for sales",
    );
}

#[cfg(target_os = "linux")]
#[test]
fn datagrams_come_from_the_address_that_the_hello_was_sent_to() {
    let node = Process::start(&["--set=udp.listen=0.0.0.0:0".to_owned()]);
    let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    socket
        .set_read_timeout(Some(std::time::Duration::from_secs(30)))
        .unwrap();
    // The port 9 gets the probes that precede the hello.
    let answer = node.ask("GET", &format!("{LIST}&udpPort=9&udpId=one"), "");
    let answer: serde_json::Value = serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap();
    let second: std::net::SocketAddr = format!("127.0.0.2:{}", answer["udp"]["port"]).parse().unwrap();
    socket
        .send_to(answer["udp"]["hello"].as_str().unwrap().as_bytes(), second)
        .unwrap();
    assert_eq!(socket.recv_from(&mut [0; 1_024]).unwrap().1, second);
}
