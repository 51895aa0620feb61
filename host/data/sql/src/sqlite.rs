//! Process-wide settings of SQLite: heap and stack limits for each query, and no clock of its own.
//!
//! SQLite's own heap limit covers the whole process, so one module's query could starve the others. The allocator here wraps
//! SQLite's default one, and counts for each thread instead. It also fails once a query must stop. That interrupts code which
//! never calls the progress handler, such as FTS5's parser, whose time is quadratic in the number of search terms.
//!
//! SQLite's limits on depth apply to a statement as it is written. Inlining its common table expressions can make it exponentially
//! deeper, and the compiler recurses over the result. So allocations also fail beyond a [`StackLimit`].

use std::{
    cell::{Cell, RefCell},
    ffi::{CStr, c_int, c_void},
    path::Path,
    ptr,
    sync::OnceLock,
};

use rusqlite::{Connection, OpenFlags, ffi};

use crate::tokenizer;

/// The default file system of SQLite without its clock.
const VFS: &CStr = c"numax";

/// The allocations between two checks whether the query must stop.
const ALLOCATIONS_PER_CHECK: u32 = 32;

/// Bytes of stack within which the compiler may allocate. It builds a tree by recursion, so this bounds the tree's depth. Later
/// passes over that tree have larger frames, and must still fit into a thread's 2 MiB.
const COMPILER_STACK: usize = 192 << 10;

type MustStop = Box<dyn FnMut() -> bool>;

/// SQLite's default allocator.
struct Allocator {
    malloc: unsafe extern "C" fn(c_int) -> *mut c_void,
    free: unsafe extern "C" fn(*mut c_void),
    realloc: unsafe extern "C" fn(*mut c_void, c_int) -> *mut c_void,
    size: unsafe extern "C" fn(*mut c_void) -> c_int,
}

static DEFAULT: OnceLock<Allocator> = OnceLock::new();

thread_local! {
    /// The bytes that SQLite may still allocate on this thread. `None` means no limit.
    static HEAP_LEFT: Cell<Option<i64>> = const { Cell::new(None) };
    static MUST_STOP: RefCell<Option<MustStop>> = const { RefCell::new(None) };
    static STOPPED: Cell<bool> = const { Cell::new(false) };
    static ALLOCATIONS: Cell<u32> = const { Cell::new(0) };
    /// The time that statements on this thread see, in Unix milliseconds.
    static CLOCK: Cell<Option<u64>> = const { Cell::new(None) };
    static CLOCK_REQUESTED: Cell<bool> = const { Cell::new(false) };
    /// The address at which the current [`StackLimit`] began.
    static STACK_START: Cell<Option<usize>> = const { Cell::new(None) };
    static TOO_DEEP: Cell<bool> = const { Cell::new(false) };
}

/// Opens a connection for use by one thread at a time.
pub(crate) fn open(path: &Path, flags: OpenFlags) -> rusqlite::Result<Connection> {
    static CONFIGURED: OnceLock<bool> = OnceLock::new();
    if !*CONFIGURED.get_or_init(|| install_allocator().and_then(|()| register_vfs()).is_some()) {
        let message = "cannot set SQLite's heap limit, because this process has used SQLite before";
        return Err(rusqlite::Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_PERM), Some(message.into())));
    }
    let connection = Connection::open_with_flags_and_vfs(path, flags | OpenFlags::SQLITE_OPEN_NO_MUTEX, VFS)?;
    tokenizer::register(&connection)?;
    Ok(connection)
}

/// Limits SQLite's memory and time on this thread, until it is dropped.
pub(crate) struct Budget(());

impl Budget {
    /// `must_stop` must not use SQLite.
    pub(crate) fn new(heap_bytes: i64, must_stop: MustStop) -> Self {
        HEAP_LEFT.set(Some(heap_bytes));
        MUST_STOP.set(Some(must_stop));
        CLOCK_REQUESTED.set(false);
        Self(())
    }

    /// Whether the callback has stopped the query.
    pub(crate) fn has_stopped(&self) -> bool {
        STOPPED.get()
    }
}

impl Drop for Budget {
    fn drop(&mut self) {
        HEAP_LEFT.set(None);
        MUST_STOP.set(None);
        STOPPED.set(false);
    }
}

/// Limits the stack that SQLite uses on this thread, until it is dropped.
pub(crate) struct StackLimit(());

impl StackLimit {
    pub(crate) fn new() -> Self {
        STACK_START.set(Some(stack_address()));
        Self(())
    }

    /// Whether SQLite has gone beyond the limit.
    pub(crate) fn was_exceeded(&self) -> bool {
        TOO_DEEP.get()
    }
}

impl Drop for StackLimit {
    fn drop(&mut self) {
        STACK_START.set(None);
        TOO_DEEP.set(false);
    }
}

/// Whether the caller is beyond this thread's [`StackLimit`], if there is one.
pub(crate) fn is_too_deep() -> bool {
    let is_beyond = STACK_START.get().is_some_and(|start| start.abs_diff(stack_address()) > COMPILER_STACK);
    if is_beyond {
        TOO_DEEP.set(true);
    }
    is_beyond
}

