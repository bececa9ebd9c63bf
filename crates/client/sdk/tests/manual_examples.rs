//! The examples of the manual, each with the variables and types that its page takes for granted. They are compiled, and not run.
#![allow(
    unused,
    unreachable_pub,
    clippy::pedantic,
    clippy::print_stdout,
    reason = "the examples are fragments"
)]

use muster_sdk::Naming;
use muster_sdk::calls::RequestScope;
use serde::{Deserialize, Serialize};
use std::path::Path;

type Outcome = Result<(), Box<dyn std::error::Error>>;

#[test]
fn this_file_has_each_example_of_the_manual() {
    let read = |file| std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap();
    // rustfmt breaks the lines differently, and adds commas when it does.
    let squeezed = |code: &str| code.replace(|letter: char| letter.is_whitespace() || letter == ',', "");
    let compiled = squeezed(include_str!("manual_examples.rs"));
    for page in ["README.md", "../../../docs/features/sdk.md"].map(read) {
        let examples = Vec::from_iter(page.split("```rust").skip(1));
        assert!(!examples.is_empty(), "{page}");
        for example in examples {
            let (_, rest) = example.split_once('\n').unwrap();
            let (code, _) = rest.split_once("```").unwrap();
            assert!(compiled.contains(&squeezed(code)), "add this example:\n{code}");
        }
    }
}

mod readme {
    use muster_sdk::{Instance, Naming};

    #[tokio::main]
    async fn main() -> Result<(), muster_sdk::Error> {
        let naming = Naming::new(["127.0.0.1:8848"])?;
        let registration = naming.register("orders", Instance::local(8080)).await?;
        println!("{:?}", naming.query("orders").await?);
        registration.deregister().await
    }
}

mod get_started {
    use muster_sdk::{Instance, Naming};

    #[tokio::main]
    async fn main() -> Result<(), Box<dyn std::error::Error>> {
        let naming = Naming::new(["127.0.0.1:8848", "127.0.0.1:8858", "127.0.0.1:8868"])?;
        let registration = naming.register("orders", Instance::local(8080)).await?;
        println!("{:?}", naming.query("orders").await?);
        registration.deregister().await?;
        Ok(())
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct Limits {
    orders_max: u32,
}

async fn configurations(naming: Naming) -> Outcome {
    let configs = naming.configs();
    configs.publish_json("limits.json", &Limits { orders_max: 100 }).await?;
    let limits = configs.watch_json::<Limits>("limits.json").await?;
    let newest = limits.current();
    Ok(())
}

async fn settings(secret: &str) -> Outcome {
    let naming = Naming::builder()
        .servers(["https://10.0.0.1:8848", "https://10.0.0.2:8848"])
        .certificate_authority("/etc/shop/ca.crt")
        .client_credentials("shop", secret)
        .cache_dir("/var/cache/shop")
        .build()?;
    Ok(())
}

async fn calls(naming: Naming) -> Outcome {
    use muster_sdk::calls::Body;

    let shop = naming.service("shop");
    let price = shop.get("/price?item=7").await?.into_body().collect(1_000).await?;

    let order = http::Request::post("/orders").body(Body::from(r#"{"item": 7}"#))?;
    let answer = shop.send(order).await?;
    Ok(())
}

async fn calls_by_url(naming: Naming) -> Outcome {
    let services = naming.services();
    let response = services.get("http://order-service/orders/7").await?;
    Ok(())
}

#[cfg(feature = "traces")]
async fn traces() -> Outcome {
    use muster_sdk::Traces;
    use tracing_subscriber::{filter::LevelFilter, prelude::*};

    let traces = Traces::builder("orders").zipkin("http://127.0.0.1:9411").start()?;
    let log = tracing_subscriber::fmt::layer().with_filter(LevelFilter::INFO);
    tracing_subscriber::registry().with(log).with(traces.layer()).init();
    Ok(())
}

async fn answer() {}

async fn scope(request: http::Request<()>) {
    RequestScope::of(request.headers()).run(answer()).await
}

/// Takes the channels that a client from tonic's generator takes.
struct GreeterClient<T>(T);

impl<T: tonic::client::GrpcService<tonic::body::Body>> GreeterClient<T> {
    fn new(channel: T) -> Self {
        Self(channel)
    }
}

async fn grpc(naming: Naming) -> Outcome {
    let mut greeter = GreeterClient::new(naming.service("greeter"));
    Ok(())
}

#[cfg(feature = "reqwest")]
async fn middleware(naming: Naming) -> Outcome {
    let client = reqwest_middleware::ClientBuilder::new(reqwest::Client::new())
        .with(muster_sdk::ServiceNames::new(naming.services()))
        .build();
    let order = client.get("http://order-service/orders/7").send().await?;
    Ok(())
}

#[derive(Deserialize)]
pub struct User;

#[derive(Serialize)]
pub struct NewUser;

async fn typed_clients() -> Outcome {
    use muster_sdk::calls::CallError;
    use muster_sdk::{Naming, service_client};

    #[service_client(name = "user", path = "/users")]
    pub trait UserApi {
        #[get("/{id}")]
        #[timeout = "300ms"]
        async fn by_id(&self, id: u64, #[query] verbose: Option<bool>) -> Result<Option<User>, CallError>;

        #[post]
        async fn create(&self, #[json] user: &NewUser) -> Result<User, CallError>;
    }

    let naming = Naming::new(["127.0.0.1:8848"])?;
    let users = UserApiClient::new(&naming);
    let user = users.by_id(7, None).await?;
    Ok(())
}
