//! The traces of `muster dev --demo`. The requests are invented. Each service sends its spans to one of the nodes, in Zipkin's format.

use futures_util::future::join_all;
use hyper::Request;
use muster_outbound::{Client, Options};
use muster_runtime::Clock;
use muster_telemetry::{SpanId, TraceId};
use serde_json::{Value, json};
use std::time::Duration;

const EVERY: Duration = Duration::from_secs(2);
const SEND_WITHIN: Duration = Duration::from_secs(10);
/// The requests before the start, so that the pages are not empty.
const EARLIER: u64 = 150;
/// Of this many requests for a payment, one fails.
const FAILS_EVERY: u64 = 7;
const STACK: &str = "java.net.SocketTimeoutException: the bank does not answer
\tat com.acme.shop.BankClient.charge(BankClient.java:88)
\tat com.acme.shop.PaymentController.pay(PaymentController.java:41)";

/// A service, its endpoint, its own usual milliseconds, and what it calls.
struct Call(&'static str, &'static str, u64, &'static [Call]);

const PRICES: Call = Call("prices", "get /prices", 4, &[]);
const CART: Call = Call("cart", "get /carts/{id}", 6, &[]);
const ORDER: Call = Call(
    "orders",
    "post /orders",
    12,
    &[
        Call("inventory", "put /stock", 9, &[]),
        Call("payments", "post /pay", 80, &[]),
    ],
);
const PAGES: [Call; 4] = [
    Call(
        "web",
        "get /items/{id}",
        5,
        &[Call("catalog", "get /items/{id}", 11, &[]), PRICES],
    ),
    Call("web", "get /search", 4, &[Call("search", "get /query", 45, &[])]),
    Call("web", "get /cart", 3, &[CART, PRICES]),
    Call(
        "web",
        "post /checkout",
        6,
        &[Call("checkout", "post /checkout", 8, &[CART, ORDER])],
    ),
];

/// Sends traces until it is dropped. Waits for the nodes.
pub(super) async fn run(servers: &[String]) {
    let Ok(client) = Client::new(Options::direct(None)) else {
        return std::future::pending().await;
    };
    for server in servers {
        while send(&client, server, Vec::new()).await.is_none() {
            tokio::time::sleep(EVERY).await;
        }
    }
    let (clock, mut sent, mut due) = (Clock::system(), 0, EARLIER);
    loop {
        let mut spans = vec![Vec::new(); servers.len()];
        for number in sent..due {
            let mut trace = Trace {
                id: TraceId::random(),
                number,
                now_us: clock.wall_us() - (due - number) * EVERY.as_micros() as u64,
                spans: &mut spans,
            };
            trace.serve(&PAGES[number as usize % PAGES.len()], None);
        }
        let sending = servers
            .iter()
            .zip(spans)
            .map(|(server, spans)| send(&client, server, spans));
        // The spans for a node that is down are lost, as those of real services are.
        join_all(sending).await;
        (sent, due) = (due, due + 1);
        tokio::time::sleep(EVERY).await;
    }
}

async fn send(client: &Client, server: &str, spans: Vec<Value>) -> Option<()> {
    let request = Request::post(format!("http://{server}/api/v2/spans"));
    let request = request.body(Value::from(spans).to_string().into()).ok()?;
    let answer = tokio::time::timeout(SEND_WITHIN, client.request(request)).await;
    answer.ok()?.ok()?.status().is_success().then_some(())
}

struct Trace<'s> {
    id: TraceId,
    number: u64,
    now_us: u64,
    /// For each node.
    spans: &'s mut [Vec<Value>],
}

impl Trace<'_> {
    /// Adds the spans of a call. Returns whether it has failed.
    fn serve(&mut self, Call(service, name, ms, calls): &Call, parent: Option<SpanId>) -> bool {
        let (id, begun_us) = (SpanId::random(), self.now_us);
        let times_out = *service == "payments" && self.number.is_multiple_of(FAILS_EVERY);
        // Most calls take their usual time, and a few take much longer.
        let percent = if times_out {
            600
        } else {
            70 + 400 / (1 + id.value() % 40)
        };
        self.now_us += ms * percent * 5;
        let mut has_failed = times_out;
        for call in *calls {
            has_failed |= self.serve(call, Some(id));
        }
        self.now_us += ms * percent * 5;
        let mut span = json!({
            "traceId": self.id, "parentId": parent, "id": id, "kind": "SERVER", "name": name, "localEndpoint": { "serviceName": service },
            "timestamp": begun_us, "duration": self.now_us - begun_us, "tags": { "http.status_code": if has_failed { 502 } else { 200 } },
        });
        if has_failed {
            span["tags"]["error"] = "the payment has failed".into();
        }
        if times_out {
            let event = format!("\"exception\":{}", json!({ "exception.stacktrace": STACK }));
            span["annotations"] = json!([{ "timestamp": self.now_us, "value": event }]);
        }
        let node = service.len() % self.spans.len();
        self.spans[node].push(span);
        has_failed
    }
}
