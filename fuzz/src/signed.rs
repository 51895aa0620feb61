//! Release records and the signature files of policies. Both are parsed before their signature is checked.

use bytes::Bytes;
use numax_policy::signature::Signed;
use numax_releases::Record;
use std::convert::Infallible;

/// A record keeps its bytes, and its statement survives being signed again.
pub(crate) fn release(input: Bytes) -> bool {
    let parsed = Record::parse(&input);
    let Ok(record) = parsed.inspect_err(|error| assert_ne!(error.to_string(), "")) else { return false };
    assert_eq!(record.text(), input);
    let Ok(again) = record.statement().clone().sign(vec![1], |_| Ok::<_, Infallible>(vec![2]));
    assert_eq!(Record::parse(again.text().as_bytes()), Ok(again));
    record.signer().is_ok()
}

pub(crate) fn release_seeds() -> Vec<Bytes> {
    vec![
        include_str!("../../host/cluster/releases/tests/fixtures/format-1-release.txt").into(),
        include_str!("../../host/cluster/releases/tests/fixtures/format-1-rollback.txt").into(),
        include_str!("../../host/cluster/releases/tests/fixtures/format-1-removal.txt").into(),
    ]
}

/// An error can be printed, and a signature file can be written and read again.
pub(crate) fn policy(input: Bytes) -> bool {
    let parsed = Signed::parse(&String::from_utf8_lossy(&input), "signature");
    let Ok(signed) = parsed.inspect_err(|error| assert_ne!(error.to_string(), "")) else { return false };
    assert_eq!(Signed::parse(&signed.to_string(), "signature").unwrap(), signed);
    true
}

pub(crate) fn policy_seeds() -> Vec<Bytes> {
    let hash = "1f".repeat(32);
    let file = format!(
        "version = 1\nmodule = \"shop\"\nserial = 3\nmodule_sha256 = \"{hash}\"\npolicy_sha256 = \"{hash}\"\n\
         public_key = \"3059\"\nsignature = \"3045\"\n"
    );
    vec![file.into()]
}
