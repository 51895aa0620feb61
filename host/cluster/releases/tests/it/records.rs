//! The format of a record, and its signature.

use numax_crdt::NodeId;
use numax_releases::{Action, Content, Hash, Record, Refusal, Statement, Trust};

use crate::signer::{Signer, statement};

/// OpenSSL signed these files. Every later release must read them, so do not change them.
const FORMAT_1: [&str; 3] = [
    include_str!("../fixtures/format-1-release.txt"),
    include_str!("../fixtures/format-1-removal.txt"),
    include_str!("../fixtures/format-1-rollback.txt"),
];
const FORMAT_1_KEY: &str = "4a22cf5d793bf58adf00082c7b89128df9547da407105b174f59bef0dfa9f12a";

fn verify(trust: &Trust, bytes: &[u8]) -> Result<Hash, Refusal> {
    Ok(trust.verify(Record::parse(bytes)?)?.id())
}

#[test]
fn format_1_is_read_and_written() {
    let key = NodeId(FORMAT_1_KEY.parse::<Hash>().unwrap().0);
    let trust = Trust { cluster: Hash::of(b"cluster"), keys: vec![key] };
    let content = Content {
        component: Hash::of(b"component"),
        policy: Hash::of(b"policy"),
        policy_signature: Some(Hash::of(b"signature")),
        files: [("css/grün.css".to_owned(), Hash::of(b"css"))].into(),
        variables: ["TOKEN".to_owned()].into(),
    };
    let actions =
        [Action::Release(content.clone()), Action::Removal, Action::Rollback { restores: 1, content }];
    let mut previous = None;
    for ((number, text), action) in (1..).zip(FORMAT_1).zip(actions) {
        let release = trust.verify(Record::parse(text.as_bytes()).unwrap()).unwrap();
        let supersedes = previous.replace(release.id()).into_iter().collect();
        let created_ms = 1_700_000_000_000 + number;
        let expected = Statement { created_ms, supersedes, action, ..statement(number, "", &[]) };
        assert_eq!((release.statement(), release.key()), (&expected, key));
        assert_eq!(Signer::new().sign(expected).id(), release.id());
    }
}

#[test]
fn no_changed_byte_and_no_prefix_is_accepted() {
    let signer = Signer::new();
    let trust = signer.trust();
    let record = signer.sign(statement(7, "a", &[]));
    let bytes = record.text().as_bytes();
    assert_eq!(verify(&trust, bytes), Ok(record.id()));
    for at in 0..bytes.len() {
        let mut changed = bytes.to_vec();
        changed[at] ^= 1;
        assert!(verify(&trust, &changed).is_err(), "byte {at}");
        assert!(verify(&trust, &bytes[..at]).is_err(), "the first {at} bytes");
    }
    assert!(verify(&trust, &[bytes, b"x"].concat()).is_err());
}

#[test]
fn each_refusal_has_its_reason() {
    let signer = Signer::new();
    let stranger = Signer::new();
    let refusal = |text: &str| verify(&signer.trust(), text.as_bytes()).unwrap_err();
    let good = signer.sign(statement(1, "a", &[]));
    let signature = good.text().lines().nth(2).unwrap();
    assert_eq!(refusal(&good.text().replace(signature, "")), Refusal::Unsigned);
    assert_eq!(refusal(&good.text().replace("shop", "bank")), Refusal::Forged);
    assert_eq!(refusal(&good.text().replace("release 1", "release 2")), Refusal::LaterFormat(2));
    let untrusted = stranger.sign(statement(1, "a", &[]));
    assert_eq!(refusal(untrusted.text()), Refusal::Untrusted(stranger.trust().keys[0]));
    let cluster = Hash::of(b"staging");
    let elsewhere = signer.sign(Statement { cluster, ..statement(1, "a", &[]) });
    assert_eq!(refusal(elsewhere.text()), Refusal::OtherCluster(cluster));
    for number in [0, u64::MAX] {
        assert!(matches!(refusal(signer.sign(statement(number, "a", &[])).text()), Refusal::Malformed(_)));
    }
}
