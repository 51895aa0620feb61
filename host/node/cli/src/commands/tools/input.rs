//! The input of `numax import`.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek};
use std::path::Path;

use bytes::Bytes;

use crate::exit::Failure;

/// An import is sent in requests of about this many bytes.
const CHUNK: usize = 1 << 20;

/// Input from a pipe is kept in memory up to this size, and in a temporary file beyond it.
const PIPE_MEMORY: usize = 32 << 20;

trait Rereadable: Read + Seek {}
impl<T: Read + Seek> Rereadable for T {}

/// The lines to import. They are read twice, in chunks, because an export can hold large files.
pub(super) struct Input {
    pub name: String,
    reader: BufReader<Box<dyn Rereadable>>,
    pub size: u64,
}

impl Input {
    /// Reads a pipe to its end.
    pub(super) fn open(path: &Path) -> Result<Self, Failure> {
        let spool = |pipe: &mut dyn Read| -> io::Result<(u64, Box<dyn Rereadable>)> {
            let mut copy = tempfile::spooled_tempfile(PIPE_MEMORY);
            let size = io::copy(pipe, &mut copy).map_err(|error| {
                io::Error::other(format!(
                    "{error}; a long input needs room in the temporary directory, or import a file"
                ))
            })?;
            Ok((size, Box::new(copy)))
        };
        let open = || -> io::Result<(u64, Box<dyn Rereadable>)> {
            if path == Path::new("-") {
                return spool(&mut io::stdin());
            }
            let mut file = File::open(path)?;
            match file.metadata()? {
                found if found.is_file() => Ok((found.len(), Box::new(file))),
                found if found.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
                _ => spool(&mut file),
            }
        };
        let name = path.display().to_string();
        let (size, reader) = open()
            .and_then(|(size, reader)| as_utf8(size, reader))
            .map_err(|error| Failure::failed(format!("cannot read {name}: {error}")))?;
        Ok(Self { name, reader: BufReader::new(reader), size })
    }

    /// About [`CHUNK`] bytes of whole lines, from `offset` on. It is empty at the end.
    pub(super) fn chunk(&mut self, offset: u64) -> Result<Bytes, Failure> {
        let mut chunk = Vec::new();
        let mut read = || {
            self.reader.seek(io::SeekFrom::Start(offset))?;
            self.reader.by_ref().take(CHUNK as u64).read_to_end(&mut chunk)?;
            self.reader.read_until(b'\n', &mut chunk)
        };
        read().map_err(|error| Failure::failed(format!("cannot read {}: {error}", self.name)))?;
        Ok(chunk.into())
    }
}

/// UTF-8 can be cut into chunks at any line end, and the node decodes each chunk. Other text has to be decoded as a whole.
fn as_utf8(size: u64, mut reader: Box<dyn Rereadable>) -> io::Result<(u64, Box<dyn Rereadable>)> {
    let mut bytes = Vec::new();
    reader.rewind()?;
    reader.by_ref().take(1).read_to_end(&mut bytes)?;
    if !str::from_utf8(&bytes).is_err_and(|error| error.error_len().is_some()) {
        return Ok((size, reader));
    }
    reader.read_to_end(&mut bytes)?;
    let text = numax_text::decode(&bytes).strict()?;
    Ok((text.len() as u64, Box::new(io::Cursor::new(text))))
}
