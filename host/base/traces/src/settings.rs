//! The standard `OTEL_*` environment variables.
//!
//! The OpenTelemetry crates replace a bad value with a default. They would sample every request after a typing error in the
//! ratio, for example. So the variables are checked here first.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use http::{HeaderName, HeaderValue, Uri};
use percent_encoding::percent_decode_str;

use crate::context::TraceId;

const DEFAULT_ENDPOINT: &str = "http://localhost:4318";

/// The queue is allocated at the start, with about 400 bytes for each span.
const MAX_QUEUE: u64 = 1 << 20;

const HOUR_MS: u64 = 3_600_000;

/// Why traces cannot be exported. The text says what to change.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct StartError(pub(crate) String);

/// Decides which traces are recorded.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Sampler {
    /// Whether the flag in a caller's `traceparent` decides.
    follows_caller: bool,
    ratio: f64,
}

impl Sampler {
    /// The ratio is applied to the trace id, so all nodes decide alike.
    pub(crate) fn samples(self, trace: TraceId, caller_samples: Option<bool>) -> bool {
        let by_ratio = || (trace.0 as u64 >> 1) < (self.ratio * (1u64 << 63) as f64) as u64;
        caller_samples.filter(|_| self.follows_caller).unwrap_or_else(by_ratio)
    }
}

/// A variable that is set and not empty.
#[derive(Debug)]
pub(crate) struct Variable {
    name: String,
    value: String,
}

impl Variable {
    pub(crate) fn path(&self) -> PathBuf {
        PathBuf::from(&self.value)
    }

    /// An error that shows the value. Do not use it for a variable that can contain a secret.
    pub(crate) fn invalid(&self, advice: impl std::fmt::Display) -> StartError {
        StartError(format!("{} is {:?}: {advice}", self.name, self.value))
    }

    fn is(&self, word: &str) -> bool {
        self.value.eq_ignore_ascii_case(word)
    }

    fn lists(&self, word: &str) -> bool {
        self.value.split(',').any(|item| item.trim().eq_ignore_ascii_case(word))
    }
}

/// The checked settings of the exporter.
#[derive(Debug)]
pub(crate) struct Settings {
    /// The URL to which spans are posted.
    pub(crate) endpoint: Uri,
    pub(crate) headers: Vec<(HeaderName, HeaderValue)>,
    /// The operator's attributes of this process. A later one overrides an earlier one.
    pub(crate) resource: Vec<(String, String)>,
    pub(crate) timeout: Duration,
    pub(crate) sampler: Sampler,
    pub(crate) delay: Duration,
    pub(crate) queue_size: usize,
    pub(crate) batch_size: usize,
    /// The file with the authorities of the collector's certificate.
    pub(crate) authorities: Option<Variable>,
    /// The files with this node's certificate and key, for mutual TLS.
    pub(crate) identity: Option<(Variable, Variable)>,
    /// Variables that have no effect, and why.
    pub(crate) warnings: Vec<StartError>,
}

struct Environment<'a>(&'a dyn Fn(&str) -> Option<String>);

