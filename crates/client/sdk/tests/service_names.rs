//! `reqwest` calls services by their names.

use muster_sdk::calls::{Endpoint, Endpoints, Event, Services, Settings};
use muster_sdk::{ServiceClient, ServiceNames};
use reqwest_middleware::ClientBuilder;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::time::timeout;

/// Answers one request, and returns it.
async fn answer(listener: &TcpListener) -> String {
    let (mut connection, _) = listener.accept().await.unwrap();
    let mut request = Vec::new();
    while !request.ends_with(b"\r\n\r\n") {
        assert!(connection.read_buf(&mut request).await.unwrap() > 0);
    }
    let answer = b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
    connection.write_all(answer).await.unwrap();
    String::from_utf8(request).unwrap()
}

#[tokio::test]
async fn the_host_of_a_url_is_the_name_of_a_service() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let services = Services::new(move |name| {
        let instances = match name {
            "order-service" => vec![Endpoint::new("127.0.0.1", address.port())],
            _ => Vec::new(),
        };
        ServiceClient::new(name, Endpoints::fixed(instances), Settings::default())
    });
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let client = ClientBuilder::new(client)
        .with(ServiceNames::new(services.clone()))
        .build();
    // The second URL names a host and no service.
    for url in ["http://order-service/orders/7", &format!("http://{address}/orders/7")] {
        let exchange = async { tokio::join!(client.get(url).send(), answer(&listener)) };
        let exchanged = timeout(Duration::from_secs(60), exchange).await;
        let (response, request) = exchanged.expect("the request comes to the instance");
        assert_eq!(response.unwrap().status(), 404);
        assert!(request.starts_with("GET /orders/7 HTTP/1.1\r\n"), "{request}");
    }
    let snapshot = services.client("order-service").unwrap().snapshot();
    assert_eq!(snapshot.instances[0].counts.of(Event::BadRequest), 1);

    let error = client.get("http://unknown/").send().await.unwrap_err();
    assert!(
        error.to_string().starts_with("service unknown has no instance to call"),
        "{error}"
    );
}
