//! Load for `numax chaos`, which runs this program again and again. The README has the commands.
use std::error::Error;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

fn main() -> Result<(), Box<dyn Error>> {
    let url = std::env::var("NUMAX_URL").unwrap_or_else(|_| "http://127.0.0.1:8080".into());
    let address = url.trim_start_matches("http://");
    for item in ["tea", "milk", "bread"] {
        send(address, "DELETE", item)?;
        send(address, "PUT", item)?;
        send(address, "PUT", &item.to_uppercase())?;
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}

fn send(address: &str, method: &str, item: &str) -> Result<(), Box<dyn Error>> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    let request = format!("{method} /items/{item} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    if !response.starts_with("HTTP/1.1 200") {
        return Err(format!("{method} {item}: {response}").into());
    }
    Ok(())
}
