//! Static files, with conditional and range requests.
//!
//! Only regular files inside the folder are served, wherever a name or a link leads. Hidden files are not served.

mod media_type;

use crate::headers::list;
use crate::log;
use bytes::Bytes;
use http::header::{self, HeaderName, HeaderValue};
use http::request::Parts;
use http::{HeaderMap, Method, Response, StatusCode, Uri};
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use http_body_util::combinators::UnsyncBoxBody;
use media_type::media_type;
use numax_os::files::{Stamp, open_canonical, version};
use percent_encoding::percent_decode_str;
use std::fs::Metadata;
use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant, UNIX_EPOCH};
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;

/// The body of a response with a file. It fails if the file changes during the download.
pub type FileBody = UnsyncBoxBody<Bytes, io::Error>;

/// Limits how many blocking threads read the files of one folder at once.
#[derive(Clone)]
pub struct Readers(Arc<Semaphore>);

impl Readers {
    /// Allows `count` concurrent reads.
    pub fn new(count: usize) -> Readers {
        Readers(Arc::new(Semaphore::new(count)))
    }

    async fn read<T: Send + 'static>(self, read: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
        let permit = self.0.acquire_owned().await;
        // The thread holds the permit, because the read continues when its request is cancelled.
        Ok(tokio::task::spawn_blocking(move || (read(), permit).0).await?)
    }
}

/// Bytes that are read at once. A file is open only meanwhile: many slow clients must not take all that may be open.
const PIECE: u64 = 64 << 10;

/// How often a file is looked for: a build may replace it between finding and reading.
const LOOKS: usize = 3;

/// Seldom, because any stranger can ask for the file again.
fn warn(error: &io::Error, file: &Path, what: &str) {
    static LAST_WARNING: Mutex<Option<Instant>> = Mutex::new(None);
    if log::is_due(&LAST_WARNING) {
        tracing::warn!(%error, file = %file.display(), "{what}");
    }
}

/// Parts of a file's name. Resolving it takes the square of their number.
const MAX_DEPTH: usize = 32;

/// From 1970 to 2011. Builds that repeat give all files one time before that: Nix 1970, npm 1985, Bazel 2000 or 2010.
const MADE_UP: Duration = Duration::from_secs(1_293_840_000);

/// A hidden folder whose files are meant for everybody: certificates and contacts are looked up in it.
const WELL_KNOWN: &str = ".well-known";

/// Responds with the file that a request names, or returns None if there is none. `folder` must be a canonical path.
/// An error means that the file cannot be read, and has been logged.
pub async fn respond(
    folder: &Path,
    request: &Parts,
    readers: Readers,
) -> Option<io::Result<Response<FileBody>>> {
    let bodiless = request.method == Method::HEAD;
    if !bodiless && request.method != Method::GET {
        return None;
    }
    let (folder, name) = (folder.to_owned(), name(request.uri.path())?);
    let (uri, headers) = (request.uri.clone(), request.headers.clone());
    let later = readers.clone();
    let look = move || {
        let mut looks = 1;
        loop {
            match Found::at(&folder, &name, &uri)?.answer(&headers, bodiless, later.clone()) {
                Ok(response) => return Some(Ok(response)),
                Err(_) if looks < LOOKS => looks += 1,
                Err(error) => {
                    warn(&error, &folder.join(name), "cannot serve a static file");
                    return Some(Err(error));
                }
            }
        }
    };
    // An error would mean that reading panicked, or that the server ends.
    readers.read(look).await.ok().flatten()
}

/// The file's name within the folder. One that leads elsewhere, is hidden or too deep, is none.
fn name(path: &str) -> Option<PathBuf> {
    let path = path.strip_prefix('/')?;
    let mut name = PathBuf::new();
    for part in
        path.strip_suffix('/').unwrap_or(path).split('/').filter(|_| !path.is_empty()).take(MAX_DEPTH + 1)
    {
        let part = percent_decode_str(part).decode_utf8().ok()?;
        let hidden = part.starts_with('.') && part != WELL_KNOWN;
        if part.is_empty() || hidden || part.contains(['/', '\\', '\0']) {
            return None;
        }
        name.push(&*part);
    }
    (name.components().count() <= MAX_DEPTH).then_some(name)
}

/// What a path leads to.
enum Found {
    File(Stored),
    /// A folder with a page, whose links count from this path.
    Folder(HeaderValue),
}

impl Found {
    fn at(folder: &Path, name: &Path, uri: &Uri) -> Option<Found> {
        // The folder was resolved at load. Resolving it again would follow a link that has taken its place since.
        let found = folder.join(name).canonicalize().ok()?;
        let as_folder = uri.path().ends_with('/');
        if !found.is_dir() {
            return Stored::at(folder, found).filter(|_| !as_folder).map(Found::File);
        }
        let page = Stored::at(folder, found.join("index.html").canonicalize().ok()?)?;
        if as_folder {
            return Some(Found::File(page));
        }
        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        HeaderValue::try_from(format!("{}/{query}", uri.path())).ok().map(Found::Folder)
    }

