//! The number of services that show unhealthy instances as healthy.

use super::*;
use crate::testing::service;
use muster_model::{Kind, ServiceSettings};

#[tokio::test(start_paused = true)]
async fn services_that_show_unhealthy_instances_as_healthy_are_counted() {
    let bed = Testbed::start();
    let (context, s) = (bed.context(), service("s"));
    let masked = || {
        bed.changes.0.fold_all();
        bed.changes.0.masked_services()
    };
    for address in ["10.0.0.1:80", "10.0.0.2:80"] {
        bed.register(&context, &s, address, Kind::Ephemeral).await;
    }
    assert_eq!(masked(), 0, "all are healthy");
    bed.set_health(&s, &key("10.0.0.1:80"), false);
    assert_eq!(masked(), 0, "half of them are healthy, and the threshold is zero");
    bed.set_health(&s, &key("10.0.0.2:80"), false);
    assert_eq!(masked(), 1);
    bed.set_health(&s, &key("10.0.0.2:80"), true);
    assert_eq!(masked(), 0);
    let settings = ServiceSettings {
        protect_threshold: 0.5,
        ..ServiceSettings::default()
    };
    bed.naming.update_service(&context, &s, settings).await.unwrap();
    assert_eq!(masked(), 1, "half of them are healthy, and the threshold is a half");
    for address in ["10.0.0.1:80", "10.0.0.2:80"] {
        bed.naming
            .deregister(&context, &s, &key(address), Kind::Ephemeral)
            .await
            .unwrap();
    }
    assert_eq!(masked(), 0);
}