impl Settings {
    /// Reads the settings through `lookup`. Returns none if they do not ask for traces.
    pub(crate) fn read(lookup: &dyn Fn(&str) -> Option<String>) -> Result<Option<Settings>, StartError> {
        let env = Environment(lookup);
        let is_disabled = env.get("OTEL_SDK_DISABLED").is_some_and(|disabled| disabled.is("true"));
        match env.get("OTEL_TRACES_EXPORTER") {
            _ if is_disabled => return Ok(None),
            Some(exporter) if exporter.is("none") => return Ok(None),
            Some(exporter) if !exporter.lists("otlp") => return Err(exporter.invalid("use otlp or none")),
            None if env.otlp("ENDPOINT").is_none() => return Ok(None),
            _ => {}
        }
        if let Some(protocol) = env.otlp("PROTOCOL").filter(|protocol| !protocol.is("http/protobuf")) {
            return Err(protocol.invalid("use http/protobuf with the collector's HTTP port, usually 4318"));
        }
        let identity = match (env.otlp("CLIENT_CERTIFICATE"), env.otlp("CLIENT_KEY")) {
            (Some(one), None) | (None, Some(one)) => {
                return Err(one.invalid("set both the client certificate and the client key"));
            }
            (certificate, key) => certificate.zip(key),
        };
        let size = |name, default| number(env.get(name), default, 1..=MAX_QUEUE).map(|size| size as usize);
        // The specification reads a timeout of zero as no limit, and allows a very long time in its place.
        let timeout = match number(env.otlp("TIMEOUT"), 10_000, 0..=HOUR_MS)? {
            0 => HOUR_MS,
            limit => limit,
        };
        Ok(Some(Settings {
            endpoint: env.endpoint()?,
            headers: env.headers()?,
            resource: env.resource(),
            timeout: Duration::from_millis(timeout),
            sampler: env.sampler()?,
            delay: Duration::from_millis(number(env.get("OTEL_BSP_SCHEDULE_DELAY"), 5000, 1..=HOUR_MS)?),
            queue_size: size("OTEL_BSP_MAX_QUEUE_SIZE", 2048)?,
            batch_size: size("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 512)?,
            authorities: env.otlp("CERTIFICATE"),
            identity,
            warnings: env.warnings(),
        }))
    }
}

impl Environment<'_> {
    fn get(&self, name: &str) -> Option<Variable> {
        let value = (self.0)(name)?.trim().to_owned();
        (!value.is_empty()).then(|| Variable { name: name.to_owned(), value })
    }

    /// A setting of the OTLP exporter. The variable for traces overrides the general one.
    fn otlp(&self, setting: &str) -> Option<Variable> {
        self.get(&format!("OTEL_EXPORTER_OTLP_TRACES_{setting}"))
            .or_else(|| self.get(&format!("OTEL_EXPORTER_OTLP_{setting}")))
    }

    fn endpoint(&self) -> Result<Uri, StartError> {
        let default = || Variable { name: String::new(), value: DEFAULT_ENDPOINT.to_owned() };
        let Variable { name, value } = self.otlp("ENDPOINT").unwrap_or_else(default);
        let is_complete = name.contains("_TRACES_");
        let url = if is_complete { value } else { format!("{}/v1/traces", value.trim_end_matches('/')) };
        let is_usable = |url: &Uri| {
            let has_port =
                url.authority().is_some_and(|it| it.port_u16().is_some() || it.as_str().ends_with(it.host()));
            matches!(url.scheme_str(), Some("http" | "https")) && url.host() != Some("") && has_port
        };
        // The messages omit the value, because it can contain a password.
        match url.parse().ok().filter(is_usable) {
            None => Err(StartError(format!("{name} is not a URL such as http://collector:4318"))),
            Some(url) if url.authority().is_some_and(|it| it.as_str().contains('@')) => Err(StartError(
                format!("{name} contains credentials; send them with OTEL_EXPORTER_OTLP_HEADERS"),
            )),
            Some(url) => Ok(url),
        }
    }

    /// The OTLP exporter reads these variables too, but it skips a malformed entry, and takes an empty variable as set.
    fn headers(&self) -> Result<Vec<(HeaderName, HeaderValue)>, StartError> {
        let Some(Variable { name, value }) = self.otlp("HEADERS") else { return Ok(Vec::new()) };
        let header = |entry: &str| {
            let (name, value) = pair(entry).filter(|(_, value)| !value.is_empty())?;
            let mut value = HeaderValue::try_from(value).ok()?;
            value.set_sensitive(true);
            Some((HeaderName::try_from(name).ok()?, value))
        };
        let malformed = |index: usize| {
            StartError(format!("entry {} of {name} does not have the form name=value", index + 1))
        };
        let entries = value.split_terminator(',').enumerate();
        entries.map(|(index, entry)| header(entry).ok_or_else(|| malformed(index))).collect()
    }

