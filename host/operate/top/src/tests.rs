//! Screens drawn from made-up facts. `xtask/browser/tests` drives the program in tmux against real nodes.

use numax_api_types::views::*;
use numax_api_types::{Level, LogRecord, ModuleFacts, Trouble};
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::KeyCode;
use ratatui::style::Color;

use crate::app::App;
use crate::data::{Action, Data};

fn hostile() -> String {
    format!("\x1b[2J\u{9b}\u{202e}\n<script>{}", "漢".repeat(300))
}

fn receive(app: &mut App, data: Data) {
    let problems = vec![Trouble { what: hostile(), next: hostile() }];
    let name = "shop".to_owned();
    let summary = "in sync".to_owned();
    let safeguards =
        ["copies: 2 wanted, 3 available", "last snapshot: 4 min ago", "certificate expires in 397 days"];
    let safeguards = safeguards.map(str::to_owned).into();
    app.update(Ok((
        Overview {
            name,
            severity: Severity::Ok,
            summary,
            nodes: 50,
            alive: 49,
            ops_per_s: 1.0,
            problems,
            safeguards,
        },
        data,
    )));
}

fn press(app: &mut App, keys: &str) {
    keys.chars()
        .for_each(|key| app.press(if key == '\n' { KeyCode::Enter } else { KeyCode::Char(key) }.into()));
}

fn lines(app: &mut App, width: u16, height: u16) -> Vec<String> {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    let cells = &terminal.draw(|frame| crate::screen::draw(frame, app, false)).unwrap().buffer.content;
    assert!(cells.iter().all(|cell| cell.fg == Color::Reset && cell.bg == Color::Reset));
    cells.chunks(width.into()).map(|row| row.iter().map(|cell| cell.symbol()).collect()).collect()
}

fn fifty_nodes(name: impl Fn(u64) -> String) -> ClusterFacts {
    let vector = Some((0..50).map(|writer| (format!("{writer}"), u64::MAX)).collect());
    let template = ClusterNode { vector, ..ClusterNode::default() };
    let node = |number: u64| ClusterNode { id: number.to_string(), name: name(number), ..template.clone() };
    ClusterFacts { nodes: (0..50).map(node).collect(), links: Vec::new() }
}

fn modules(names: &[&str]) -> Data {
    Data::Modules(
        names.iter().map(|name| ModuleFacts { name: name.to_string(), ..ModuleFacts::default() }).collect(),
        ClusterFacts::default(),
    )
}

#[test]
fn escapes_stay_text_at_every_size() {
    let value = ValueSummary { key: hostile(), preview: hostile(), ..ValueSummary::default() };
    for data in [
        Data::Cluster(fifty_nodes(|_| "\x1b[2J".to_owned())),
        Data::Convergence(Convergence::default(), fifty_nodes(|_| "\x1b[2J".to_owned())),
        Data::Values(SummaryPage { values: vec![value], next: None }, None),
        Data::Logs(vec![LogRecord {
            seq: 1,
            time_ms: 0,
            level: Level::Info,
            module: None,
            message: hostile(),
        }]),
        Data::Refused(hostile()),
        modules(&[&hostile()]),
    ] {
        let mut app = App::default();
        receive(&mut app, data);
        for keys in ["", "\n", "!"] {
            press(&mut app, keys);
            for (width, height) in [(1, 1), (20, 5), (72, 16), (200, 60)] {
                assert!(
                    !lines(&mut app, width, height)
                        .concat()
                        .contains(|c: char| c.is_control() || c == '\u{202e}')
                );
            }
            assert!(lines(&mut app, 80, 24)[3..].concat().contains(r"\x1b[2J"));
        }
    }
}

