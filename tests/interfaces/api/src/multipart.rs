//! Routes that read a form also read it as `curl -F` and PHP send it.

use super::rig::{Answer, Rig};

/// The name of a part can be followed by further parameters of its `Content-Disposition`.
async fn send(rig: &Rig, method: &str, path: &str, parts: &[(&str, &[u8])]) -> Answer {
    let mut body: Vec<u8> = Vec::new();
    for (name, value) in parts {
        body.extend(format!("--b\r\nContent-Disposition: form-data; name={name}\r\n\r\n").bytes());
        body.extend([*value, &b"\r\n"[..]].concat());
    }
    if !parts.is_empty() {
        body.extend(b"--b--\r\n");
    }
    let head = format!(
        "{method} /nacos{path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: multipart/form-data; boundary=b\r\n\
         Content-Length: {}\r\n\r\n",
        body.len()
    );
    rig.raw(&[head.as_bytes(), &body].concat()).await
}

#[tokio::test]
async fn a_registration_keeps_the_values_of_a_multipart_form() {
    let rig = Rig::open().await;
    for route in [
        "/v1/ns/instance",
        "/v2/ns/instance",
        "/v3/client/ns/instance",
        "/v3/admin/ns/instance",
    ] {
        let path = format!("{route}?serviceName=s&ip=10.0.0.1");
        let parts: [(&str, &[u8]); 3] = [("port", b"80"), ("weight", b"3"), ("metadata", br#"{"a":"1+1 %41&"}"#)];
        assert_eq!(send(&rig, "POST", &path, &parts).await.status, 200, "{route}");
        let list = rig.call("GET", "/v1/ns/instance/list?serviceName=s").await.json();
        assert_eq!(list["hosts"][0]["weight"], 3.0, "{route}");
        assert_eq!(list["hosts"][0]["metadata"]["a"], "1+1 %41&", "{route}");
        assert_eq!(send(&rig, "DELETE", &path, &parts[..1]).await.status, 200, "{route}");
        assert!(rig.listed("s").await.is_empty(), "{route}");
    }
}

#[tokio::test]
async fn a_file_is_the_value_of_its_parameter_unless_it_is_not_utf_8() {
    let rig = Rig::open().await;
    let (path, file) = ("/v1/cs/configs?dataId=a&group=G", r#""content"; filename="a.yaml""#);
    send(&rig, "POST", path, &[(file, &b"a: 1\r\n"[..])])
        .await
        .is(200, "true");
    let refused = send(&rig, "POST", path, &[(file, &b"a: \xb6\xa9"[..])]).await;
    assert!(
        refused.status == 400 && refused.body.contains("UTF-8"),
        "{}",
        refused.body
    );
    rig.call("GET", path).await.is(200, "a: 1\r\n");
}

#[tokio::test]
async fn an_empty_body_of_that_type_leaves_the_parameters_to_the_query() {
    let rig = Rig::open().await;
    let path = "/v1/ns/instance?serviceName=s&ip=10.0.0.1&port=80";
    send(&rig, "POST", path, &[]).await.is(200, "ok");
}
