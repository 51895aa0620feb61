//! The protocol by its events and effects: what one node answers, and what several come to.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod catch_up;
mod copies;
mod errors;
mod fanout;
mod fleeting;
mod flow;
mod handover;
mod handshake;
mod join;
mod lag;
mod mesh;
mod node;
mod pages;
mod pushes;
mod rounds;
mod routes;
mod state;
mod transit;
