//! A command that increments `a`, and then does what its arguments say.

use std::hint::black_box;
use wasi3::{incr, pause, print};

struct Command;

wasip3::cli::command::export!(Command);

impl wasip3::exports::cli::run::Guest for Command {
    async fn run() -> Result<(), ()> {
        let arguments = wasip3::cli::environment::get_arguments();
        let number = || arguments[2].parse::<usize>().expect("a number");
        incr("a");
        match arguments[1].as_str() {
            "return" => {}
            "fail" => return Err(()),
            "exit" => wasip3::cli::exit::exit_with_code(number() as u8),
            "locked" => {
                wasi3::steps::run("lock=a").expect("lock");
                match arguments[2].as_str() {
                    "sleep" => pause().await,
                    "exit" => wasip3::cli::exit::exit_with_code(0),
                    "fail" => return Err(()),
                    _ => {}
                }
            }
            "echo" => {
                let input = wasip3::cli::stdin::read_via_stream().0.collect().await;
                print(&String::from_utf8_lossy(&input), false).await;
            }
            "trap" => panic!("as asked"),
            "grow" => drop(black_box(Vec::<u8>::with_capacity(number() << 20))),
            "spin" => loop {
                black_box(());
            },
            "print" => {
                print(&"x".repeat(number()), false).await;
                pause().await;
                incr("b");
                print("done", true).await;
            }
            other => panic!("{other}"),
        }
        Ok(())
    }
}
