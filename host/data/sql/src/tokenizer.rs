//! Registers `words` as a tokenizer of FTS5.

use std::{
    ffi::{CStr, c_char, c_int, c_void},
    ptr::{self, NonNull},
    slice,
};

use rusqlite::{Connection, ffi};

use crate::words;

/// The name by which `schema` selects the tokenizer.
const NAME: &CStr = c"numax";

type TokenCallback = unsafe extern "C" fn(*mut c_void, c_int, *const c_char, c_int, c_int, c_int) -> c_int;

/// Call this before the connection uses a `search` table.
pub(crate) fn register(connection: &Connection) -> rusqlite::Result<()> {
    let mut api: *mut ffi::fts5_api = ptr::null_mut();
    let mut statement = ptr::null_mut();
    let mut methods =
        ffi::fts5_tokenizer { xCreate: Some(create), xDelete: Some(delete), xTokenize: Some(tokenize) };
    // SAFETY: this is SQLite's documented way to get the `fts5_api`, which lives as long as the connection. The statement is
    // finalized while `api` is alive. FTS5 copies the name and the methods.
    let code = unsafe {
        let sql = c"SELECT fts5(?)".as_ptr();
        let mut code =
            ffi::sqlite3_prepare_v2(connection.handle(), sql, -1, &raw mut statement, ptr::null_mut());
        if code == ffi::SQLITE_OK {
            ffi::sqlite3_bind_pointer(statement, 1, (&raw mut api).cast(), c"fts5_api_ptr".as_ptr(), None);
            ffi::sqlite3_step(statement);
            code = ffi::sqlite3_finalize(statement);
        }
        match api.as_ref().and_then(|api| api.xCreateTokenizer) {
            Some(add) => add(api, NAME.as_ptr(), ptr::null_mut(), &raw mut methods, None),
            None => code.max(ffi::SQLITE_ERROR),
        }
    };
    match code {
        ffi::SQLITE_OK => Ok(()),
        _ => Err(rusqlite::Error::SqliteFailure(ffi::Error::new(code), None)),
    }
}

unsafe extern "C" fn create(
    _: *mut c_void,
    _: *mut *const c_char,
    _: c_int,
    instance: *mut *mut ffi::Fts5Tokenizer,
) -> c_int {
    // SAFETY: FTS5 passes a valid pointer. It needs an instance that is not null, and never reads through it.
    unsafe { instance.write(NonNull::dangling().as_ptr()) };
    ffi::SQLITE_OK
}

extern "C" fn delete(_: *mut ffi::Fts5Tokenizer) {}

unsafe extern "C" fn tokenize(
    _: *mut ffi::Fts5Tokenizer,
    context: *mut c_void,
    flags: c_int,
    text: *const c_char,
    length: c_int,
    callback: Option<TokenCallback>,
) -> c_int {
    let (Some(callback), Ok(length), false) = (callback, usize::try_from(length), text.is_null()) else {
        return ffi::SQLITE_OK;
    };
    // SAFETY: FTS5 passes `length` bytes, which stay unchanged during this call.
    let text = unsafe { slice::from_raw_parts(text.cast::<u8>(), length) };
    let result = words::split(text, flags & ffi::FTS5_TOKENIZE_QUERY == 0, |token, bytes| {
        let length = c_int::try_from(token.len()).map_err(|_| ffi::SQLITE_TOOBIG)?;
        // SAFETY: the context is FTS5's own, and the offsets are within the text, whose length is a `c_int`.
        let code = unsafe {
            callback(context, 0, token.as_ptr().cast(), length, bytes.start as c_int, bytes.end as c_int)
        };
        if code == ffi::SQLITE_OK { Ok(()) } else { Err(code) }
    });
    // The callback returns `SQLITE_DONE` when it needs no further tokens.
    result.err().filter(|code| *code != ffi::SQLITE_DONE).unwrap_or(ffi::SQLITE_OK)
}