    fn answer(self, headers: &HeaderMap, bodiless: bool, readers: Readers) -> io::Result<Response<FileBody>> {
        match self {
            Found::File(file) => file.answer(headers, bodiless, readers),
            Found::Folder(path) => {
                let mut response = empty(StatusCode::TEMPORARY_REDIRECT);
                response.headers_mut().insert(header::LOCATION, path);
                Ok(response)
            }
        }
    }
}

fn empty(status: StatusCode) -> Response<FileBody> {
    let mut response = Response::new(FileBody::default());
    *response.status_mut() = status;
    response
}

/// A file as it was when its answer began.
#[derive(Clone)]
struct Stored {
    path: PathBuf,
    state: State,
}

/// What changes with a file's content.
#[derive(Clone, PartialEq, Eq)]
struct State {
    length: u64,
    /// Its time, which copies on other nodes can have too; if that is [made up](MADE_UP), what only this node knows of it.
    version: u128,
    stamp: Stamp,
}

impl State {
    fn of(about: &Metadata) -> State {
        let time =
            about.modified().ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
        let version = if time < MADE_UP { version(about).into() } else { time.as_nanos() };
        State { length: about.len(), version, stamp: Stamp::of(about) }
    }
}

impl Stored {
    /// Both paths must be free of links.
    fn at(folder: &Path, path: PathBuf) -> Option<Stored> {
        let about = std::fs::metadata(&path).ok().filter(Metadata::is_file)?;
        path.starts_with(folder).then(|| Stored { path, state: State::of(&about) })
    }

    fn answer(self, headers: &HeaderMap, bodiless: bool, readers: Readers) -> io::Result<Response<FileBody>> {
        let State { version, length, .. } = self.state;
        let tag = format!("\"{version:x}-{length:x}\"");
        let said = |name: HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
        let matches = |other: &[u8]| other == b"*" || other == tag.as_bytes();
        let matches_weakly = |other: &[u8]| matches(other.strip_prefix(b"W/").unwrap_or(other));
        // In the order of RFC 9110, 13.2.2. Responses have no `Last-Modified`, so conditions on dates do not apply.
        let mut response =
            if headers.contains_key(header::IF_MATCH) && !list(headers, "if-match").any(matches) {
                empty(StatusCode::PRECONDITION_FAILED)
            } else if list(headers, "if-none-match").any(matches_weakly) {
                empty(StatusCode::NOT_MODIFIED)
            } else {
                // Of another version no part would fit to what the client has.
                let part = said(header::RANGE).filter(|_| said(header::IF_RANGE).is_none_or(|of| of == tag));
                self.part(part.map_or(Part::Whole, |part| Part::parse(part, length)), bodiless, readers)?
            };
        let headers = response.headers_mut();
        let mut say =
            |name, value: &str| HeaderValue::from_str(value).map(|value| headers.insert(name, value));
        // Both are made of digits here.
        let _ = say(header::ETAG, &tag);
        let _ = say(header::ACCEPT_RANGES, "bytes");
        // A browser keeps it, and asks whether it is still the same: a new version is there at once.
        let _ = say(header::CACHE_CONTROL, "no-cache");
        Ok(response)
    }

    fn part(self, part: Part, bodiless: bool, readers: Readers) -> io::Result<Response<FileBody>> {
        let (status, bytes, told) = match part {
            Part::Whole => (StatusCode::OK, 0..self.state.length, None),
            Part::Outside => {
                (StatusCode::RANGE_NOT_SATISFIABLE, 0..0, Some(format!("bytes */{}", self.state.length)))
            }
            Part::Bytes(bytes) => {
                let told = format!("bytes {}-{}/{}", bytes.start, bytes.end - 1, self.state.length);
                (StatusCode::PARTIAL_CONTENT, bytes, Some(told))
            }
        };
        let mut response = empty(status);
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_LENGTH, (bytes.end - bytes.start).into());
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type(&self.path)));
        headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        if let Some(Ok(told)) = told.map(HeaderValue::try_from) {
            headers.insert(header::CONTENT_RANGE, told);
        }
        if bodiless || bytes.is_empty() {
            return Ok(response);
        }
        let next = Next::Here(self.read(&bytes)?);
        Ok(response.map(|_| Pieces { file: self, rest: bytes, next, readers }.boxed_unsync()))
    }

    /// The first piece of these bytes.
    fn read(&self, bytes: &Range<u64>) -> io::Result<Bytes> {
        let mut file = open_canonical(&self.path)?;
        if State::of(&file.metadata()?) != self.state {
            return Err(io::Error::other("the file changed while it was being sent"));
        }
        file.seek(SeekFrom::Start(bytes.start))?;
        let length = PIECE.min(bytes.end - bytes.start);
        let mut piece = Vec::with_capacity(usize::try_from(length).unwrap_or_default());
        file.take(length).read_to_end(&mut piece)?;
        if piece.is_empty() { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(piece.into()) }
    }
}

/// Which part of a file is asked for.
#[derive(Debug, PartialEq, Eq)]
enum Part {
    Whole,
    Bytes(Range<u64>),
    Outside,
}

