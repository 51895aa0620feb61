//! What lifts a denial: the very line to add.

use crate::TopicPattern;
use crate::capability::{Capability, Subject};
use crate::network::{Endpoint, Host, Outbound, is_metadata};
use crate::text::quote;

/// What a denial says instead of a line, if every line would grant more than was denied.
pub const NO_LINE: &str = "# none: a policy cannot list exactly this name";

/// The line for `[capabilities]` that grants this, and nothing more. For a queue it is the header of a section of its own.
///
/// `subject` stands there as it is, so it may be a pattern. It is ignored where [`Capability`] has none.
#[must_use]
pub fn line(capability: Capability, subject: &str) -> String {
    let name = subject;
    let subject = quote(subject);
    match capability {
        Capability::Queue => format!("[queues.{name}]"),
        Capability::Read(values) => format!("{} = {{ read = [{subject}] }}", values.name()),
        Capability::Write(values) => format!("{} = {{ write = [{subject}] }}", values.name()),
        Capability::Cluster
        | Capability::Locks
        | Capability::Serve
        | Capability::Random
        | Capability::Time => {
            format!("{capability} = true")
        }
        _ => format!("{capability} = [{subject}]"),
    }
}

/// The [`line()`] for a name that a guest used, and that its client may have chosen. None if a policy would read the name
/// as a pattern, or not at all.
#[must_use]
pub fn exact_line(capability: Capability, subject: Subject<'_>) -> Option<String> {
    let name = subject.text();
    let is_no_topic = || name.len() > crate::pattern::MAX_TOPIC || TopicPattern::parse(&name).is_err();
    let unfit = match (capability, subject) {
        (_, Subject::Keys(keys)) => keys.start().contains('*'),
        // A subscription is meant as a pattern.
        (Capability::Subscribe, _) => is_no_topic(),
        (Capability::KeyValue, _) => crate::parse::store(&name).is_err(),
        (Capability::Queue, _) => !crate::queues::is_name(&name),
        (Capability::Publish, _) => is_no_topic() || name.contains(['*', '>']),
        _ => name.contains('*'),
    };
    (!unfit).then(|| line(capability, &name))
}

/// Whether what a guest has called is the metadata service of a cloud.
#[must_use]
pub fn is_metadata_service(capability: Capability, subject: &str) -> bool {
    let host = match capability {
        Capability::Outbound => Outbound::parse(subject).map(|origin| origin.host),
        Capability::Tcp | Capability::Udp => Endpoint::parse(subject).map(|endpoint| endpoint.host),
        _ => return false,
    };
    matches!(host, Ok(Host::Address(address)) if is_metadata(address))
}
