//! An archive of version 1, which every later release must read. Its files never change.
//!
//! Node 1 wrote five batches, at 2, 3, 5, 6 and 9 s after `START_MS`. The archive has snapshots at 1 s and 7 s. The engine's
//! files are mostly zeros, so they are stored compressed, as `NAME.zst`.

use super::*;

#[test]
fn an_archive_of_version_1_is_restored() {
    let world = World::new();
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/archive/tests/version-1");
    for (name, content) in files(&fixture) {
        let (name, content) = match name.extension().is_some_and(|it| it == "zst") {
            true => (name.with_extension(""), zstd::decode_all(&content[..]).unwrap()),
            false => (name, content),
        };
        let path = world.archive_dir(1).join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    assert_eq!(periods(&world.location, 1), [Period { from_ms: START_MS + 1000, to_ms: START_MS + 10_000 }]);
    let counts =
        [1, 2, 5, 8, 10].map(|second| state_at(&world.location, 1, START_MS + second * 1000).unwrap().0);
    assert_eq!(counts, [0, 1, 3, 4, 5]);
}
