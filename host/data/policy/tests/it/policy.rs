//! Deny by default; every grant opens its own door and no other; every denial names its line.

use std::path::Path;
use std::time::Duration;

use numax_crdt::Kind;
use numax_policy::{Capability, Policy, PolicyError, Values, WasiVersion, denial, path_for};

fn with(line: &str) -> Policy {
    Policy::parse(&format!("version = 1\n[capabilities]\n{line}\n"), "test.policy.toml")
        .unwrap_or_else(|error| panic!("{line}: {error}"))
}

/// Every capability with a subject, asked of a policy.
fn doors() -> Vec<(Capability, &'static str)> {
    let mut doors = vec![
        (Capability::KeyValue, "default"),
        (Capability::Cluster, ""),
        (Capability::Locks, ""),
        (Capability::Publish, "orders.new"),
        (Capability::Subscribe, "orders.new"),
        (Capability::Serve, ""),
        (Capability::Outbound, "https://api.example.com"),
        (Capability::Tcp, "10.0.0.1:5432"),
        (Capability::Udp, "10.0.0.1:53"),
        (Capability::Resolve, "db.internal"),
        (Capability::Random, ""),
        (Capability::Time, ""),
        (Capability::Env, "HOME"),
    ];
    for values in Values::ALL {
        doors.push((Capability::Read(values), "visits"));
        doors.push((Capability::Write(values), "visits"));
    }
    doors
}

#[test]
fn an_empty_policy_opens_nothing() {
    for policy in [Policy::default_denied(), Policy::parse("version = 1", "x").unwrap()] {
        for (capability, subject) in doors() {
            assert!(!policy.allows(capability, subject), "{capability:?}");
        }
        assert!(policy.grants().is_empty());
    }
}

#[test]
fn the_line_of_a_denial_lifts_it_and_nothing_else() {
    for (capability, subject) in doors() {
        let policy = with(&denial::line(capability, subject));
        for (other, other_subject) in doors() {
            let same = capability == other;
            assert_eq!(policy.allows(other, other_subject), same, "{capability:?} → {other:?}");
        }
    }
}