    /// The OpenTelemetry SDK does not decode these values.
    fn resource(&self) -> Vec<(String, String)> {
        let list = self.get("OTEL_RESOURCE_ATTRIBUTES").map(|list| list.value).unwrap_or_default();
        let service = self.get("OTEL_SERVICE_NAME").map(|name| ("service.name".to_owned(), name.value));
        list.split(',').filter_map(pair).chain(service).collect()
    }

    fn sampler(&self) -> Result<Sampler, StartError> {
        let Some(sampler) = self.get("OTEL_TRACES_SAMPLER") else {
            return Ok(Sampler { follows_caller: true, ratio: 1.0 });
        };
        let name = sampler.value.to_ascii_lowercase();
        let root = name.strip_prefix("parentbased_");
        let ratio = match (root.unwrap_or(&name), self.get("OTEL_TRACES_SAMPLER_ARG")) {
            ("always_on", _) | ("traceidratio", None) => 1.0,
            ("always_off", _) => 0.0,
            ("traceidratio", Some(argument)) => {
                let ratio = argument.value.parse().ok().filter(|ratio| (0.0..=1.0).contains(ratio));
                ratio.ok_or_else(|| argument.invalid("use a number from 0 to 1, such as 0.01"))?
            }
            _ => {
                let advice =
                    "use always_on, always_off or traceidratio, with or without the prefix parentbased_";
                return Err(sampler.invalid(advice));
            }
        };
        Ok(Sampler { follows_caller: root.is_some(), ratio })
    }

    fn warnings(&self) -> Vec<StartError> {
        let compression = self.otlp("COMPRESSION").filter(|compression| !compression.is("none"));
        let propagators = self.get("OTEL_PROPAGATORS").filter(|propagators| !propagators.is("tracecontext"));
        let ratio = self.get("OTEL_TRACES_SAMPLER_ARG").filter(|_| self.get("OTEL_TRACES_SAMPLER").is_none());
        let warnings = [
            (compression, "numax sends spans without compression"),
            (propagators, "numax always uses tracecontext, and no other propagator"),
            (ratio, "it has no effect until you set OTEL_TRACES_SAMPLER=parentbased_traceidratio"),
        ];
        warnings.into_iter().filter_map(|(variable, text)| Some(variable?.invalid(text))).collect()
    }
}

/// Splits `name=value`, and percent-decodes the value. A value that does not decode to UTF-8 stays as it is.
fn pair(entry: &str) -> Option<(String, String)> {
    let (name, value) = entry.split_once('=')?;
    let decoded = percent_decode_str(value.trim()).decode_utf8().unwrap_or(value.trim().into());
    Some((name.trim().to_owned(), decoded.into_owned()))
}

