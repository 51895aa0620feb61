//! Answers two kinds of `poll_oneoff` inside the module.
//!
//! Once a timer exists, Go's runtime polls for nothing and without waiting after each collection. To the host every poll is a commit
//! point, so locks would be let go and writes kept wherever a handler happens to allocate. Such a poll returns no events.
//!
//! WASI 0.1 cannot wait for an HTTP response. So the SDK's package `internal/wait` subscribes to a negative file descriptor, which
//! is an address with the top bit set. When the runtime is about to sleep, that descriptor becomes ready, and the address gets the
//! time until the next timer. The SDK then sleeps in the runtime's place.

use wasm_encoder::{BlockType, Function, MemArg, ValType};

/// The size of a subscription of WASI 0.1, and its fields. The kind is 0 for a clock.
const SUBSCRIPTION: i32 = 48;
const USER_DATA: MemArg = at(0);
const KIND: MemArg = at(8);
const DESCRIPTOR: MemArg = at(16);
const TIMEOUT: MemArg = at(24);

/// The kind of an event, and its value for a readable descriptor. Go zeroes the events before a poll.
const EVENT_KIND: MemArg = at(10);
const READABLE: i32 = 1;

const fn at(offset: u64) -> MemArg {
    MemArg { offset, align: 0, memory_index: 0 }
}

/// The function that Go calls instead of the `import` of `poll_oneoff`.
pub(super) fn function(import: u32) -> Function {
    let [subscriptions, events, count, found, last, is_sdk, timeout] = [0, 1, 2, 3, 4, 5, 6];
    let mut function = Function::new([(2, ValType::I32), (1, ValType::I64)]);
    let mut body = function.instructions();
    // Go puts its clock first. Without one, the timeout is -1.
    body.i64_const(-1).local_get(subscriptions).i64_load(TIMEOUT);
    body.local_get(subscriptions).i32_load8_u(KIND).select().local_set(timeout);
    body.local_get(count).i32_const(1).i32_sub().i32_const(SUBSCRIPTION).i32_mul();
    body.local_get(subscriptions).i32_add().local_set(last);
    body.local_get(last).i32_load(DESCRIPTOR).i32_const(0).i32_lt_s().local_set(is_sdk);

    // No waiting and no real descriptor: no events, and success.
    body.local_get(count).local_get(is_sdk).i32_sub().i32_const(1).i32_eq();
    body.local_get(timeout).i64_eqz().i32_and().if_(BlockType::Empty);
    body.local_get(found).i32_const(0).i32_store(at(0));
    body.i32_const(0).return_().end();

    body.local_get(is_sdk).if_(BlockType::Empty);
    body.local_get(last).i32_load(DESCRIPTOR).i32_const(i32::MAX).i32_and();
    body.local_get(timeout).i64_store(at(0));
    body.local_get(events).local_get(last).i64_load(USER_DATA).i64_store(USER_DATA);
    body.local_get(events).i32_const(READABLE).i32_store8(EVENT_KIND);
    body.local_get(found).i32_const(1).i32_store(at(0));
    body.i32_const(0).return_().end();

    body.local_get(subscriptions).local_get(events).local_get(count).local_get(found).call(import).end();
    function
}