#[test]
fn denial_lines_quote_what_a_guest_sends() {
    let line = denial::line(Capability::Write(Kind::Counter.into()), "a\"b\\\n");
    assert_eq!(line, r#"counters = { write = ["a\"b\\\n"] }"#);
    assert!(with(&line).access(Kind::Counter).can_write(b"a\"b\\\n"));
}

#[test]
fn read_and_write_are_apart() {
    let policy = with(r#"maps = { read = ["*"], write = ["mine:*"] }"#);
    let access = policy.access(Kind::Map);
    assert!(access.can_read(b"theirs") && !access.can_write(b"theirs") && access.can_write(b"mine:1"));
    assert!(!access.can_read(b"__nx/x"));
    assert!(!policy.access(Kind::Set).can_read(b"theirs"));
}

#[test]
fn sections_have_their_values_and_defaults() {
    let policy = Policy::parse(include_str!("../good/inventory.policy.toml"), "i").unwrap();
    assert_eq!(policy.wasi(), WasiVersion::P2);
    assert_eq!(policy.http().routes.iter().map(ToString::to_string).collect::<Vec<_>>(), ["/inventory/*"]);
    assert_eq!((policy.http().reuse.max, policy.http().reuse.idle), (1, Duration::from_secs(1)));
    assert_eq!(policy.quotas().cpu_ms_per_run, Some(50));
    assert_eq!(policy.quotas().memory_max_mb, Some(64));
    assert_eq!(policy.quotas().ops_per_sec, Some(1000));
    assert_eq!(policy.quotas().bytes_written_per_sec, Some(1_048_576));

    let bare = Policy::parse("version = 1\nwasi = \"0.3\"", "b").unwrap();
    assert_eq!(bare.wasi(), WasiVersion::P3);
    assert_eq!(bare.quotas().cpu_ms_per_run, None);
    assert!(bare.http().routes[0].matches(b"/") && bare.http().routes[0].matches(b"/a/b"));
}

#[test]
fn a_module_without_a_policy_is_told_the_command() {
    let folder = tempfile::tempdir().unwrap();
    let module = folder.path().join("shop.v2.wasm");
    assert_eq!(path_for(&module), folder.path().join("shop.v2.policy.toml"));
    assert_eq!(path_for(Path::new("shop.wasm")), Path::new("shop.policy.toml"));
    let error = Policy::load_beside(&module).unwrap_err();
    assert!(matches!(error, PolicyError::Missing { .. }));
    assert!(Policy::load_beside("app.py".as_ref()).unwrap_err().to_string().contains("numax build"));
    assert!(error.to_string().contains(&format!("numax policy init {}", module.display())), "{error}");

    let error = Policy::load_beside(folder.path()).unwrap_err().to_string();
    assert!(error.contains("numax build"), "{error}");

    std::fs::write(path_for(&module), b"# caf\xe9").unwrap();
    assert!(matches!(Policy::load_beside(&module), Err(PolicyError::Read { .. })));
}

#[test]
fn the_routes_that_a_broken_policy_means_are_found() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("policy.toml");
    for text in [
        "[capabilities]\ntime = tru\nlocal = [\"/x\"]\n[http]\nroutes = [\"/b/*\"]\n",
        "[capabilities\n[htp]\nrutes = [\"/b/*\"]\n",
        "[http]\nroutes = [\"/b/*\"\n",
    ] {
        std::fs::write(&file, text).unwrap();
        let routes: Vec<_> = Policy::meant_routes(&file).iter().map(ToString::to_string).collect();
        assert_eq!(routes, ["/b/*"], "{text}");
    }
}

#[test]
fn lists_are_short_and_a_route_is_one_line() {
    for (text, words) in [
        (format!("http.routes = [{}]", "'/a',".repeat(101)), "more than 100 entries"),
        (format!("capabilities.maps = [{}]", "'a',".repeat(1001)), "more than 1000 entries"),
        (r#"http.routes = ["/a\n/b"]"#.to_owned(), "control character"),
    ] {
        assert!(Policy::parse(&text, "").unwrap_err().to_string().contains(words), "{words}");
    }
}

#[test]
fn a_topic_is_as_long_as_a_guest_may_name_it() {
    let longest = format!("{}a", "a.".repeat(127));
    let policy = with(&denial::line(Capability::Publish, &longest));
    assert!(policy.allows(Capability::Publish, &longest));
    assert!(!policy.allows(Capability::Publish, &format!("{longest}.a")));
    assert!(with("messaging.publish = ['a.>']").allows(Capability::Publish, &longest.repeat(10)));

    let longer = format!("{longest}a");
    for capability in [Capability::Publish, Capability::Subscribe] {
        let text = format!("[capabilities]\n{}", denial::line(capability, &longer));
        assert!(Policy::parse(&text, "").unwrap_err().to_string().contains("at most 255 bytes"));
        assert_eq!(denial::exact_line(capability, (&longer).into()), None);
    }
}

#[test]
fn the_errors_of_a_huge_policy_are_few_and_short() {
    let long_line = format!("capabilities.maps = [{}]", format!("'*{}',", "x".repeat(20_000)).repeat(51));
    let many_keys: String = (0..10_000).map(|n| format!("k{n} = 1\n")).collect();
    for text in [long_line, many_keys] {
        let error = Policy::parse(&text, "").unwrap_err().to_string();
        assert_eq!(error.matches("error: ").count(), 50);
        assert!(error.len() < 100_000, "{}", error.len());
    }
}

#[test]
fn a_policy_has_room_for_full_lists_and_not_for_a_million_signs() {
    let apart = Values::ALL.map(|values| ["read", "write"].map(|way| format!("{}.{way}", values.name())));
    let others = ["keyvalue", "env", "messaging.publish", "messaging.subscribe", "network.resolve"];
    let names = apart.iter().flatten().map(String::as_str).chain(others).map(|name| (name, "a"));
    let sockets = [("network.outbound", "http://a"), ("network.tcp", "a:1"), ("network.udp", "a:1")];
    let list = |(name, entry)| format!("{name} = [\n{}]\n", format!("  '{entry}', # why\n").repeat(1000));
    with(&names.chain(sockets).map(list).collect::<String>());

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("policy.toml");
    std::fs::write(&file, format!("[http]\nroutes = ['/a']\n{}late = ['/b']", "\n".repeat(150_000))).unwrap();
    assert!(Policy::load(&file).unwrap_err().to_string().contains("at most 150000 tokens"));
    assert_eq!(Policy::meant_routes(&file).iter().map(ToString::to_string).collect::<Vec<_>>(), ["/a"]);
}

#[test]
fn only_a_policy_is_quoted_through_a_link() {
    for (target, is_quoted) in [("secrets.env", false), ("real.policy.toml", true)] {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("app.policy.toml");
        std::fs::write(folder.path().join(target), "PASSWORD=sesame").unwrap();
        numax_os::files::symlink(target, &link).unwrap();
        assert_eq!(Policy::load_regular(&link).unwrap_err().to_string().contains("sesame"), is_quoted);
    }
}

#[test]
fn a_key_of_the_top_level_in_a_section_is_sent_to_the_top() {
    for text in ["[capabilities]\nunsupported_imports = 'trap'", "[http]\nwasi = '0.3'"] {
        let error = Policy::parse(text, "policy.toml").unwrap_err().to_string();
        assert!(error.contains("move it to the top"), "{error}");
    }
}