fn number(variable: Option<Variable>, default: u64, range: RangeInclusive<u64>) -> Result<u64, StartError> {
    let Some(variable) = variable else { return Ok(default) };
    let number = variable.value.parse().ok().filter(|number| range.contains(number));
    number.ok_or_else(|| {
        variable.invalid(format!("use a whole number from {} to {}", range.start(), range.end()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const ON: &str = "TRACES_EXPORTER=otlp";

    /// Reads `NAME=value` pairs whose names lack the prefix `OTEL_`. The last pair of a name counts.
    fn read(pairs: &str) -> Result<Option<Settings>, StartError> {
        Settings::read(&|name| {
            let value = |pair: &str| Some(pair.strip_prefix(&name[5..])?.strip_prefix('=')?.to_owned());
            pairs.rsplit(' ').find_map(value)
        })
    }

    #[test]
    fn tracing_is_off_unless_a_variable_asks_for_it() {
        for pairs in [
            "",
            "EXPORTER_OTLP_ENDPOINT=",
            "SERVICE_NAME=shop EXPORTER_OTLP_PROTOCOL=grpc",
            "EXPORTER_OTLP_ENDPOINT=http://c TRACES_EXPORTER=none",
            "EXPORTER_OTLP_ENDPOINT=http://c SDK_DISABLED=TRUE",
        ] {
            assert!(read(pairs).unwrap().is_none(), "{pairs}");
        }
    }

    #[test]
    fn only_the_general_endpoint_gets_a_path() {
        for (pairs, url) in [
            (ON, "http://localhost:4318/v1/traces"),
            ("EXPORTER_OTLP_ENDPOINT=https://[::1]/otlp/", "https://[::1]/otlp/v1/traces"),
            ("EXPORTER_OTLP_ENDPOINT=http://a EXPORTER_OTLP_TRACES_ENDPOINT=http://b:1/in", "http://b:1/in"),
        ] {
            assert_eq!(read(pairs).unwrap().unwrap().endpoint, url);
        }
    }

    #[test]
    fn an_error_names_the_variable_and_shows_no_secret() {
        for pair in [
            "TRACES_EXPORTER=zipkin",
            "EXPORTER_OTLP_PROTOCOL=grpc",
            "EXPORTER_OTLP_TRACES_PROTOCOL=http/json",
            "EXPORTER_OTLP_ENDPOINT=collector:4318",
            "EXPORTER_OTLP_ENDPOINT=http://collector:99999",
            "EXPORTER_OTLP_ENDPOINT=http://user:secret@collector",
            "EXPORTER_OTLP_HEADERS=a=1,authorization:secret",
            "EXPORTER_OTLP_TIMEOUT=10s",
            "EXPORTER_OTLP_CLIENT_KEY=key.pem",
            "TRACES_SAMPLER=xray",
            "TRACES_SAMPLER_ARG=1%",
            "TRACES_SAMPLER_ARG=NaN",
            "BSP_SCHEDULE_DELAY=0",
            "BSP_MAX_QUEUE_SIZE=99999999999",
        ] {
            let error = read(&format!("{ON} TRACES_SAMPLER=traceidratio {pair}")).unwrap_err().to_string();
            assert!(error.contains(pair.split('=').next().unwrap()) && !error.contains("secret"), "{error}");
        }
    }

    #[test]
    fn a_timeout_of_zero_is_the_longest() {
        let settings = read(&format!("{ON} EXPORTER_OTLP_TIMEOUT=0")).unwrap().unwrap();
        assert_eq!(settings.timeout, Duration::from_secs(3600));
    }

    #[test]
    fn a_setting_without_effect_is_a_warning() {
        for pair in ["EXPORTER_OTLP_COMPRESSION=gzip", "PROPAGATORS=b3", "TRACES_SAMPLER_ARG=0.01"] {
            assert_eq!(read(&format!("{ON} {pair}")).unwrap().unwrap().warnings.len(), 1, "{pair}");
        }
    }

    #[test]
    fn samplers_take_their_share_of_traces() {
        let sampled = |name: &str, caller| {
            let settings = read(&format!("{ON} TRACES_SAMPLER={name} TRACES_SAMPLER_ARG=0.01"));
            let sampler = settings.unwrap().unwrap().sampler;
            let ids = (0..1000).map(|step| TraceId((u64::MAX - u64::MAX / 1000 * step - 4096).into()));
            ids.filter(|id| sampler.samples(*id, caller)).count()
        };
        let callers = [None, Some(false), Some(true)];
        assert_eq!(callers.map(|caller| sampled("parentbased_traceidratio", caller)), [10, 0, 1000]);
        assert_eq!(callers.map(|caller| sampled("traceidratio", caller)), [10, 10, 10]);
        assert_eq!(callers.map(|caller| sampled("", caller)), [1000, 0, 1000]);
        assert_eq!(callers.map(|caller| sampled("always_off", caller)), [0, 0, 0]);
    }
}
