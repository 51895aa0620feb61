//! Adds the field `trace_id` to each log line that a request causes while tracing is on.

use std::io::{self, Write};

use numax_node::config::LogFormat;
use numax_traces::{TraceId, current_trace};
use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;

/// Wraps a writer. The formatter writes each line with one call, on the thread that logs it.
pub(super) struct WithTraceId<W>(pub(super) W, pub(super) LogFormat);

impl<'a, M: MakeWriter<'a>> MakeWriter<'a> for WithTraceId<M> {
    type Writer = WithTraceId<M::Writer>;

    fn make_writer(&'a self) -> Self::Writer {
        WithTraceId(self.0.make_writer(), self.1)
    }

    fn make_writer_for(&'a self, line: &Metadata<'_>) -> Self::Writer {
        WithTraceId(self.0.make_writer_for(line), self.1)
    }
}

impl<W: Write> Write for WithTraceId<W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        match current_trace().and_then(|trace| add_field(line, trace, self.1)) {
            Some(longer) => self.0.write_all(&longer).map(|()| line.len()),
            None => self.0.write(line),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

fn add_field(line: &[u8], trace: TraceId, format: LogFormat) -> Option<Vec<u8>> {
    let (end, field) = match format {
        LogFormat::Text => ("\n", format!(" trace_id={trace}")),
        LogFormat::Json => ("}\n", format!(r#","trace_id":"{trace}""#)),
    };
    Some([line.strip_suffix(end.as_bytes())?, field.as_bytes(), end.as_bytes()].concat())
}
