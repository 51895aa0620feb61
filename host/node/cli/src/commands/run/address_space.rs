//! Fits a node into a limit on its address space, as `ulimit -v` and systemd's `LimitAS` set it.
//!
//! Each instance reserves more than 4 GiB of addresses, however little memory it uses. A node that admitted more instances
//! than the limit holds would report that it is ready, and fail their requests.

use std::num::NonZeroU32;

use numax_node::config::NodeConfig;
use numax_runtime::INSTANCE_ADDRESS_SPACE;

use crate::exit::Failure;

/// Address space for everything but the instances' memories: the heap, thread stacks, compiled code and storage.
const NODE_ADDRESS_SPACE: u64 = 8 << 30;

/// The default of `guests.max_instances` is not lowered below this. With fewer instances, some modules and open requests
/// would take all of them.
const MIN_INSTANCES: u32 = 16;

/// Lowers the default of `guests.max_instances` to what the limit holds, or refuses to start.
pub(super) fn fit(config: &mut NodeConfig) -> Result<(), Failure> {
    let Some(limit) = numax_os::process::address_limit() else { return Ok(()) };
    let wanted = config.max_instances.value.get();
    let room = limit.saturating_sub(NODE_ADDRESS_SPACE) / INSTANCE_ADDRESS_SPACE;
    let room = u32::try_from(room).unwrap_or(u32::MAX);
    if room >= wanted {
        return Ok(());
    }
    let needed = if config.one_command {
        1
    } else if config.max_instances.explicit() {
        wanted
    } else {
        MIN_INSTANCES
    };
    let Some(room) = NonZeroU32::new(room).filter(|room| room.get() >= needed) else {
        let needed_gib = (NODE_ADDRESS_SPACE + u64::from(needed) * INSTANCE_ADDRESS_SPACE).div_ceil(1 << 30);
        let alternative = if room > 0 { format!(", or pass --max-instances {room}") } else { String::new() };
        return Err(Failure::failed(format!(
            "the address space is limited to {} MiB, but numax needs {needed_gib} GiB\n\
             remove the limit (`ulimit -v`, or LimitAS in systemd){alternative}\n\
             to limit memory instead of address space, use a cgroup, such as MemoryMax=2G",
            limit >> 20
        )));
    };
    if !config.one_command {
        tracing::info!(
            "the limit on the address space (`ulimit -v`) allows {room} instances instead of {wanted}"
        );
    }
    config.max_instances.value = room;
    Ok(())
}
