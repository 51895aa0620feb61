//! Several migrations in a row. Schema 2 exists only here.

use std::{fs, path::Path};

use numax_replica::Meta;
use numax_store::{FsDisk, copy_dir};
use numax_upgrade::{Job, KEPT, Options, Outcome, STEPS, UpgradeError, migrate_datastore};

use crate::support::{OPTIONS, expected_rows, files, migrate, old, rows};

fn to_schema_2(source: &Path, target: &Path, job: &Job<'_>) -> Result<u64, UpgradeError> {
    assert_eq!(Meta::load(&FsDisk::open(source)?)?.unwrap().schema, 1);
    for name in ["rows", "log"] {
        copy_dir(&source.join(name), &target.join(name))?;
    }
    Meta { schema: 2, ..Meta::new(job.node) }.store(&FsDisk::open(target)?).unwrap();
    Ok(0)
}

#[test]
fn each_schema_gets_the_steps_that_it_lacks() {
    for schema in [0, 1] {
        let folder = old("redb");
        let dir = folder.path();
        if schema == 1 {
            migrate(dir).unwrap();
            fs::remove_dir_all(dir.join(KEPT)).unwrap();
        }
        let before = files(dir);
        let outcome =
            migrate_datastore(dir, &Options { steps: &[STEPS[0], to_schema_2], ..OPTIONS }).unwrap();
        assert!(matches!(outcome, Outcome::Migrated(migrated) if migrated.schema_before == schema));
        assert_eq!(files(&dir.join(KEPT)), before);

        let refusal = migrate(dir).unwrap_err().to_string();
        assert!(refusal.contains("has schema 2") && refusal.contains("supports schema 1"), "{refusal}");
        let meta = fs::read_to_string(dir.join("meta.json")).unwrap();
        fs::write(dir.join("meta.json"), meta.replace("\"format\": 2", "\"format\": 1")).unwrap();
        assert_eq!(rows(dir), expected_rows("redb"));
    }
}

#[test]
fn a_migration_can_be_rolled_back_and_repeated() {
    let folder = old("redb");
    let dir = folder.path();
    let before = files(folder.path());
    let aside = tempfile::tempdir().unwrap();
    migrate(dir).unwrap();
    for name in ["meta.json", "rows", "log"] {
        fs::rename(dir.join(name), aside.path().join(name)).unwrap();
        fs::rename(dir.join(KEPT).join(name), dir.join(name)).unwrap();
    }
    migrate_datastore(dir, &Options { dry_run: true, ..OPTIONS }).unwrap();
    assert!(dir.join(KEPT).exists() && files(dir) == before);
    migrate(dir).unwrap();
    assert_eq!(rows(dir), rows(aside.path()));
}
