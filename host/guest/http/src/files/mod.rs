//! Static files, with compression, and with conditional and range requests.
//!
//! Only regular files inside the folder are served, wherever a name or a link leads. Hidden files are not served.

mod content;
mod embedded;
mod media_type;

pub(crate) use content::Part;
pub use content::{Content, FileBody, Readers, send};
pub use embedded::Embedded;

use crate::log;
use bytes::Bytes;
use content::empty;
use http::header::{self, HeaderValue};
use http::request::Parts;
use http::{HeaderMap, Method, Response, StatusCode, Uri};
use http_body_util::BodyExt;
use media_type::media_type;
use numax_gzip::GzipBody;
use numax_os::files::{Stamp, open_canonical, version};
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use std::fs::Metadata;
use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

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
    let folder = folder.to_owned();
    let name = name(request.uri.path())?;
    let uri = request.uri.clone();
    let headers = request.headers.clone();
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
pub(crate) fn name(path: &str) -> Option<PathBuf> {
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

/// A file as it was when its answer began.
#[derive(Clone)]
struct Stored {
    path: PathBuf,
    state: State,
    /// Whether it is sent compressed. That representation has an entity tag of its own.
    is_gzip: bool,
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
        path.starts_with(folder).then(|| Stored { path, state: State::of(&about), is_gzip: false })
    }

    fn answer(self, headers: &HeaderMap, bodiless: bool, readers: Readers) -> io::Result<Response<FileBody>> {
        let kind = HeaderValue::from_static(media_type(&self.path));
        let length = self.state.length;
        negotiated(|is_gzip| Stored { is_gzip, ..self }, length, kind, headers, bodiless, readers)
    }
}

/// Responds with content of this length, compressed if that gains. `content` is told whether it is sent compressed.
fn negotiated<C: Content>(
    content: impl FnOnce(bool) -> C,
    length: u64,
    kind: HeaderValue,
    headers: &HeaderMap,
    bodiless: bool,
    readers: Readers,
) -> io::Result<Response<FileBody>> {
    let gains = numax_gzip::gains(&kind, Some(length));
    // A range counts the bytes of the file as it is stored.
    let is_gzip = gains && numax_gzip::is_accepted(headers) && !headers.contains_key(header::RANGE);
    let mut response = content::answer(content(is_gzip), kind, headers, bodiless, readers)?;
    if gains {
        numax_gzip::mark_negotiated(response.headers_mut());
    }
    if is_gzip && response.status() == StatusCode::OK && numax_gzip::mark_encoded(response.headers_mut()) {
        response.headers_mut().remove(header::ACCEPT_RANGES);
        response = response.map(|body| GzipBody::new(body).boxed_unsync());
    }
    // A browser keeps it, and asks whether it is still the same: a new version is there at once.
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    Ok(response)
}

impl Content for Stored {
    fn size(&self) -> u64 {
        self.state.length
    }

    fn etag(&self) -> String {
        let coding = if self.is_gzip { "-gzip" } else { "" };
        format!("{:x}-{:x}{coding}", self.state.version, self.state.length)
    }

    fn aborted(&self, error: &io::Error) {
        warn(error, &self.path, "the response for a static file was aborted");
    }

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
}
