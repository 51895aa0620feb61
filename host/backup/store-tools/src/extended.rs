//! How the tools show the families of [`Kind::EXTENDED`]: expiring values, claims and files.

use bytes::Bytes;
use numax_blobs::Manifest;
use numax_claims::rows as claims;
use numax_crdt::names::time;
use numax_crdt::{Key, Kind, Range, family::entries};
use numax_expiry::{Entry, Row, Timed, Timer, Window};
use numax_replica::at_rest::StateView;
use numax_text::escape::escape;
use serde_json::{Map, Value as Json, json};

use crate::DatastoreError;

/// A value of one of these families.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Extended {
    /// What has not expired under a key. It is not empty.
    Expiring(Entry),
    /// A won claim. It counts until it is removed, also after its deadline.
    Claim(claims::Entry),
    /// A file, without its content.
    File(Manifest),
}

impl Extended {
    /// Returns `None` if a guest would find nothing under the key at `now_ms`.
    pub(crate) fn read(
        view: &StateView,
        kind: Kind,
        key: &Key,
        now_ms: u64,
    ) -> Result<Option<Self>, DatastoreError> {
        let rows = view.value(kind, key);
        Ok(match kind {
            Kind::EXPIRING => {
                Some(Entry::read(&rows, now_ms)?).filter(|entry| !entry.is_empty()).map(Self::Expiring)
            }
            Kind::CLAIMS => {
                let all = claims::entries(&entries::list(&rows, kind, &Range::default(), usize::MAX)?);
                claims::won(&all).cloned().map(Self::Claim)
            }
            Kind::BLOBS => numax_blobs::stat_rows(&rows)?.map(Self::File),
            _ => None,
        })
    }

    /// One line for a terminal.
    pub(crate) fn shown(&self) -> String {
        match self {
            Self::Expiring(Entry { value, counters }) => {
                let value = value
                    .iter()
                    .map(|it| format!("{} (expires {})", escape(&it.value), time(it.deadline_ms)));
                let counters =
                    counters.iter().map(|(window, total)| format!("{total} in the {}", window_name(*window)));
                Vec::from_iter(value.chain(counters)).join(", ")
            }
            Self::Claim(claim) => escape(describe_claim(claim).as_bytes()),
            Self::File(file) => escape(describe_file(file).as_bytes()),
        }
    }

    /// The form that `numax import` reads. For a file it also needs the content.
    pub(crate) fn json(&self) -> Json {
        match self {
            Self::Expiring(Entry { value, counters }) => {
                let mut fields = Map::new();
                if let Some(Timed { deadline_ms, value }) = value {
                    fields.insert("value".to_owned(), escape(value).into());
                    fields.insert("expires_ms".to_owned(), json!(deadline_ms));
                }
                let counter = |(window, total): &(Window, u64)| json!({ "window_ms": window.length_ms, "expires_ms": window.end_ms, "total": total });
                if !counters.is_empty() {
                    fields.insert("counters".to_owned(), counters.iter().map(counter).collect());
                }
                Json::Object(fields)
            }
            Self::Claim(claim) => {
                let mut fields = json!({ "owner": escape(claim.owner.as_bytes()) });
                if let Some(deadline_ms) = claim.expires_ms {
                    fields["expires_ms"] = deadline_ms.into();
                }
                fields
            }
            Self::File(file) => {
                json!({ "size": file.size, "type": escape(file.content_type.as_bytes()), "etag": file.etag() })
            }
        }
    }
}

fn window_name(window: Window) -> String {
    format!("window of {} ms that ends {}", window.length_ms, time(window.end_ms))
}

fn describe_claim(claim: &claims::Entry) -> String {
    let expires = claim.expires_ms.map(|deadline_ms| format!(" (expires {})", time(deadline_ms)));
    format!("{}{}", claim.owner, expires.unwrap_or_default())
}

fn describe_file(file: &Manifest) -> String {
    format!("{} bytes of {}, etag {}", file.size, file.content_type, file.etag())
}

/// The name of a row, or `None` for the rows of other families and rows that this version does not know.
pub(crate) fn row_name(kind: Kind, name: &[u8], visible: &Bytes) -> Option<String> {
    Some(match kind {
        Kind::EXPIRING => match Row::decode(name, visible)? {
            Row::Value(_) => "value".to_owned(),
            Row::Count(window, _) => window_name(window),
            Row::Timer(timer) => format!("timer for {}", time(timer.deadline_ms)),
        },
        Kind::CLAIMS => match name.split_last()? {
            (b'a', id) => format!("attempt {}", hex::encode(id)),
            (b'm', id) => format!("mark {}", hex::encode(id)),
            (b'v', id) => format!("veto {}", hex::encode(id)),
            _ => return None,
        },
        Kind::BLOBS if name == numax_blobs::MANIFEST_ROW => "manifest".to_owned(),
        Kind::BLOB_CHUNKS => format!("chunk {}", hex::encode(name)),
        _ => return None,
    })
}

/// Decodes a write of these families to text, which is not escaped yet. Any other write is returned as it is. Different writes of one
/// row give different texts, so `numax diff` compares the texts and never holds a file in memory.
#[must_use]
pub fn readable(kind: Kind, name: &[u8], write: &Bytes) -> Bytes {
    let text = match kind {
        Kind::EXPIRING => Row::decode(name, write).map(|row| match row {
            Row::Value(it) => {
                [&it.value[..], format!(" (expires {})", time(it.deadline_ms)).as_bytes()].concat()
            }
            Row::Count(_, count) => count.to_string().into_bytes(),
            Row::Timer(Timer { duration_ms, start, .. }) => {
                format!("{duration_ms} ms from uptime {} ms of run {:x}", start.ms, start.run).into_bytes()
            }
        }),
        Kind::CLAIMS => {
            Some(match claims::entries(&[(Bytes::copy_from_slice(name), write.clone())]).first() {
                Some(attempt) => format!(
                    "{}, made {} by {}",
                    describe_claim(attempt),
                    time(attempt.time_ms),
                    attempt.node.short()
                )
                .into_bytes(),
                None => {
                    let state = if claims::is_unconfirmed_mark(name, write) { ", unconfirmed" } else { "" };
                    let until = claims::deadline(name, write).map(|ms| format!("until {}", time(ms)));
                    format!("{}{state}", until.as_deref().unwrap_or("present")).into_bytes()
                }
            })
        }
        Kind::BLOBS => Manifest::decode(write).ok().map(|file| {
            format!("{}, upload {}", describe_file(&file), hex::encode(file.upload.0)).into_bytes()
        }),
        Kind::BLOB_CHUNKS => Some(
            format!("{} bytes, hash {:.16}", write.len(), blake3::hash(write).to_hex().as_str()).into_bytes(),
        ),
        _ => None,
    };
    text.map_or_else(|| write.clone(), Bytes::from)
}
