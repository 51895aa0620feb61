//! Bindings generated from `wit/`: the host's side of every import, and one world for each export, because a component
//! has the exports that it wants and no others.

#![allow(missing_docs, reason = "generated; the documentation is in wit/")]
#![allow(clippy::all, reason = "generated")]

/// Imports: what the host offers.
pub mod host {
    wasmtime::component::bindgen!({
        inline: "
            package numax:host;
            world host-world {
                include numax:runtime/use-counters@0.2.0;
                include numax:runtime/use-pn-counters@0.2.0;
                include numax:runtime/use-registers@0.2.0;
                include numax:runtime/use-maps@0.2.0;
                include numax:runtime/use-sets@0.2.0;
                include numax:runtime/use-lists@0.2.0;
                include numax:runtime/use-docs@0.2.0;
                include numax:runtime/use-sql@0.2.0;
                include numax:runtime/use-database@0.2.0;
                include numax:runtime/use-expiring@0.2.0;
                include numax:runtime/use-claims@0.2.0;
                include numax:runtime/use-jobs@0.2.0;
                include numax:runtime/use-blobs@0.2.0;
                include numax:runtime/use-local@0.2.0;
                include numax:runtime/use-turn@0.2.0;
                include numax:runtime/use-changes@0.2.0;
                include numax:runtime/use-live@0.2.0;
                include numax:runtime/use-timers@0.2.0;
                include numax:runtime/use-messaging@0.2.0;
                include numax:runtime/use-cluster@0.2.0;
                include numax:runtime/use-info@0.2.0;
            }
        ",
        path: "../../../wit",
        world: "numax:host/host-world",
        // Any of them may wait for a row that is not in memory; one that does not costs the same as a synchronous one.
        imports: { default: async | trappable },
        trappable_error_type: { "numax:runtime/common.error" => crate::grant::SessionError },
        require_store_data_send: true,
    });
    pub use numax::runtime::*;
}

/// `lifecycle`: `init` and `shutdown`.
pub(crate) mod lifecycle {
    wasmtime::component::bindgen!({
        path: "../../../wit",
        world: "numax:runtime/with-lifecycle",
        exports: { default: async },
        require_store_data_send: true,
    });
}

/// `tick-handler`.
pub(crate) mod tick {
    wasmtime::component::bindgen!({
        path: "../../../wit",
        world: "numax:runtime/with-tick",
        exports: { default: async },
        require_store_data_send: true,
    });
}

/// `change-handler`.
pub(crate) mod change {
    wasmtime::component::bindgen!({
        path: "../../../wit",
        world: "numax:runtime/with-change",
        exports: { default: async },
        require_store_data_send: true,
        with: {
            "numax:runtime/common": crate::api::bindings::host::common,
            "numax:runtime/changes": crate::api::bindings::host::changes,
        },
    });
}

/// `remote-op-handler`.
pub(crate) mod remote_op {
    wasmtime::component::bindgen!({
        path: "../../../wit",
        world: "numax:runtime/with-remote-op",
        exports: { default: async },
        require_store_data_send: true,
        with: { "numax:runtime/common": crate::api::bindings::host::common },
    });
}

/// `message-handler`.
pub(crate) mod message {
    wasmtime::component::bindgen!({
        path: "../../../wit",
        world: "numax:runtime/with-message",
        exports: { default: async },
        require_store_data_send: true,
        with: {
            "numax:runtime/common": crate::api::bindings::host::common,
            "numax:runtime/messaging": crate::api::bindings::host::messaging,
        },
    });
}

/// `peer-handler`.
pub(crate) mod peer {
    wasmtime::component::bindgen!({
        path: "../../../wit",
        world: "numax:runtime/with-peer",
        exports: { default: async },
        require_store_data_send: true,
        with: {
            "numax:runtime/common": crate::api::bindings::host::common,
            "numax:runtime/cluster": crate::api::bindings::host::cluster,
        },
    });
}

/// The types of `job-handler`. Its function is looked up by name, because a WASI 0.3 guest can declare it `async`.
pub(crate) mod job {
    wasmtime::component::bindgen!({
        path: "../../../wit",
        world: "numax:runtime/with-job",
        exports: { default: async },
        require_store_data_send: true,
    });
    pub use exports::numax::runtime::job_handler::{Job, Outcome as Returned};
}

/// `request-handler`.
pub(crate) mod request {
    wasmtime::component::bindgen!({
        path: "../../../wit",
        world: "numax:runtime/with-request",
        exports: { default: async },
        require_store_data_send: true,
        with: {
            "wasi:http": wasmtime_wasi_http::p2::bindings::http,
            "wasi:io": wasmtime_wasi::p2::bindings::io,
            "wasi:clocks": wasmtime_wasi::p2::bindings::clocks,
        },
    });
    pub use exports::numax::runtime::request_handler::Response as ReturnedResponse;
}

/// `wasi:cli/run` and `wasi:http/incoming-handler`, as wasmtime generates them.
pub(crate) use wasmtime_wasi::p2::bindings::CommandPre;
pub(crate) use wasmtime_wasi_http::p2::bindings::ProxyIndices;
