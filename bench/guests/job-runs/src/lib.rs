//! Enqueues numbered jobs, and counts their runs. `cargo xtask jobs` and the upgrade test run it.
//!
//! | Path | Action |
//! |---|---|
//! | `/enqueue/FIRST/COUNT/DELAY_MS[/ADDRESS]` | Enqueues the jobs from `FIRST` on, and adds `COUNT` to the counter `enqueued:FIRST` |
//!
//! A job first reports its number to the address, if it has one. Its last turn adds 1 to the counter `commits:NUMBER`.

mod work;

numax::on!(http => work::handle, job(work::WORK) => work::run);
