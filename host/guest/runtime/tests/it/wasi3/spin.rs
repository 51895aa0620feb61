//! Spin's key-value store and variables 3.0.0.

use super::{named, service, substitute};
use crate::client::get;
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine};
use crate::server::serve;
use numax_runtime::ModuleOptions;

#[tokio::test]
async fn asynchronous_calls_of_a_request_are_one_turn() {
    // Without rows in memory, each read waits for the storage engine.
    for cache_rows in [0, 65_536] {
        let mut node = Node::with(|config| config.core.cache_rows = cache_rows);
        let server = service(&node, "wasi3-spin-store", "keyvalue = ['default']").await;
        assert_eq!(get(server.addr(), "/spin-fill?503").await.status(), 503);
        assert_eq!(node.batches(0).await, Vec::<Vec<String>>::new());
        assert_eq!(get(server.addr(), "/spin-keys").await.text(), "0 Ok(())");
        assert_eq!(get(server.addr(), "/spin-fill?200").await.status(), 200);
        assert!(node.batches(1).await[0].len() >= 299);
        assert_eq!(get(server.addr(), "/spin-keys").await.text(), "299 Ok(())");
        assert_eq!(get(server.addr(), "/spin-get?k299").await.text(), r#"Some("299")"#);
        assert_eq!(get(server.addr(), "/spin-get?k0").await.text(), "None");
    }
}

#[tokio::test]
async fn stores_and_variables_need_their_grants() {
    let node = Node::new();
    let env = [("shop", "north"), ("secret", "1234")].map(|(name, value)| (name.into(), value.into())).into();
    let options = ModuleOptions { env, ..named("wasi3-spin-grants") };
    let server =
        serve(&node, substitute(&engine(), Guest::Turns, &format!("{OPEN}env = ['shop']"), options)).await;
    assert_eq!(get(server.addr(), "/spin-keys").await.text(), "Error::AccessDenied");
    assert_eq!(get(server.addr(), "/spin-variable?shop").await.text(), r#"Ok("north")"#);
    assert_eq!(
        get(server.addr(), "/spin-variable?secret").await.text(),
        r#"Err(Error::Undefined("secret"))"#
    );
}
