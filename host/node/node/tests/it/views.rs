//! The facts behind the dashboard and `numax top`, on real nodes.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use numax_api_types::views::{Cause, FAMILIES, OperationQuery, SummaryQuery};
use numax_api_types::{RuntimeIntrospection, format::now_ms, prometheus};
use numax_crdt::{Batch, Hlc, Kind, NodeId, Op, Origin, Put, RowName};
use numax_fixture::key;
use numax_harness::nonblocking::eventually;
use numax_node::Modules;
use numax_replica::{Draft, Place};

use crate::world::{Running, World};

fn facts(node: &Running) -> Modules {
    Modules::new(&node.node, &node.config, None)
}

async fn write(node: &Running, change: impl FnOnce(&mut Draft)) {
    let mut draft = Draft::new(node.replica.reader(), 0);
    draft.load_inline(true);
    tokio::task::block_in_place(|| change(&mut draft));
    node.replica.commit(draft.take()).await.unwrap();
}

/// Starts a node whose first batch sets these fields. That batch has the same id on every node.
async fn planted(
    world: &World,
    name: &str,
    fields: &[(&'static str, &'static str)],
    peers: &[&Running],
) -> Running {
    let hlc = Hlc::from_parts(1_700_000_000_000, 0);
    let op = |&(field, value): &(&'static str, &'static str)| Op {
        kind: Kind::Map,
        key: key("stock"),
        row: RowName::Named(field.into()),
        takes: Vec::new(),
        put: Some(Put { hlc, value: value.into() }),
    };
    let origin = Origin { node: NodeId([7; 32]), start: 1 };
    let batch = Batch { origin, seq: 1, hlc, heads: Vec::new(), ops: fields.iter().map(op).collect() };
    let alone = world.node(name, &[]).await;
    assert_eq!(alone.replica.ingest(vec![batch.encode()]).await.unwrap().applied, 1);
    alone.stop().await;
    Running::start(&world.path(name), peers, &[("--node-name", name)]).await.unwrap()
}

