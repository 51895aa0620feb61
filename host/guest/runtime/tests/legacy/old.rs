//! A module as it was written for numax 0.1, without an SDK: `rustc --edition 2024 --target wasm32-wasip1 old.rs`.

use std::time::Duration;

#[link(wasm_import_module = "nx")]
unsafe extern "C" {
    fn crdt_gcounter_inc(key: *const u8, key_len: usize, by: u64) -> i32;
    fn env_get(name: *const u8, name_len: usize, out: *mut u8, out_cap: usize) -> i32;
    fn module_id(out: *mut u8, out_cap: usize) -> i32;
    fn host_log_v2(message: *const u8, len: usize) -> i32;
}

/// Doubles a buffer until the result fits.
fn text(call: impl Fn(*mut u8, usize) -> i32) -> Result<String, i32> {
    let mut buffer = vec![0; 1];
    loop {
        match call(buffer.as_mut_ptr(), buffer.len()) {
            -2 => buffer.resize(buffer.len() * 2, 0),
            len @ 0.. => return Ok(String::from_utf8_lossy(&buffer[..len as usize]).into_owned()),
            code => return Err(code),
        }
    }
}

fn main() {
    println!("{:?} {:?}", Vec::from_iter(std::env::args()), text(|out, cap| unsafe { module_id(out, cap) }));
    for name in ["NX_SHOP", "NX_LOG_LEVEL"] {
        println!("{name} {:?}", text(|out, cap| unsafe { env_get(name.as_ptr(), name.len(), out, cap) }));
    }
    assert!(std::fs::read_dir("/").is_err());
    assert_eq!(unsafe { crdt_gcounter_inc("a".as_ptr(), 1, 10) }, 0);
    std::thread::sleep(Duration::from_millis(1));
    unsafe { host_log_v2("counted".as_ptr(), 7) };
}
