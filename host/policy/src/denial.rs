//! What lifts a denial: the very line to add.

use crate::capability::Capability;
use crate::pattern::KeyPattern;
use crate::text::quote;

/// What a denial says instead of a line, if every line would grant more than was denied.
pub const NO_LINE: &str = "# none: a policy cannot list exactly this name";

/// The line for `[capabilities]` that grants this, and nothing more.
///
/// `subject` stands there as it is, so it may be a pattern. It is ignored where [`Capability`] has none.
#[must_use]
pub fn line(capability: Capability, subject: &str) -> String {
    let subject = quote(subject);
    match capability {
        Capability::Read(values) => format!("{} = {{ read = [{subject}] }}", values.name()),
        Capability::Write(values) => format!("{} = {{ write = [{subject}] }}", values.name()),
        Capability::Cluster | Capability::Serve | Capability::Random | Capability::Time => {
            format!("{capability} = true")
        }
        Capability::Fs => format!("fs = [{{ host = \".\", guest = {subject}, write = false }}]"),
        _ => format!("{capability} = [{subject}]"),
    }
}

/// The [`line()`] for a name that a guest used, and that its client may have chosen. None if a policy would read the name
/// as a pattern, or not at all.
#[must_use]
pub fn for_name(capability: Capability, name: &str) -> Option<String> {
    let unfit = match capability {
        // A subscription is meant as a pattern.
        Capability::Subscribe => false,
        Capability::KeyValue => crate::parse::store(name).is_err(),
        Capability::Publish => name.contains(['*', '>']),
        _ => name.contains('*'),
    };
    (!unfit).then(|| line(capability, name))
}

/// The same for the keys that a guest lists, watches or clears.
#[must_use]
pub fn for_keys(capability: Capability, keys: &KeyPattern) -> Option<String> {
    (!keys.start().contains('*')).then(|| line(capability, &keys.to_string()))
}
