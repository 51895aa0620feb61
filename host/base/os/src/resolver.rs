//! Name resolution in a statically linked program.
//!
//! A static glibc still loads the NSS modules that the machine's `nsswitch.conf` names, such as `myhostname`. Each module brings a
//! second, dynamic C library into the process, and can crash it. Since version 2.34, glibc has the sources `files` and `dns` built in.
//!
//! This file uses only the standard library, so that a test can link it statically with plain `rustc`.

/// Makes a static glibc use only its built-in sources, for every library in this process. In other builds it does nothing.
///
/// Call it before any other thread starts.
pub fn use_built_in_sources() {
    #[cfg(all(target_os = "linux", target_env = "gnu", target_feature = "crt-static"))]
    #[expect(unsafe_code, reason = "neither libc nor rustix has this call")]
    {
        use std::ffi::{c_char, c_int};
        unsafe extern "C" {
            fn __nss_configure_lookup(database: *const c_char, sources: *const c_char) -> c_int;
        }
        // Besides host names, these are the databases that `getaddrinfo` and `std::env::home_dir` can read.
        for (database, sources) in [(c"hosts", c"files dns"), (c"services", c"files"), (c"passwd", c"files")]
        {
            // SAFETY: this is the signature in nss.h, and both arguments are static C strings. With valid names, the call
            // fails only when memory runs out.
            unsafe { __nss_configure_lookup(database.as_ptr(), sources.as_ptr()) };
        }
    }
}
