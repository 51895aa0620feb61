//! What `policy init` writes reads back, and grants what it is meant to.

use numax_crdt::Kind;
use numax_policy::Policy;
use numax_policy::init::{Options, least_policy};

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|&name| name.to_owned()).collect()
}

fn read(text: &str) -> Policy {
    Policy::parse(text, "written").unwrap_or_else(|error| panic!("{text}\n{error}"))
}

const IMPORTS: &[&str] = &[
    "numax:runtime/counters@0.2.0#get",
    "numax:runtime/sets@0.2.0#add",
    "wasi:random/insecure-seed@0.2.6",
    "wasi:clocks/monotonic-clock@0.2.0",
    "wasi:filesystem/types@0.2.6",
    "wasi:sockets/tcp@0.2.6",
    "wasi:http/outgoing-handler@0.2.0",
    "wasi:cli/environment@0.2.6",
    "wasi:io/streams@0.2.6",
];
const EXPORTS: &[&str] = &["wasi:http/incoming-handler@0.2.12"];

#[test]
fn the_least_policy_of_a_web_counter() {
    let text = least_policy(&names(IMPORTS), &names(EXPORTS), &Options::least("visits"));
    let policy = read(&text);
    assert_eq!(
        policy.grants(),
        [
            r#"counters = { read = ["visits:*"] }"#,
            r#"sets = { write = ["visits:*"] }"#,
            "network.serve = true",
            "random = true",
            "time = true",
        ],
        "{text}"
    );
    assert!(text.contains("# network.outbound"), "{text}");
    assert!(text.contains("# env    = [\"VISITS_*\"]"), "{text}");
}

#[test]
fn reading_and_writing_are_granted_by_what_is_called() {
    let grants = |functions: &[&str], exports: &[&str]| {
        let imports: Vec<_> = functions.iter().map(|f| format!("numax:runtime/{f}")).collect();
        read(&least_policy(&imports, &names(exports), &Options::least("m"))).grants()
    };
    let cases: &[(&[&str], &[&str])] = &[
        (&["counters@0.2.0#get"], &[r#"counters = { read = ["m:*"] }"#]),
        (&["counters@0.2.0#increment"], &[r#"counters = { write = ["m:*"] }"#]),
        (&["counters@0.2.0#increment", "counters@0.2.0#get"], &[r#"counters = ["m:*"]"#]),
        (&["sets@0.2.0#add", "sets@0.2.0#keys"], &[r#"sets = ["m:*"]"#]),
        (&["docs@0.2.0#set"], &[r#"docs = ["m:*"]"#]),
        (&["docs@0.2.0#of-a-later-version"], &[r#"docs = { write = ["m:*"] }"#]),
        (&["local@0.2.0#get"], &[r#"local = { read = ["m:*"] }"#]),
        (&["local@0.2.0#clear"], &[r#"local = { write = ["m:*"] }"#]),
    ];
    for (functions, granted) in cases {
        assert_eq!(grants(functions, &[]), *granted, "{functions:?}");
    }
    // A handler of changes reads what it writes, too.
    let handler = ["numax:runtime/change-handler@0.2.0"];
    assert_eq!(grants(&["sets@0.2.0#add"], &handler), [r#"sets = ["m:*"]"#]);
}

#[test]
fn a_handler_that_uses_no_family_hears_of_all_below_its_own_name() {
    let text = least_policy(&[], &names(&["numax:runtime/change-handler@0.2.0"]), &Options::least("m"));
    let policy = read(&text);
    for kind in Kind::ALL {
        let access = policy.access(kind);
        assert!(access.can_read(b"m:x") && !access.can_read(b"n:x") && !access.can_write(b"m:x"), "{kind:?}");
    }
    assert!(!policy.allows(numax_policy::Capability::Serve, ""));
}

#[test]
fn every_door_uncommented_is_valid() {
    let all = names(&[
        "numax:runtime/local@0.2.0",
        "numax:runtime/maps@0.2.0",
        "numax:runtime/cluster@0.2.0",
        "numax:runtime/messaging@0.2.0",
        "wasi:sockets/tcp@0.2.0",
        "wasi:http/outgoing-handler@0.2.0",
        "wasi:filesystem/types@0.2.0",
        "wasi:cli/environment@0.2.0",
    ]);
    let exports = names(&["numax:runtime/message-handler@0.2.0", "numax:runtime/tick-handler@0.2.0"]);
    let text = least_policy(&all, &exports, &Options::least("we\"ird"));
    read(&text);
    let opened: String = text
        .lines()
        .map(|line| line.strip_prefix("# ").filter(|rest| rest.contains(" = ")).unwrap_or(line))
        .map(|line| format!("{line}\n"))
        .collect();
    read(&opened);
}

#[test]
fn grant_all_is_loud() {
    let options = Options { grant_all: true, ..Options::least("m") };
    let text =
        least_policy(&names(&["numax:runtime/docs@0.2.0", "wasi:cli/environment@0.2.0"]), &[], &options);
    assert!(text.contains("!!!"));
    let policy = read(&text);
    assert!(policy.access(Kind::Doc).can_write(b"anything") && policy.env_allowed("HOME"));
    assert!(!policy.access(Kind::Doc).can_write(b"__nx/x"));
}

#[test]
fn a_module_that_asks_for_nothing_gets_nothing() {
    assert!(read(&least_policy(&[], &[], &Options::least("m"))).grants().is_empty());
}

#[test]
fn locks_are_granted_only_for_their_own_functions() {
    for (function, is_granted) in [("", false), ("#lock-here", false), ("#lock", true), ("#once", true)] {
        let imports = [format!("numax:runtime/turn@0.2.0{function}")];
        let policy = read(&least_policy(&imports, &[], &Options::least("m")));
        assert_eq!(policy.grants() == ["locks = true"], is_granted, "{function}");
    }
}
