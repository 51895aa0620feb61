//! The values that other nodes write into the rows of jobs, files, claims, locks and expiring keys.

use bytes::Bytes;
use numax_blobs::Manifest;
use numax_crdt::Kind;
use numax_jobs::{Announcement, JOBS, Job, JobName, PAUSED, Progress, QueueName};
use numax_locks::Owner;

/// Gives the input to each decoder of jobs. What one accepts can be written and read again.
pub(crate) fn jobs(input: Bytes) -> bool {
    let job = Job::decode(input.clone()).map(|job| assert_eq!(Job::decode(job.encode()), Ok(job)));
    let progress = Progress::decode(input.clone())
        .map(|progress| assert_eq!(Progress::decode(progress.encode()), Ok(progress)));
    // An announcement that was cut off differs from its copy, but their bytes are equal.
    let announcement = Announcement::decode(&input)
        .map(|announcement| announcement.encode())
        .map(|bytes| assert_eq!(Announcement::decode(&bytes).unwrap().encode(), bytes));
    let name = JobName::stored_in(Kind::Map, &input).map(|name| assert_eq!(format!("{JOBS}{name}"), input));
    let paused = QueueName::paused_by(Kind::Register, &input)
        .map(|queue| assert_eq!(format!("{PAUSED}{queue}"), input));
    [job.ok(), progress.ok(), announcement, name, paused].iter().any(Option::is_some)
}

pub(crate) fn job_seeds() -> Vec<Bytes> {
    let job = b"\x01\x1fTOKEN...HOME....HOME....HOME....HOME....\x05\xac\x02\x02{}\x03keyREPLACEDTRACE...TRACE...SPAN....";
    vec![
        job[..].into(),
        b"\x01\x02TOKEN...\x03\x0f\xac\x02\x04gone"[..].into(),
        Announcement::new(7, &[QueueName::new("shop", "mail")]).encode(),
        format!("{JOBS}shop/mail/{}", "1f".repeat(16)).into(),
        format!("{PAUSED}shop/mail").into(),
    ]
}

/// The first byte chooses a file's manifest, a claim, the owner of a lock, or an expiring row with its name.
pub(crate) fn others(input: Bytes) -> bool {
    match &input[..] {
        [b'f', value @ ..] => Manifest::decode(value).is_ok_and(|manifest| {
            assert_eq!(manifest.encode(), value);
            assert!(manifest.chunks() <= manifest.size);
            true
        }),
        [b'c', value @ ..] => numax_claims::fuzz::attempt(value),
        [b'l', value @ ..] => Owner::parse(&String::from_utf8_lossy(value))
            .inspect(|owner| assert_eq!(Owner::parse(&owner.to_string()), Some(*owner)))
            .is_some(),
        [b'e', length, row @ ..] => row
            .split_at_checked((*length).into())
            .is_some_and(|(name, write)| numax_expiry::Row::decode(name, &input.slice_ref(write)).is_some()),
        _ => false,
    }
}

pub(crate) fn other_seeds() -> Vec<Bytes> {
    vec![
        format!("f\x01{}\0\0\0\0\0\0\0\x09\0\0\0\x04{}text/plain", "U".repeat(16), "H".repeat(32)).into(),
        format!("c\x09\x05{}\x03ada", "N".repeat(32)).into(),
        format!("l2/{}/ff/10", "07".repeat(32)).into(),
        "e\x01vDEADLINEvalue".into(),
        "e\x11cEND.....LENGTH..COUNT...".into(),
    ]
}
