//! A command: does what its first argument says, or the first word of the variable `ARGUMENTS`.

use numax::{Counter, Doc, Error, List, Map, Place, PnCounter, Register, Result, Set, local};
use std::process::ExitCode;
use test_guests::incr;

fn main() -> ExitCode {
    let arguments: Vec<String> = match std::env::var("ARGUMENTS") {
        Ok(words) => ["command"].into_iter().chain(words.split(' ')).map(str::to_owned).collect(),
        Err(_) => std::env::args().collect(),
    };
    let argument = |n: usize| arguments.get(n).map_or("", String::as_str);
    match argument(1) {
        "return" => incr("a"),
        "increment" => incr(argument(2)),
        "fail" => {
            incr("a");
            return ExitCode::FAILURE;
        }
        "exit" => {
            incr("a");
            let code = argument(2).parse().expect("a number");
            std::process::exit(code);
        }
        "print" => {
            incr("a");
            println!("{}", "o".repeat(100_000));
            eprintln!("an error");
            std::process::exit(argument(2).parse().expect("a number"));
        }
        "hold" => {
            incr("held");
            // A commit point that waits.
            wasip2::clocks::monotonic_clock::subscribe_duration(3_600_000_000_000).block();
        }
        "locked" => {
            test_guests::steps::run("lock=a").expect("lock");
            incr("a");
            match argument(2) {
                "sleep" => std::thread::sleep(std::time::Duration::from_millis(1)),
                "exit" => std::process::exit(0),
                "fail" => return ExitCode::FAILURE,
                _ => {}
            }
        }
        "trap" => {
            incr("a");
            panic!("as asked");
        }
        "grow" => {
            incr("a");
            let mib: usize = argument(2).parse().expect("a number");
            std::hint::black_box(vec![1_u8; mib << 20]);
        }
        "spin" => {
            incr("a");
            loop {
                std::hint::black_box(());
            }
        }
        "environment" => {
            let map = Map("environment");
            for (name, value) in std::env::vars() {
                map.set(&name, value).expect("set");
            }
            map.set("arguments", arguments.join(" ")).expect("set");
        }
        "echo" => {
            println!("{arguments:?}");
            std::io::copy(&mut std::io::stdin(), &mut std::io::stdout()).expect("copy");
        }
        "many" => many().expect("many"),
        "world" => world().expect("world"),
        "wait" => wait().expect("wait"),
        "cap" => cap().expect("cap"),
        "pn" => PnCounter("pn").decrement(5).expect("pn"),
        other => panic!("no such thing as {other:?}"),
    }
    ExitCode::SUCCESS
}

/// Turns over all families that depend on what they read; the same batches whatever is in memory.
fn many() -> Result {
    let map = Map("map");
    let set = Set("set");
    let register = Register("register");
    let counter = Counter("counter");
    let pn = PnCounter("pn");
    for round in 0..20_u64 {
        counter.increment(round)?;
        if round % 3 == 0 {
            pn.decrement(7)?
        } else {
            pn.increment(5)?
        }
        set.add(format!("element {}", round % 7))?;
        if round % 4 == 3 {
            set.remove(format!("element {}", round % 5))?;
        }
        map.set(format!("field {}", round % 6), round.to_string())?;
        if map.contains("field 3")? && round % 5 == 4 {
            map.remove("field 3")?;
        }
        let before = register.get()?.map_or(0, |bytes| bytes.len());
        register.set("x".repeat(before + 1))?;
        local::set(format!("local {}", round % 3), round.to_string())?;
        if round == 13 {
            assert!(set.clear(..)?);
        }
        let elements = set.all()?.len();
        map.set("seen", format!("{} {} {elements} {}", counter.get()?, pn.get()?, map.size()?))?;
        // A commit point.
        wasip2::clocks::monotonic_clock::subscribe_instant(0).block();
    }
    Ok(())
}

/// Writes down everything that a machine has to say, in every family.
fn world() -> Result {
    let map = Map("map");
    let set = Set("set");
    let list = List("list");
    let counter = Counter("counter");
    let pn = PnCounter("pn");
    let register = Register("register");
    let text = Doc("text").text();
    let began = std::time::Instant::now();
    for round in 0..30_u64 {
        let random = wasip2::random::random::get_random_u64();
        counter.increment(random % 100)?;
        pn.increment(wasip2::random::insecure::get_insecure_random_u64() % 50)?;
        pn.decrement(25)?;
        let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
        register.set(format!("{now:?} {:?}", began.elapsed()))?;
        // The order of a hash map comes from the host's seed.
        let order: std::collections::HashMap<u64, u64> = (0..8).map(|n| (n ^ random, n)).collect();
        for (name, value) in &order {
            map.set(format!("field {name}"), value.to_string())?;
        }
        set.add(format!("{}", random % 7))?;
        let id = list.insert(Place::Last, format!("round {round} {random:x}"))?;
        if random % 3 == 0 {
            list.remove(&id)?;
        }
        text.set(text.get()? + &format!("{random} "))?;
        local::set("last", random.to_string())?;
        std::thread::sleep(std::time::Duration::from_millis(random % 5_000));
    }
    map.set("slept", format!("{:?}", began.elapsed()))
}

/// Waits for two times at once, and until a time has come by asking for it.
fn wait() -> Result {
    use wasip2::clocks::monotonic_clock::{now, subscribe_duration, subscribe_instant};
    let began = now();
    let late = subscribe_duration(3_600_000_000_000);
    let soon = subscribe_instant(began + 60_000_000_000);
    let ready = wasip2::io::poll::poll(&[&late, &soon]);
    let minute = now() - began;
    while now() < began + 60_500_000_000 {}
    let until = subscribe_duration(1_000_000);
    while !until.ready() {}
    late.block();
    let hour = now() - began;
    let seconds = |ns: u64| ns / 1_000_000_000;
    Register("waited").set(format!("{ready:?} {} {}", seconds(minute), seconds(hour)))
}

/// Fills a batch until it takes no more, and goes on with what went in.
fn cap() -> Result {
    let map = Map("big");
    let value = vec![b'v'; 1 << 20];
    let mut taken = 0;
    let refusal = loop {
        assert!(taken < 16, "it takes more than a batch holds");
        match map.set(format!("{taken}"), value.as_slice()) {
            Ok(()) => taken += 1,
            Err(e) => break e,
        }
    };
    let Error::Invalid(text) = refusal else { return Err(refusal) };
    // The refused write is not there, in the turn's own view; what went in before it is.
    assert!(!map.contains(format!("{taken}"))?);
    assert_eq!(map.size()?, taken);
    Register("refusal").set(format!("{taken} {text}"))
}
