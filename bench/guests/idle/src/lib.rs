//! Says that it has begun, and waits.

numax::on!(init => init);

fn init() -> numax::Result {
    println!("has begun");
    Ok(())
}