#[test]
fn the_last_of_fifty_members_can_be_reached_and_outlasts_a_lost_node() {
    let mut app = App::default();
    receive(&mut app, Data::Cluster(fifty_nodes(|number| format!("node-{number}"))));
    press(&mut app, "Gj");
    app.update(Err("connection refused".to_owned()));
    let screen = lines(&mut app, 80, 24).join("\n");
    for expected in ["│ node-49", " 50 of 50 ", "no response for", "Reconnecting: connection refused"] {
        assert!(screen.contains(expected), "{screen}");
    }
}

#[test]
fn the_cluster_view_shows_copies_snapshot_and_certificate() {
    let mut app = App::default();
    receive(&mut app, Data::Cluster(fifty_nodes(|number| format!("node-{number}"))));
    let screen = lines(&mut app, 80, 24);
    assert_eq!(screen[3].trim(), "copies: 2 wanted, 3 available · last snapshot: 4 min ago");
    assert_eq!(screen[4].trim(), "certificate expires in 397 days");
}

#[test]
fn the_version_of_a_module_on_each_node_fits_80_columns() {
    let mut cluster = fifty_nodes(|number| format!("n{number:02}"));
    for (number, node) in cluster.nodes.iter_mut().enumerate() {
        let failed = PendingRelease { release: 8, state: "failed".into(), trouble: Some("no KEY".into()) };
        let version = ModuleVersion {
            sha256: Some("ab".repeat(32)),
            release: Some(if number == 0 { 7 } else { 8 }),
            state: "running".into(),
            pending: (number == 0).then_some(failed),
            ..ModuleVersion::default()
        };
        node.versions = Some([("shop".to_owned(), version)].into());
    }
    let mut app = App::default();
    let shop = ModuleFacts { name: "shop".into(), ..ModuleFacts::default() };
    receive(&mut app, Data::Modules(vec![shop], cluster.clone()));
    let screen = lines(&mut app, 80, 24).join("\n");
    for expected in
        ["release 7 (abababababab)", "release 8 failed on n00", "no KEY", "running on n01, n02", "n49"]
    {
        assert!(screen.contains(expected), "{screen}");
    }
    cluster.nodes.truncate(3);
    receive(&mut app, Data::Cluster(cluster));
    let screen = lines(&mut app, 80, 24).join("\n");
    assert!(screen.contains("shop release 7 (abababababab)"), "{screen}");
}

#[test]
fn long_keys_keep_both_ends() {
    let value = |key| ValueSummary { key, ..ValueSummary::default() };
    let keys = [
        format!("cart:{}:41", "x".repeat(90)),
        format!("cart:{}:42", "漢".repeat(90)),
        "a\u{202e}b".to_owned(),
    ];
    let mut app = App::default();
    receive(&mut app, Data::Values(SummaryPage { values: keys.map(value).into(), next: None }, None));
    let screen = lines(&mut app, 80, 24);
    for (line, end) in [(5, "x:41 "), (6, ":42 "), (9, "x:41 ")] {
        assert!(["cart:", "…", end].iter().all(|part| screen[line].contains(part)), "{screen:#?}");
    }
    assert!(screen[7].contains(r"a\xe2\x80\xaeb"), "{screen:#?}");
}

#[test]
fn a_spike_an_hour_ago_is_still_drawn() {
    let mut app = App::default();
    let mut samples = vec![Sample::default(); 720];
    samples[1].local_ops_per_s = 1234.0;
    receive(&mut app, Data::Throughput(samples));
    let screen = lines(&mut app, 80, 24).join("\n");
    assert!(screen.contains("last 60 min, peak 1,234") && screen.contains("│ █ "), "{screen}");
}

#[test]
fn an_action_needs_confirmation_and_follows_a_module_that_moves() {
    let mut app = App::default();
    press(&mut app, ":mod\n");
    receive(&mut app, modules(&["cart", "shop"]));
    press(&mut app, "jsn");
    assert_eq!(app.action, None);
    receive(&mut app, modules(&["shop", "cart"]));
    press(&mut app, "sy");
    assert_eq!(app.action, Some(Action::Module("stop", "shop".to_owned())));
}
