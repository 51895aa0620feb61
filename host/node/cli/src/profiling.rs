//! The heap profiler, which only a build with the feature `heap-profile` contains.

/// Records allocations until the result is dropped, and then writes them to the file in `NUMAX_HEAP_PROFILE`.
pub(crate) fn heap() -> Option<dhat::Profiler> {
    let file = std::env::var_os("NUMAX_HEAP_PROFILE")?;
    Some(dhat::Profiler::builder().file_name(file).build())
}
