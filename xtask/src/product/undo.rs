//! A deleted prefix comes back with one command, on three nodes under load.

use super::Bench;
use super::convergence::mesh;
use super::families::tell;
use crate::setup::{self, Language};
use anyhow::{Context, Result, anyhow, ensure};
use numax_harness::{AGREE, Node, wait_until};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::thread::sleep;
use std::time::Duration;

const KEYS: u64 = 10_000;
const KEYS_PER_TURN: usize = 500;

/// The writers overwrite some of the deleted keys. With this many each, most keys are left for the undo, however long it takes.
const OVERWRITTEN_PER_WRITER: u64 = 1000;

/// The keys and values of registers.
type Registers = BTreeMap<String, String>;

/// What the writers share with the test.
#[derive(Default)]
struct Load {
    /// Set after the mistake's period. From then on, the writers also write under the deleted prefix.
    period_is_over: AtomicBool,
    stop: AtomicBool,
    /// The acknowledged turns. Each increments the counter `turns`.
    turns: AtomicU64,
}

impl Load {
    /// Writes through the guest of one node until it is stopped. Returns the acknowledged registers.
    fn write(&self, writer: u64, node: &Node) -> Result<Registers> {
        let mut written = Registers::new();
        for round in (0..).take_while(|_| !self.stop.load(SeqCst)) {
            let mut keys = vec![format!("order:{writer}-{round}")];
            let value = format!("round {round}");
            if self.period_is_over.load(SeqCst) {
                // No two writers share a key. Each jumps around in the prefix, and so races with the undo.
                let deleted = cart(round % OVERWRITTEN_PER_WRITER * 997 % (KEYS / 3) * 3 + writer);
                keys.extend([format!("cart:new-{writer}-{round}"), deleted]);
            }
            let sets = keys.iter().map(|key| json!(["registers.set", key, value]));
            turn(node, sets.chain([json!(["counters.increment", "turns", 1])]))?;
            written.extend(keys.into_iter().map(|key| (key, value.clone())));
            self.turns.fetch_add(1, SeqCst);
            sleep(Duration::from_millis(5));
        }
        Ok(written)
    }

    fn wait_for_turns(&self) -> Result<()> {
        let wanted = self.turns.load(SeqCst) + 30;
        wait_until("the writers make progress", AGREE, || Ok(self.turns.load(SeqCst) >= wanted))
    }
}

fn cart(number: u64) -> String {
    format!("cart:{number:05}")
}

/// Has the guest make writes in one turn.
fn turn(node: &Node, calls: impl Iterator<Item = Value>) -> Result<()> {
    let failed = tell(node, &calls.collect())?.into_iter().find(|result| !result.is_null());
    failed.map_or(Ok(()), |error| Err(anyhow!("a write on node {} failed: {error}", node.name)))
}

fn for_every_cart(node: &Node, call: impl Fn(String) -> Value) -> Result<()> {
    let numbers = Vec::from_iter(0..KEYS);
    numbers
        .chunks(KEYS_PER_TURN)
        .try_for_each(|part| turn(node, part.iter().map(|number| call(cart(*number)))))
}

fn registers(node: &Node, prefix: &str) -> Result<Registers> {
    let entry = |line| {
        let line: Value = serde_json::from_str(line)?;
        let (key, value) =
            line["key"].as_str().zip(line["value"].as_str()).context("a line without a value")?;
        Ok((key.to_owned(), value.to_owned()))
    };
    node.command(&["export", prefix, "--family", "registers"])?.lines().map(entry).collect()
}

/// The node's time in RFC 3339, between the writes before this call and those after it.
fn moment(node: &Node) -> Result<String> {
    sleep(Duration::from_millis(5));
    let preview: Value =
        serde_json::from_str(&node.command(&["undo", "--from=now", "--prefix=none", "--json"])?)?;
    sleep(Duration::from_millis(5));
    Ok(preview["to"].as_str().context("the preview has no time")?.to_owned())
}

/// Deletes all carts on one node, and restores them on another.
fn delete_and_undo(nodes: &[Node], load: &Load) -> Result<()> {
    load.wait_for_turns()?;
    let from = moment(&nodes[0])?;
    for_every_cart(&nodes[0], |key| json!(["registers.remove", key]))?;
    for node in nodes {
        wait_until("the deletion has replicated", AGREE, || Ok(registers(node, "cart:")?.is_empty()))?;
    }
    let to = moment(&nodes[0])?;
    load.period_is_over.store(true, SeqCst);
    load.wait_for_turns()?;
    let report =
        nodes[1].command(&["undo", "--from", &from, "--to", &to, "--prefix", "cart:", "--yes", "--json"])?;
    let summary = serde_json::from_str::<Value>(&report)?["summary"].take();
    let [restored, changed] = ["restored", "changed_again"].map(|name| summary[name].as_u64().unwrap_or(0));
    ensure!(restored + changed == KEYS && restored > 0 && changed > 0, "the undo reports {summary}");
    load.wait_for_turns()
}

pub fn deleted_prefix(bench: &Bench) -> Result<()> {
    let guest = setup::component(&bench.numax, Language::Rust.families())?;
    let nodes = mesh(bench, &["one", "two", "three"].map(|name| (name.to_owned(), guest.clone())))?;
    let mut wanted = Registers::from_iter((0..KEYS).map(|number| (cart(number), format!("cart {number}"))));
    for_every_cart(&nodes[0], |key| json!(["registers.set", key, wanted[&key]]))?;

    let load = &Load::default();
    std::thread::scope(|scope| {
        let writers = (0..).zip(&nodes).map(|(writer, node)| scope.spawn(move || load.write(writer, node)));
        let writers = Vec::from_iter(writers);
        let undone = delete_and_undo(&nodes, load);
        load.stop.store(true, SeqCst);
        for writer in writers {
            wanted.extend(writer.join().map_err(|_| anyhow!("a writer panicked"))??);
        }
        undone
    })?;

    for node in &nodes {
        let mut found = Registers::new();
        let agreed = wait_until("the node has every cart and every acknowledged write", AGREE, || {
            found = registers(node, "")?;
            Ok(found == wanted
                && tell(node, &json!([["counters.get", "turns"]]))? == [load.turns.load(SeqCst)])
        });
        let wrong = wanted.iter().find(|(key, value)| found.get(*key) != Some(value));
        agreed.with_context(|| {
            format!("node {} has {} of {} keys, and lacks {wrong:?}", node.name, found.len(), wanted.len())
        })?;
    }
    Ok(())
}
