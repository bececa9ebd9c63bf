//! The application of `tests/compat/tls/run.py`: `recipe SERVER USER PASSWORD SERVICE`.

use nacos_sdk::api::config::ConfigServiceBuilder;
use nacos_sdk::api::naming::{NamingServiceBuilder, ServiceInstance};
use nacos_sdk::api::props::ClientProps;
use std::time::Duration;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, server, user, password, service] = &Vec::from_iter(std::env::args())[..] else {
        return Err("this needs four arguments".into());
    };
    let props = ClientProps::new()
        .server_addr(server)
        .auth_username(user)
        .auth_password(password);
    let configs = ConfigServiceBuilder::new(props.clone())
        .enable_auth_plugin_http()
        .build()
        .await?;
    println!(
        "{}",
        configs
            .get_config("tls.properties".into(), "DEFAULT_GROUP".into())
            .await?
            .content()
    );
    let naming = NamingServiceBuilder::new(props)
        .enable_auth_plugin_http()
        .build()
        .await?;
    let instance = ServiceInstance {
        ip: "127.0.0.1".into(),
        port: 1,
        ..Default::default()
    };
    naming.register_instance(service.clone(), None, instance).await?;
    while naming
        .get_all_instances(service.clone(), None, vec![], true)
        .await?
        .is_empty()
    {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    println!("found itself");
    Ok(())
}
