//! A file that is part of the program.

use super::media_type::media_type;
use super::{Content, FileBody, Readers, negotiated};
use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::ops::Range;
use std::path::Path;

/// A file in memory, which is served like a static file.
#[derive(Clone, Copy, Debug)]
pub struct Embedded {
    path: &'static str,
    bytes: &'static [u8],
    hash: u64,
    is_gzip: bool,
}

impl Embedded {
    /// The file for requests with this path.
    pub fn new(path: &'static str, bytes: &'static [u8]) -> Embedded {
        let mut hasher = DefaultHasher::new();
        bytes.hash(&mut hasher);
        Embedded { path, bytes, hash: hasher.finish(), is_gzip: false }
    }

    /// Responds to a request for this file, and returns None for any other request.
    pub fn respond<B>(self, request: &Request<B>) -> Option<Response<FileBody>> {
        let bodiless = request.method() == Method::HEAD;
        if request.uri().path() != self.path || !(bodiless || request.method() == Method::GET) {
            return None;
        }
        let kind = HeaderValue::from_static(media_type(Path::new(self.path)));
        let content = |is_gzip| Embedded { is_gzip, ..self };
        negotiated(content, self.size(), kind, request.headers(), bodiless, Readers::new(1)).ok()
    }
}

impl Content for Embedded {
    fn size(&self) -> u64 {
        self.bytes.len() as u64
    }

    fn etag(&self) -> String {
        format!("{:x}{}", self.hash, if self.is_gzip { "-gzip" } else { "" })
    }

    fn read(&self, bytes: &Range<u64>) -> io::Result<Bytes> {
        Ok(Bytes::from_static(&self.bytes[bytes.start as usize..bytes.end as usize]))
    }

    // The first piece is the whole range, so there is no later read that could fail.
    fn aborted(&self, _: &io::Error) {}
}
