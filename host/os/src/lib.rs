//! What differs between operating systems, in one place: no other crate names one. Where a system lacks something, the
//! function here says what stands in.
//!
//! - [`depth`]: how deep folders lie;
//! - [`files`]: positions in files, room on disks, names that survive a power cut;
//! - [`flows`]: the system's tables of connections and addresses;
//! - [`memory`]: how much there is, and what the kernel knows of it;
//! - [`owner`]: files that are their owner's alone;
//! - [`ports`]: where this process listens;
//! - [`process`]: what this process may use, and has used;
//! - `tcp`: what the system holds for a connection;
//! - [`terminal`]: keys, and the width of lines.

#![deny(unsafe_code)]

pub mod depth;
pub mod files;
pub mod flows;
pub mod memory;
#[cfg(target_os = "linux")]
mod netlink;
pub mod owner;
pub mod ports;
pub mod process;
#[cfg(feature = "async")]
pub mod signals;
#[cfg(feature = "async")]
pub mod tcp;
pub mod terminal;
pub mod usage;

/// Sockets that are named by a path, between processes of one machine. Nothing stands in for them on Windows yet.
#[cfg(feature = "async")]
pub mod local_socket {
    pub use tokio::net::{UnixListener as Listener, UnixStream as Stream};
}
