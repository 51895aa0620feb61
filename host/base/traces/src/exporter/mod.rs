//! Sends finished spans to the collector, from a thread of the OpenTelemetry SDK.

mod client;
mod collector;
mod losses;

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant, SystemTime};

use http::HeaderValue;
use opentelemetry::trace::{Link, SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_otlp::{Protocol, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::{OTelSdkError, OTelSdkResult};
use opentelemetry_sdk::resource::TelemetryResourceDetector;
use opentelemetry_sdk::trace::{
    BatchConfigBuilder, BatchSpanProcessor, IdGenerator, RandomIdGenerator, SpanData, SpanEvents,
    SpanExporter, SpanLinks, SpanProcessor,
};

use crate::context::{SpanRef, TraceId};
use crate::record::{Kind, Record, Value};
use crate::settings::{Sampler, Settings, StartError};
use collector::Collector;
use losses::Losses;

/// How long the end of the process waits for the collector to take the last spans.
const LAST_EXPORT: Duration = Duration::from_secs(2);

static PIPELINE: OnceLock<Pipeline> = OnceLock::new();

struct Pipeline {
    processor: BatchSpanProcessor,
    sampler: Sampler,
    scope: InstrumentationScope,
    /// The number of spans in the processor's queue. The processor itself does not report each span that it drops.
    queued: AtomicUsize,
    queue_size: usize,
    losses: Losses,
}

pub(crate) fn start(
    variables: &dyn Fn(&str) -> Option<String>,
    node: Option<&str>,
) -> Result<bool, StartError> {
    let Some(settings) = Settings::read(variables)? else { return Ok(false) };
    let client = client::build(&settings)?;
    let collector = Collector::new(client, settings.headers);
    let otlp = opentelemetry_otlp::SpanExporter::builder()
        .with_http()
        .with_http_client(collector.clone())
        .with_protocol(Protocol::HttpBinary)
        .with_endpoint(settings.endpoint.to_string())
        .with_timeout(settings.timeout)
        .build();
    let mut otlp = otlp.map_err(|error| StartError(error.to_string()))?;
    otlp.set_resource(&resource(settings.resource, node));
    let batches = BatchConfigBuilder::default()
        .with_max_queue_size(settings.queue_size)
        .with_max_export_batch_size(settings.batch_size)
        .with_scheduled_delay(settings.delay);
    let exporter = Reporting { otlp, collector, url: settings.endpoint.to_string() };
    let collector = settings.endpoint.authority().map(ToString::to_string).unwrap_or_default();
    settings.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    tracing::info!(%collector, "exporting traces");
    PIPELINE.get_or_init(|| Pipeline {
        processor: BatchSpanProcessor::new(exporter, batches.build()),
        sampler: settings.sampler,
        scope: InstrumentationScope::builder("numax").with_version(env!("CARGO_PKG_VERSION")).build(),
        queued: AtomicUsize::new(0),
        queue_size: settings.queue_size,
        losses: Losses::new(collector),
    });
    Ok(true)
}

/// Describes this process. The operator's attributes override the defaults.
fn resource(attributes: Vec<(String, String)>, node: Option<&str>) -> Resource {
    Resource::builder_empty()
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_service_name("numax")
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_attributes(node.map(|node| KeyValue::new("service.instance.id", node.to_owned())))
        .with_attributes(attributes.into_iter().map(|(name, value)| KeyValue::new(name, value)))
        .build()
}

pub(crate) fn stop() {
    if let Some(pipeline) = PIPELINE.get()
        && let Err(OTelSdkError::Timeout(_)) = pipeline.processor.shutdown_with_timeout(LAST_EXPORT)
    {
        pipeline
            .losses
            .add(0, Instant::now(), || "the collector did not take the last spans in time".to_owned());
    }
}

pub(crate) fn samples(trace: TraceId, caller_samples: Option<bool>) -> bool {
    PIPELINE.get().is_some_and(|pipeline| pipeline.sampler.samples(trace, caller_samples))
}

pub(crate) fn new_trace_id() -> u128 {
    u128::from_be_bytes(RandomIdGenerator::default().new_trace_id().to_bytes()).max(1)
}

pub(crate) fn new_span_id() -> u64 {
    u64::from_be_bytes(RandomIdGenerator::default().new_span_id().to_bytes()).max(1)
}

/// Queues a finished span, or drops it if the queue is full. It never waits. `state` is the caller's `tracestate`.
pub(crate) fn export(record: Record, state: Option<&HeaderValue>) {
    let Some(pipeline) = PIPELINE.get() else { return };
    if pipeline.queued.fetch_add(1, Relaxed) < pipeline.queue_size {
        pipeline.processor.on_end(span_data(
            record,
            &sampling_state(state).unwrap_or_default(),
            pipeline.scope.clone(),
        ));
    } else {
        pipeline.queued.fetch_sub(1, Relaxed);
        let reason =
            "the collector does not keep up; sample fewer requests, or raise OTEL_BSP_MAX_QUEUE_SIZE";
        pipeline.losses.add(1, Instant::now(), || reason.to_owned());
    }
}

/// OpenTelemetry's own entry of a `tracestate`, from which a collector learns the sampling rate. The entries of vendors can
/// contain a user's data, so they are not exported.
fn sampling_state(state: Option<&HeaderValue>) -> Option<TraceState> {
    state?.to_str().ok()?.split(',').find(|entry| entry.trim_start().starts_with("ot="))?.parse().ok()
}

fn span_data(record: Record, state: &TraceState, instrumentation_scope: InstrumentationScope) -> SpanData {
    let Record { span, parent, link, kind, name, start, end, attributes, error } = record;
    let context = |SpanRef { trace, id }, is_remote| {
        SpanContext::new(trace.0.into(), id.into(), TraceFlags::SAMPLED, is_remote, state.clone())
    };
    let mut links = SpanLinks::default();
    links.links.extend(link.map(|cause| Link::with_context(context(cause, true))));
    let status = if error.is_some() { Status::error("") } else { Status::Unset };
    let attributes = attributes.into_iter().chain(error.map(|error| ("error.type", Value::Text(error))));
    let attributes = attributes.map(|(key, value)| match value {
        Value::Number(number) => KeyValue::new(key, number),
        Value::Text(text) => KeyValue::new(key, text),
    });
    SpanData {
        span_context: context(span, false),
        parent_span_id: SpanId::from(parent),
        parent_span_is_remote: parent != 0 && matches!(kind, Kind::Server | Kind::Consumer),
        span_kind: match kind {
            Kind::Internal => SpanKind::Internal,
            Kind::Server => SpanKind::Server,
            Kind::Client => SpanKind::Client,
            Kind::Consumer => SpanKind::Consumer,
        },
        name,
        start_time: start,
        // The wall clock can step back.
        end_time: end.unwrap_or_else(SystemTime::now).max(start),
        attributes: attributes.collect(),
        dropped_attributes_count: 0,
        events: SpanEvents::default(),
        links,
        status,
        instrumentation_scope,
    }
}

/// The OTLP exporter, with its failures reported to [`Losses`].
#[derive(Debug)]
struct Reporting {
    otlp: opentelemetry_otlp::SpanExporter,
    collector: Collector,
    url: String,
}

impl SpanExporter for Reporting {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let pipeline = PIPELINE.wait();
        let spans = batch.len();
        pipeline.queued.fetch_sub(spans, Relaxed);
        match self.otlp.export(batch).await {
            Ok(()) => match self.collector.take_rejection() {
                Some((rejected, reason)) => {
                    pipeline.losses.add(rejected.min(spans), Instant::now(), || reason)
                }
                None => pipeline.losses.note_success(Instant::now()),
            },
            Err(error) => {
                pipeline.losses.add(spans, Instant::now(), || {
                    client::explain(&error, &self.collector.client, &self.url)
                });
            }
        }
        Ok(())
    }
}
