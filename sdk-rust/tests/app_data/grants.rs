//! A test node enforces the grants of its policy inside handlers.

use numax::test::Node;
use numax::{Error, Handlers, Map, claims};

const POLICY: &str = r#"[capabilities]
maps = { read = ["note:*"], write = ["note:own", "log:*"] }
claims = { write = ["name:*"] }
messaging.publish = ["orders.*"]
network.serve = true"#;

/// The policy line that a handler lacks for `f`.
fn missing<T>(f: impl FnOnce() -> Result<T, Error>) -> String {
    let handler = |_| match f() {
        Ok(_) => Ok(String::new()),
        Err(Error::Denied(line)) => Ok(line),
        Err(other) => Err(other.into()),
    };
    numax::test::http(handler, "GET", "/", "").1
}

#[test]
fn handlers_have_the_grants_of_the_policy() -> Result<(), Error> {
    numax::test::policy(POLICY);
    Map("job:1").set("a", "1")?;
    assert_eq!(missing(|| Map("job:1").size()), r#"maps = { read = ["job:1"] }"#);
    assert_eq!(missing(|| Map("note:1").remove("absent")), r#"maps = { write = ["note:1"] }"#);
    assert_eq!(missing(|| claims::owner("name:a")), r#"claims = { read = ["name:a"] }"#);
    assert_eq!(missing(|| numax::publish("orders.a.b", "")), r#"messaging.publish = ["orders.a.b"]"#);
    assert_eq!(missing(|| numax::turn::lock("a")), "locks = true");
    assert_eq!(missing(|| numax::turn::once("a")), "locks = true");
    assert_eq!(missing(|| numax::publish("orders.a", "")), "");
    assert_eq!(missing(|| Map("log:1").remove("a")), "");
    assert_eq!(missing(|| claims::claim("name:a", "ada")), "");
    Ok(())
}

#[test]
fn a_policy_binds_earlier_and_later_nodes() {
    let earlier = Node::new(&Handlers::NONE);
    numax::test::policy(POLICY);
    for node in [earlier, Node::new(&Handlers::NONE)] {
        node.turn(|| Map("job:1").set("a", "1")).unwrap();
        assert_eq!(missing(|| numax::turn::lock("a")), "locks = true");
    }
}

#[test]
fn settings_and_outbound_requests_need_their_grants() {
    numax::test::policy(&format!("{POLICY}\nenv = ['TEA']"));
    Node::with_env(&Handlers::NONE, &[("TEA", "green"), ("SECRET", "1")]);
    let settings = |_| Ok(format!("{:?} {:?}", numax::env("TEA").ok(), numax::env("SECRET").ok()));
    assert_eq!(numax::test::http(settings, "GET", "/", "").1, r#"Some("green") None"#);
    assert!(missing(|| numax::http::fetch("https://mail.test/").send()).contains("network.outbound"));
}
