//! Says hello with nothing but WASI, so that any host runs it.

fn main() {
    println!("Hello, world!");
}