/// Adds, overwrites and removes rows until `done`.
async fn keep_writing(node: &Running, done: &AtomicBool) {
    for turn in (0_u32..).take_while(|_| !done.load(Relaxed)) {
        let change = |draft: &mut Draft| {
            let busy = key("busy");
            let name = |offset: u32| ((turn + offset) % 20).to_string();
            draft.counter_increment(&busy, 1).unwrap();
            draft.register_set(&key(&name(0)), turn.to_string().into()).unwrap();
            draft.register_clear(&key(&name(10))).unwrap();
            draft.map_set(&key("stock"), name(0).as_bytes(), "1".into()).unwrap();
            draft.map_remove(&key("stock"), name(10).as_bytes()).unwrap();
            draft.set_add(&busy, name(0).into()).unwrap();
            draft.set_remove(&busy, name(10).as_bytes()).unwrap();
            draft.list_insert(&busy, &Place::Last, "x".into()).unwrap();
            draft.text_insert(&busy, 0, "x").unwrap();
        };
        write(node, change).await;
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn under_constant_writes_only_the_planted_row_is_reported() {
    let world = World::new();
    let a = planted(&world, "a", &[("apples", "402")], &[]).await;
    let b = planted(&world, "b", &[("apples", "402")], &[&a]).await;
    let c = planted(&world, "c", &[("apples", "398")], &[&a, &b]).await;
    let view = facts(&a);
    let done = AtomicBool::new(false);
    let compare = async {
        eventually("both peers are compared", async || {
            view.compare().await.last.unwrap().compared == ["b", "c"]
        })
        .await;
        for _ in 0..10 {
            eventually("a comparison races with a write", async || {
                let found = view.compare().await;
                let [finding] = &found.findings[..] else { panic!("{found}") };
                assert_eq!(finding.title(), "maps stock, field apples");
                assert_eq!((finding.cause, finding.healed_ms), (Cause::TwoBatches, None));
                let sides = Vec::from_iter(finding.sides.iter().map(|side| (&*side.name, &*side.content)));
                assert_eq!(sides, [("a", "402"), ("b", "402"), ("c", "398")]);
                found.last.unwrap().skipped_rows > 0
            })
            .await;
        }
        assert!(prometheus(&view).contains("\nnumax_differing_values 1\n"));
        let other = facts(&b);
        eventually("a peer shows the finding", async || other.overview().await.summary == "1 value differs")
            .await;
        done.store(true, Relaxed);
    };
    tokio::join!(compare, keep_writing(&a, &done), keep_writing(&b, &done), keep_writing(&c, &done));
    tokio::join!(a.stop(), b.stop(), c.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_divergence_that_heals_by_itself_is_kept_as_healed() {
    let world = World::new();
    let a = planted(&world, "a", &[("apples", "1"), ("pears", "2")], &[]).await;
    let b = planted(&world, "b", &[("apples", "1")], &[&a]).await;
    let view = facts(&b);
    eventually("it heals", async || view.convergence().await.headline().1 == "1 value healed").await;
    let finding = view.convergence().await.findings.remove(0);
    assert_eq!(
        [&finding.row, &finding.sides[0].content, &finding.sides[1].content],
        ["field pears", "2", "(no row)"]
    );
    assert!(prometheus(&view).contains("\nnumax_differing_values 0\n"));
    assert_eq!(a.replica.state_hash().unwrap(), b.replica.state_hash().unwrap());
    tokio::join!(a.stop(), b.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peers_writes_show_in_every_view_with_bounded_size() {
    assert!(Kind::ALL.into_iter().chain(Kind::EXTENDED).map(Kind::config_name).eq(FAMILIES));
    let world = World::new();
    let began = now_ms();
    let a = planted(&world, "a", &[("apples", "1")], &[]).await;
    let b = planted(&world, "b", &[("apples", "1")], &[&a]).await;
    let view = facts(&a);
    eventually("both are in sync", async || {
        let cluster = view.cluster().await;
        cluster.links.len() == 1 && cluster.nodes.iter().all(|node| node.progress() == "in sync")
    })
    .await;

    let filter = |prefix: &str, peer: &str, family: &str| OperationQuery {
        prefix: prefix.into(),
        peer: peer.into(),
        family: family.into(),
    };
    let filters =
        [filter("", "", ""), filter("key:299", "b", "counters"), filter("", "a", ""), filter("", "", "sets")];
    let poll = || filters.each_ref().map(|filter| view.operations(filter).unwrap());
    poll();
    write(&b, |draft| {
        (0..300).for_each(|n| draft.counter_increment(&key(&format!("key:{n:03}")), 5).unwrap())
    })
    .await;
    eventually("the operations arrive", async || poll().map(|page| page.matched) == [300, 1, 0, 0]).await;
    let [all, rare, ..] = poll();
    assert_eq!((all.operations.len(), all.omitted), (50, 250));
    assert_eq!([&rare.operations[0].author, &rare.operations[0].change], ["b", "writer's total 5"]);
    assert_eq!(view.operations(&filter("", "", "nonsense")).unwrap_err().status, 400);

    b.set("\x1b[2J", &"\x07".repeat(1 << 20)).await;
    let large = async || view.value_detail("registers".into(), r"\x1b[2J".into()).await;
    eventually("the value is flushed", async || large().await.is_ok()).await;
    assert_eq!(large().await.unwrap().summary.preview, r"\x07".repeat(49) + r"\x0…");
    let mut values = Vec::new();
    let mut next = Some(String::new());
    while let Some(cursor) = next {
        let page = view.summaries(SummaryQuery { cursor, ..SummaryQuery::default() }).await.unwrap();
        assert!(page.values.len() <= 50);
        values.extend(page.values);
        next = page.next;
    }
    let stock = values.pop().unwrap();
    assert_eq!(
        (&*stock.preview, &*stock.author, stock.changed_ms),
        ("{apples=1}", "07070707", Some(1_700_000_000_000))
    );
    assert_eq!(values.len(), 301);
    assert!(values.iter().all(|value| value.author == "b" && value.changed_ms >= Some(began)));

    let writer = b.replica.node().to_string();
    eventually("both vectors have the batches", async || {
        view.cluster()
            .await
            .nodes
            .iter()
            .all(|node| node.vector.as_ref().and_then(|it| it.get(&writer)) == Some(&2))
    })
    .await;
    eventually("a sample has them", async || {
        view.throughput(720).iter().any(|sample| sample.remote_ops_per_s > 0.0)
    })
    .await;
    tokio::join!(a.stop(), b.stop());
}
