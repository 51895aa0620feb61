//! A policy's grants, one a line, as the policy writes them.

use std::fmt::{self, Display};

use crate::capability::{Access, Capability, FsGrant, Values};
use crate::policy::Policy;
use crate::text::quote;

impl Policy {
    /// What is granted: one line each, in a fixed order, in the words of the policy file. What a
    /// module is told about itself.
    #[must_use]
    pub fn grants(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for values in Values::ALL {
            access(&mut lines, values.name(), self.access(values));
        }
        list(&mut lines, "keyvalue", self.stores.iter());
        flag(&mut lines, "cluster", self.cluster);
        flag(&mut lines, "locks", self.locks);
        list(&mut lines, "messaging.publish", self.publish.iter());
        list(&mut lines, "messaging.subscribe", self.subscribe.iter());
        flag(&mut lines, "network.serve", self.serve);
        list(&mut lines, "network.outbound", self.outbound.iter());
        list(&mut lines, "network.tcp", self.tcp.iter());
        list(&mut lines, "network.udp", self.udp.iter());
        list(&mut lines, "network.resolve", self.resolve.iter());
        flag(&mut lines, "random", self.random);
        flag(&mut lines, "time", self.time);
        list(&mut lines, "env", self.env.iter());
        flag(&mut lines, "args", self.args);
        flag(&mut lines, "stdin", self.stdin);
        lines.extend(self.fs.iter().map(|folder| format!("fs = [{folder}]")));
        list(&mut lines, "queues", self.queues.iter().map(|queue| &queue.name));
        lines.extend(self.database.iter().map(|database| format!("database = {}", quote(&database.name))));
        lines
    }
}

/// As a policy writes it.
impl Display for FsGrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let host = quote(&self.host.to_string_lossy());
        let guest = quote(&self.guest);
        write!(f, "{{ host = {host}, guest = {guest}, write = {} }}", self.write)
    }
}

/// Its key under `[capabilities]`: `maps.read`.
impl Display for Capability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Read(values) => return write!(f, "{}.read", values.name()),
            Self::Write(values) => return write!(f, "{}.write", values.name()),
            Self::KeyValue => "keyvalue",
            Self::Cluster => "cluster",
            Self::Locks => "locks",
            Self::Queue => "queues",
            Self::Publish => "messaging.publish",
            Self::Subscribe => "messaging.subscribe",
            Self::Serve => "network.serve",
            Self::Outbound => "network.outbound",
            Self::Tcp => "network.tcp",
            Self::Udp => "network.udp",
            Self::Resolve => "network.resolve",
            Self::Random => "random",
            Self::Time => "time",
            Self::Env => "env",
        })
    }
}

fn flag(lines: &mut Vec<String>, name: &str, granted: bool) {
    if granted {
        lines.push(format!("{name} = true"));
    }
}

fn list<T: Display>(lines: &mut Vec<String>, name: &str, granted: impl Iterator<Item = T>) {
    if let Some(inside) = joined(granted) {
        lines.push(format!("{name} = [{inside}]"));
    }
}

fn access(lines: &mut Vec<String>, name: &str, access: &Access) {
    if access.read == access.write {
        return list(lines, name, access.read.iter());
    }
    let read = joined(access.read.iter()).map(|inside| format!("read = [{inside}]"));
    let write = joined(access.write.iter()).map(|inside| format!("write = [{inside}]"));
    let parts: Vec<String> = read.into_iter().chain(write).collect();
    lines.push(format!("{name} = {{ {} }}", parts.join(", ")));
}

fn joined<T: Display>(items: impl Iterator<Item = T>) -> Option<String> {
    let items: Vec<String> = items.map(|item| quote(&item.to_string())).collect();
    if items.is_empty() { None } else { Some(items.join(", ")) }
}