impl Part {
    /// Of a `Range`; what is no part, or several, gets the whole.
    fn parse(text: &str, length: u64) -> Part {
        let Some((from, to)) = text.strip_prefix("bytes=").and_then(|range| range.trim().split_once('-'))
        else {
            return Part::Whole;
        };
        let bytes = match (from.parse::<u64>(), to.parse::<u64>()) {
            (Ok(from), Ok(to)) if from <= to => from..to.saturating_add(1).min(length),
            (Ok(from), Err(_)) if to.is_empty() => from..length,
            (Err(_), Ok(last)) if from.is_empty() => length.saturating_sub(last)..length,
            _ => return Part::Whole,
        };
        if bytes.is_empty() { Part::Outside } else { Part::Bytes(bytes) }
    }
}

/// A file on its way to a client, piece by piece.
struct Pieces {
    file: Stored,
    /// From the next piece on.
    rest: Range<u64>,
    next: Next,
    readers: Readers,
}

enum Next {
    Here(Bytes),
    Coming(AbortOnDropHandle<io::Result<Bytes>>),
    /// It is read when somebody asks.
    Stored,
}

impl Body for Pieces {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let me = &mut *self;
        if me.rest.is_empty() {
            return Poll::Ready(None);
        }
        if matches!(me.next, Next::Stored) {
            let (file, rest, readers) = (me.file.clone(), me.rest.clone(), me.readers.clone());
            // A task of its own: a body that is not polled again must not hold a permit.
            let read = tokio::spawn(async move { readers.read(move || file.read(&rest)).await? });
            me.next = Next::Coming(AbortOnDropHandle::new(read));
        }
        let read = match &mut me.next {
            Next::Coming(read) => ready!(Pin::new(read).poll(cx)).unwrap_or_else(|error| Err(error.into())),
            Next::Here(piece) => Ok(std::mem::take(piece)),
            Next::Stored => return Poll::Ready(None),
        };
        me.next = Next::Stored;
        match read {
            Ok(piece) => {
                me.rest.start += u64::try_from(piece.len()).unwrap_or(u64::MAX);
                Poll::Ready(Some(Ok(Frame::data(piece))))
            }
            Err(error) => {
                warn(&error, &me.file.path, "the response for a static file was aborted");
                me.rest = 0..0;
                Poll::Ready(Some(Err(error)))
            }
        }
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.rest.end - self.rest.start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_in_their_folder() {
        for (path, file) in [
            ("/", ""),
            ("/a.css", "a.css"),
            ("/a%20b/c", "a b/c"),
            ("/a/", "a"),
            ("/.well-known/x", ".well-known/x"),
        ] {
            assert_eq!(name(path), Some(file.into()), "{path}");
        }
        for path in [
            "*",
            "//",
            "//a",
            "/a//b",
            "/../a",
            "/a/..",
            "/%2e%2e/a",
            "/.%2e/a",
            "/a%2f..%2fb",
            "/a\\b",
            "/a%5cb",
            "/.env",
            "/.git/config",
            "/a%00",
            "/%ff",
            "/.",
        ] {
            assert_eq!(name(path), None, "{path}");
        }
    }

    #[test]
    fn a_link_that_comes_after_the_check_is_not_followed() {
        for swapped in ["public/docs/page", "public/docs", "public"] {
            let root = tempfile::tempdir().unwrap();
            let at = |name| root.path().canonicalize().unwrap().join(name);
            std::fs::create_dir_all(at("public/docs")).unwrap();
            std::fs::write(at("public/docs/page"), "text").unwrap();
            let file = Stored::at(&at("public"), at("public/docs/page")).unwrap();
            assert_eq!(file.read(&(0..4)).unwrap(), "text");
            // Length and time stay the same.
            std::fs::rename(at(swapped), at("outside")).unwrap();
            numax_os::files::symlink(at("outside"), at(swapped)).unwrap();
            assert!(file.read(&(0..4)).is_err(), "{swapped}");
        }
    }

    #[test]
    fn parts_are_inside_or_refused() {
        let parse = |text| Part::parse(text, 10);
        for (text, bytes) in
            [("bytes=0-0", 0..1), ("bytes=2-", 2..10), ("bytes=-3", 7..10), ("bytes=5-99", 5..10)]
        {
            assert_eq!(parse(text), Part::Bytes(bytes), "{text}");
        }
        assert_eq!(parse("bytes=-99"), Part::Bytes(0..10));
        for text in ["bytes=10-", "bytes=10-20", "bytes=-0"] {
            assert_eq!(parse(text), Part::Outside, "{text}");
        }
        for text in ["", "bytes=", "bytes=-", "bytes=3-2", "bytes=0-1,3-4", "lines=0-1", "bytes=+1-x"] {
            assert_eq!(parse(text), Part::Whole, "{text}");
        }
        assert_eq!(Part::parse("bytes=0-", 0), Part::Outside);
        assert_eq!(parse("bytes=0-18446744073709551615"), Part::Bytes(0..10));
    }
}
