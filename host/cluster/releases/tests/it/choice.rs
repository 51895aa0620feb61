//! Which release wins.

use numax_releases::{Ranking, Record, Statement};

use crate::signer::{Signer, statement};

#[test]
fn every_order_of_arrival_gives_the_same_winner_and_loser() {
    let signer = Signer::new();
    let base = signer.sign(statement(1, "base", &[]));
    let left = signer.sign(statement(2, "left", &[&base]));
    let right = signer.sign(Statement { created_ms: 9, ..statement(2, "right", &[&base]) });
    let left_again = signer.sign(statement(3, "left again", &[&left]));
    let merged = signer.sign(statement(4, "merged", &[&left_again, &right]));
    let cases: [(Vec<&Record>, &Record, Vec<&Record>); 5] = [
        (vec![&base, &left_again], &left_again, vec![]),
        (vec![&base, &left], &left, vec![]),
        (vec![&base, &left, &right], &right, vec![&left]),
        (vec![&base, &left, &right, &left_again], &left_again, vec![&right]),
        (vec![&base, &left, &right, &left_again, &merged], &merged, vec![]),
    ];
    for (mut records, winner, losers) in cases {
        for round in 0..2 * records.len() {
            records.rotate_left(1);
            if round == records.len() {
                records.reverse();
            }
            let mut ranking = Ranking::default();
            // A second signature of the same statement is the same release.
            let twin = signer.sign(records[0].statement().clone());
            for record in records.iter().copied().chain([&twin]) {
                ranking.insert(signer.trust().verify(record.clone()).unwrap());
            }
            assert_eq!((ranking.all().len(), ranking.current().unwrap().id()), (records.len(), winner.id()));
            assert!(ranking.lost().map(|it| it.id()).eq(losers.iter().map(|it| it.id())));
        }
    }
}
