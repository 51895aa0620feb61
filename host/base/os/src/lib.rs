//! What differs between operating systems, in one place: no other crate names one. Where a system lacks something, the
//! function here says what stands in.
//!
//! - [`cgroup`]: the memory limits of a container or service;
//! - [`children`]: child processes and folders that end with this process;
//! - [`depth`]: how deep folders lie;
//! - [`files`]: positions in files, room on disks, names that survive a power cut;
//! - [`flows`]: the system's tables of connections and addresses;
//! - [`memory`]: how much there is, and what the kernel knows of it;
//! - [`owner`]: files that are their owner's alone;
//! - [`ports`]: where this process listens;
//! - [`process`]: what this process may use, and has used;
//! - [`replace`]: replacing a file atomically and durably;
//! - [`resolver`]: name resolution in a static program;
//! - `tcp`: what the system holds for a connection;
//! - [`terminal`]: keys, and the width of lines.

#![deny(unsafe_code)]

pub mod cgroup;
pub mod children;
pub mod depth;
pub mod files;
pub mod flows;
#[cfg(feature = "async")]
#[cfg_attr(windows, path = "windows/local_socket.rs")]
pub mod local_socket;
pub mod memory;
#[cfg(target_os = "linux")]
mod netlink;
pub mod owner;
pub mod ports;
pub mod process;
pub mod replace;
pub mod resolver;
#[cfg(feature = "async")]
#[cfg_attr(windows, path = "windows/signals.rs")]
pub mod signals;
#[cfg(feature = "async")]
pub mod tcp;
pub mod terminal;
pub mod usage;