fn stack_address() -> usize {
    let local = 0_u8;
    std::hint::black_box(&raw const local).addr()
}

/// Asks the callback of this thread's [`Budget`], if there is one. This is the progress handler.
pub(crate) fn must_stop() -> bool {
    if !STOPPED.get() {
        STOPPED
            .set(MUST_STOP.with_borrow_mut(|callback| callback.as_mut().is_some_and(|callback| callback())));
    }
    STOPPED.get()
}

/// Gives the statements on this thread a time, or takes it away.
pub(crate) fn set_clock(now_ms: Option<u64>) {
    CLOCK.set(now_ms);
    CLOCK_REQUESTED.set(false);
}

/// Sets the result of `last_insert_rowid()`.
pub(crate) fn set_last_id(connection: &Connection, id: i64) {
    // SAFETY: the connection is open, and only this thread uses it.
    unsafe { ffi::sqlite3_set_last_insert_rowid(connection.handle(), id) }
}

/// Whether a statement on this thread has asked in vain for the current time under the current [`Budget`].
pub(crate) fn was_clock_requested() -> bool {
    CLOCK_REQUESTED.get()
}

fn install_allocator() -> Option<()> {
    // SAFETY: the struct holds only nullable pointers.
    let mut methods: ffi::sqlite3_mem_methods = unsafe { std::mem::zeroed() };
    // SAFETY: this option takes a pointer to such a struct. This crate makes no other call to SQLite before or during this one.
    succeeded(unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_GETMALLOC, &raw mut methods) })?;
    let malloc = methods.xMalloc?;
    let free = methods.xFree?;
    let realloc = methods.xRealloc?;
    let size = methods.xSize?;
    DEFAULT.set(Allocator { malloc, free, realloc, size }).ok()?;
    methods.xMalloc = Some(counted_malloc);
    methods.xFree = Some(counted_free);
    methods.xRealloc = Some(counted_realloc);
    // SAFETY: as above. SQLite copies the struct.
    succeeded(unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_MALLOC, &raw const methods) })?;
    // The statistics would take a global mutex for each allocation.
    let disabled: c_int = 0;
    // SAFETY: this option takes an int.
    succeeded(unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_MEMSTATUS, disabled) })
}

fn register_vfs() -> Option<()> {
    // SAFETY: a null name selects the default, which lives as long as the process.
    let mut vfs = *unsafe { ffi::sqlite3_vfs_find(ptr::null()).as_ref() }?;
    vfs.zName = VFS.as_ptr();
    vfs.xCurrentTimeInt64 = Some(read_clock);
    // SAFETY: the copy and its name are never freed.
    succeeded(unsafe { ffi::sqlite3_vfs_register(Box::leak(Box::new(vfs)), 0) })
}

fn succeeded(code: c_int) -> Option<()> {
    (code == ffi::SQLITE_OK).then_some(())
}

/// Counts an allocation, or a release if `bytes` is negative. Returns false if the allocation must fail.
fn charge(bytes: c_int) -> bool {
    let Some(left) = HEAP_LEFT.get().map(|left| left - i64::from(bytes)) else { return true };
    if bytes > 0 {
        ALLOCATIONS.set((ALLOCATIONS.get() + 1) % ALLOCATIONS_PER_CHECK);
        if left < 0 || is_too_deep() || (ALLOCATIONS.get() == 0 && must_stop()) {
            return false;
        }
    }
    HEAP_LEFT.set(Some(left));
    true
}

unsafe extern "C" fn counted_malloc(bytes: c_int) -> *mut c_void {
    match DEFAULT.get() {
        // SAFETY: the argument is SQLite's own.
        Some(default) if charge(bytes) => unsafe { (default.malloc)(bytes) },
        _ => ptr::null_mut(),
    }
}

unsafe extern "C" fn counted_free(block: *mut c_void) {
    if let Some(default) = DEFAULT.get() {
        // SAFETY: SQLite passes only live blocks, and all of them come from the default allocator.
        unsafe {
            charge(-(default.size)(block));
            (default.free)(block);
        }
    }
}

unsafe extern "C" fn counted_realloc(block: *mut c_void, bytes: c_int) -> *mut c_void {
    let Some(default) = DEFAULT.get() else { return ptr::null_mut() };
    // SAFETY: as in `counted_free`.
    unsafe {
        if charge(bytes - (default.size)(block)) { (default.realloc)(block, bytes) } else { ptr::null_mut() }
    }
}

unsafe extern "C" fn read_clock(_: *mut ffi::sqlite3_vfs, julian_ms: *mut ffi::sqlite3_int64) -> c_int {
    const UNIX_EPOCH_MS: i64 = 210_866_760_000_000;
    let Some(now_ms) = CLOCK.get() else {
        CLOCK_REQUESTED.set(true);
        return ffi::SQLITE_ERROR;
    };
    // SAFETY: SQLite passes a valid pointer.
    unsafe { julian_ms.write(UNIX_EPOCH_MS.saturating_add_unsigned(now_ms)) };
    ffi::SQLITE_OK
}
