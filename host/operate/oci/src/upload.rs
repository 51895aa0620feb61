//! Uploads a blob in a way that the registry takes.
//!
//! Some registries refuse chunks, some cap the size of a request, and some demand a minimum chunk. Few announce their limits,
//! and they refuse with all kinds of statuses. So the blob goes in one request first, which most take. After any refusal, a
//! new upload tries the next chunk size.

use bytes::Bytes;
use http::header::CONTENT_RANGE;
use http::{Method, StatusCode};
use url::Url;

use crate::Error;
use crate::digest::Digest;
use crate::session::Session;
use crate::transport::{Request, Response, header, location};

/// In the order in which they are tried. GHCR takes at most 4 MiB, and nginx by default 1 MiB. Registries that store each
/// chunk as a part in S3 need at least 5 MiB. The last size sends the whole blob as one chunk.
const CHUNK_SIZES: [usize; 9] =
    [4 << 20, 2 << 20, 1 << 20, 256 << 10, 64 << 10, 16 << 10, 5 << 20, 16 << 20, usize::MAX];

const BINARY: &str = "application/octet-stream";

/// An open upload.
struct Upload {
    url: Url,
    /// The chunk sizes that the registry announces.
    min_chunk: usize,
    max_chunk: usize,
    /// The bytes that the registry has taken.
    offset: usize,
}

/// Succeeds only if the registry has the blob afterwards.
pub(crate) async fn blob(session: &mut Session, blob: &Bytes) -> Result<(), Error> {
    let digest = Digest::of(blob);
    // Some registries deny this request for a repository that does not exist yet.
    match has_blob(session, digest, blob).await {
        Ok(true) => return Ok(()),
        Err(error @ Error::Timeout(_)) => return Err(error),
        Ok(false) | Err(_) => {}
    }
    let status = send(session, digest, blob).await?;
    confirm("upload", status, has_blob(session, digest, blob).await)
}

/// Judges an upload by its status and by whether its content `is_stored` when it is read back.
pub(crate) fn confirm(
    what: &'static str,
    status: StatusCode,
    is_stored: Result<bool, Error>,
) -> Result<(), Error> {
    match is_stored {
        Ok(true) => Ok(()),
        Ok(false) | Err(Error::NotFound(..) | Error::WrongDigest) => Err(Error::NotStored(what)),
        // A login may be allowed to write only, or have no pulls left. Status 201 then says that the content is stored.
        Err(Error::Denied(..) | Error::Credentials(..) | Error::RateLimited(_))
            if status == StatusCode::CREATED =>
        {
            Ok(())
        }
        Err(error) => Err(error),
    }
}

/// A status alone proves nothing, because a login page or a proxy may answer 200 to every request.
async fn has_blob(session: &mut Session, digest: Digest, blob: &Bytes) -> Result<bool, Error> {
    let request = session.request(Method::HEAD, &format!("blobs/{digest}"))?;
    match session.send(request.clone()).await {
        Ok((_, response)) => {
            let stated = header(&response, "docker-content-digest").and_then(Digest::parse);
            let size = header(&response, "content-length").and_then(|size| size.parse().ok());
            if stated == Some(digest) || size == Some(blob.len()) {
                return Ok(true);
            }
        }
        // The registry may not support HEAD.
        Err(Error::Registry(_)) => {}
        Err(error) => return Err(error),
    }
    let (_, response) =
        session.send(Request { method: Method::GET, limit: blob.len() as u64, ..request }).await?;
    Ok(response.body() == blob)
}

/// Returns the status of the request that completed the upload.
async fn send(session: &mut Session, digest: Digest, blob: &Bytes) -> Result<StatusCode, Error> {
    let first = Upload::start(session).await?;
    let mut refusal = match first.finish(session, digest, blob.clone()).await {
        Err(error) if is_refusal(&error) => error,
        done => return done,
    };
    let mut tried = Vec::new();
    let mut smallest_useful = 0;
    for size in CHUNK_SIZES {
        let size = size.min(first.max_chunk).max(first.min_chunk).min(blob.len());
        if size < smallest_useful || tried.contains(&size) {
            continue;
        }
        tried.push(size);
        let mut upload = Upload::start(session).await?;
        let error = match upload.send_in_chunks(session, digest, blob, size).await {
            Err(error) if is_refusal(&error) => error,
            done => return done,
        };
        // The registry took a chunk of this size, so smaller ones would only send the blob again for nothing.
        if upload.offset > 0 {
            (smallest_useful, refusal) = (size, error);
        }
    }
    Err(match refusal {
        Error::Registry(reason) | Error::Interrupted(reason) => Error::Upload(blob.len(), reason),
        Error::NotFound(_, reason) => Error::Upload(blob.len(), format!("status 404{reason}")),
        denied => denied,
    })
}

/// Whether another way to upload could succeed. A server may refuse a large body by closing the connection.
fn is_refusal(error: &Error) -> bool {
    matches!(
        error,
        Error::Registry(_)
            | Error::Interrupted(_)
            | Error::NotFound(..)
            | Error::Denied(..)
            | Error::Credentials(..)
    )
}

impl Upload {
    async fn start(session: &mut Session) -> Result<Self, Error> {
        let (url, response) = session.send(session.request(Method::POST, "blobs/uploads/")?).await?;
        let url = location(&response, &url).ok_or_else(|| {
            Error::Registry(
                "its response names no location for the upload; check that the address is a registry"
                    .to_owned(),
            )
        })?;
        let size = |name| header(&response, name)?.parse::<usize>().ok().filter(|size| *size > 0);
        Ok(Self {
            url,
            min_chunk: size("oci-chunk-min-length").unwrap_or(1),
            max_chunk: size("oci-chunk-max-length").unwrap_or(usize::MAX),
            offset: 0,
        })
    }

    async fn send_in_chunks(
        &mut self,
        session: &mut Session,
        digest: Digest,
        blob: &Bytes,
        size: usize,
    ) -> Result<StatusCode, Error> {
        while self.offset < blob.len() {
            let start = self.offset;
            let end = blob.len().min(self.offset + size);
            let request = Request::new(Method::PATCH, self.url.clone()).body(BINARY, blob.slice(start..end));
            // The specification asks for status 202, but Amazon ECR responds with 201.
            let (url, response) =
                session.send(request.header(CONTENT_RANGE, format!("{start}-{}", end - 1))).await?;
            self.url = location(&response, &url).unwrap_or(url);
            self.offset = stored(&response).filter(|stored| (start + 1..end).contains(stored)).unwrap_or(end);
        }
        self.finish(session, digest, Bytes::new()).await
    }

    async fn finish(&self, session: &mut Session, digest: Digest, rest: Bytes) -> Result<StatusCode, Error> {
        let mut url = self.url.clone();
        url.query_pairs_mut().append_pair("digest", &digest.to_string());
        session
            .send(Request::new(Method::PUT, url).body(BINARY, rest))
            .await
            .map(|(_, response)| response.status())
    }
}

/// How many bytes the registry says it has. It may take only the start of a chunk. `0-0` can also mean none.
fn stored(response: &Response) -> Option<usize> {
    let last: usize = header(response, "range")?.rsplit_once('-')?.1.parse().ok()?;
    last.checked_add(1).filter(|_| last > 0)
}
