//! Profilers that only a build with their feature contains. An environment variable turns each on.

/// Records allocations until the result is dropped, and then writes them to the file in `NUMAX_HEAP_PROFILE`.
#[cfg(feature = "heap-profile")]
pub(crate) fn heap() -> Option<dhat::Profiler> {
    let file = std::env::var_os("NUMAX_HEAP_PROFILE")?;
    Some(dhat::Profiler::builder().file_name(file).build())
}

/// Serves tokio-console on the address in `TOKIO_CONSOLE_BIND`.
#[cfg(feature = "console")]
pub(crate) fn console<S>() -> Option<impl tracing_subscriber::Layer<S>>
where
    S: tracing::Subscriber + for<'a> tracing_subscriber::registry::LookupSpan<'a>,
{
    std::env::var_os("TOKIO_CONSOLE_BIND").map(|_| console_subscriber::spawn())
}
