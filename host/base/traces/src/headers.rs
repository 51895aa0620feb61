//! The `traceparent` and `tracestate` headers of W3C Trace Context.

use http::{HeaderMap, HeaderName, HeaderValue};

use crate::context::{Context, SpanRef, TraceId};

const PARENT: HeaderName = HeaderName::from_static("traceparent");
const STATE: HeaderName = HeaderName::from_static("tracestate");

/// The length of `tracestate` that the standard asks a service to pass on. A longer one is dropped.
const MAX_STATE: usize = 512;

/// The context that a request names. A malformed or repeated `traceparent` names none.
pub(crate) fn extract(headers: &HeaderMap) -> Option<Context> {
    let mut parents = headers.get_all(PARENT).iter();
    let (Some(parent), None) = (parents.next(), parents.next()) else { return None };
    let (span, is_sampled) = parse(parent.to_str().ok()?)?;
    let state = Vec::from_iter(headers.get_all(STATE).iter().map(HeaderValue::as_bytes)).join(&b","[..]);
    let state = (1..=MAX_STATE).contains(&state.len()).then(|| HeaderValue::try_from(state).ok()).flatten();
    Some(Context { span, is_sampled, state: state.map(Box::new) })
}

fn parse(parent: &str) -> Option<(SpanRef, bool)> {
    let mut fields = parent.split('-');
    let mut hex = |digits: usize| {
        let is_valid = |field: &&str| {
            field.len() == digits && field.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
        };
        u128::from_str_radix(fields.next().filter(is_valid)?, 16).ok()
    };
    let version = hex(2)?;
    let trace = hex(32)?;
    let id = hex(16)?;
    let flags = hex(2)?;
    // Only later versions may have more fields.
    if version == 0xff || trace == 0 || id == 0 || version == 0 && fields.next().is_some() {
        return None;
    }
    Some((SpanRef { trace: TraceId(trace), id: u64::try_from(id).ok()? }, flags & 1 == 1))
}

/// Names a context in an outbound request, unless the guest has named another trace there.
pub(crate) fn inject(context: &Context, headers: &mut HeaderMap) {
    let SpanRef { trace, id } = context.span;
    if extract(headers).is_some_and(|own| own.span.trace != trace) {
        return;
    }
    let parent = format!("00-{trace}-{id:016x}-{:02x}", u8::from(context.is_sampled));
    // An insert fails if the guest has filled the header map.
    if let Ok(parent) = HeaderValue::try_from(parent)
        && headers.try_insert(PARENT, parent).is_ok()
        && let Some(state) = &context.state
        && !headers.contains_key(STATE)
    {
        let _ = headers.try_insert(STATE, HeaderValue::clone(state));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRACE: &str = "000102030405060708090a0b0c0d0e0f";
    const SPAN: &str = "00000000000000a1";

    fn headers(fields: &[(HeaderName, &str)]) -> HeaderMap {
        fields.iter().map(|(name, value)| (name.clone(), value.parse().unwrap())).collect()
    }

    #[test]
    fn a_context_is_passed_on_as_it_came() {
        for flags in ["00", "01"] {
            let parent = format!("00-{TRACE}-{SPAN}-{flags}");
            let context = extract(&headers(&[(PARENT, &parent), (STATE, "a=1"), (STATE, "b=2")])).unwrap();
            assert_eq!((context.span.id, context.is_sampled), (0xa1, flags == "01"));
            let mut sent = HeaderMap::new();
            inject(&context, &mut sent);
            assert_eq!(sent, headers(&[(PARENT, &parent), (STATE, "a=1,b=2")]));
        }
    }

    #[test]
    fn a_malformed_parent_is_ignored() {
        let valid = format!("00-{TRACE}-{SPAN}-01");
        let malformed = [
            format!("ff-{TRACE}-{SPAN}-01"),
            format!("00-{}-{SPAN}-01", "0".repeat(32)),
            format!("00-{TRACE}-{}-01", "0".repeat(16)),
            format!("00-{TRACE}-+{}-01", &SPAN[1..]),
            format!("{valid}-more"),
            format!("{valid}0"),
            valid.to_uppercase(),
        ];
        let prefixes = (0..valid.len()).map(|end| &valid[..end]);
        for parent in malformed.iter().map(String::as_str).chain(prefixes) {
            assert_eq!(extract(&headers(&[(PARENT, parent)])), None, "{parent}");
        }
        assert_eq!(extract(&headers(&[(PARENT, &valid), (PARENT, &valid)])), None);
        assert!(parse(&format!("01-{TRACE}-{SPAN}-03-more")).is_some_and(|(_, is_sampled)| is_sampled));
    }

    #[test]
    fn a_long_state_is_dropped() {
        let fields = headers(&[(PARENT, &format!("00-{TRACE}-{SPAN}-01")), (STATE, &"a".repeat(513))]);
        assert_eq!(extract(&fields).unwrap().state, None);
    }

    #[test]
    fn a_guest_keeps_its_own_trace_but_not_a_forwarded_header() {
        let ours = format!("00-{TRACE}-{SPAN}-01");
        let context = extract(&headers(&[(PARENT, &ours)])).unwrap();
        let forwarded = ours.replace("a1", "b2");
        let own = ours.replace("0f", "ff");
        for (given, expected) in [(&forwarded, &ours), (&own, &own)] {
            let mut sent = headers(&[(PARENT, given)]);
            inject(&context, &mut sent);
            assert_eq!(sent, headers(&[(PARENT, expected)]));
        }
    }
}
