//! The tasks of a link, which carry its frames.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use tokio::{task::JoinSet, time::timeout};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

use super::{
    CLASSES, Direction, NetEvent, Problem,
    events::EventSender,
    link::Link,
    outbox::Outgoing,
    own_revocation,
    ready::{self, Ready, Speaker},
    shared::{Registered, Shared},
    vouch,
};
use crate::{
    close::{CloseCode, Closed},
    frame::{FrameDecoder, FrameEncoder},
    transport::{Connection, RecvStream},
};

/// How much a writer gathers before it writes: enough to fill packets, not so much that its queue's room is held long.
const GATHER: usize = 256 * 1024;

/// A frame that takes longer than this to arrive is reported, and again after each such time.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// How long a stream that broke may wait for the connection's own reason before it counts as the peer's fault.
const BROKEN_STREAM: Duration = Duration::from_secs(1);

/// How long the connection with a revoked peer stays open for its signed revocation, which closing would discard. No
/// other frames are carried meanwhile.
const REVOCATION_LINGER: Duration = Duration::from_millis(200);

/// Makes a connection on which READY was heard a link, if it is the one to keep. Who dialled has `said` READY already.
pub(super) fn start(
    shared: &Arc<Shared>,
    connection: Arc<dyn Connection>,
    heard: Ready,
    said: Option<Speaker>,
) {
    if let Some(registered) = shared.register(&connection, heard.instance, said.is_some()) {
        own_revocation::note_link(shared);
        shared.tasks.spawn(run(Arc::clone(shared), registered, connection, said, heard));
    }
}

/// The link's life, from its announcement to that of its end.
async fn run(
    shared: Arc<Shared>,
    Registered { link, outgoing, before }: Registered,
    connection: Arc<dyn Connection>,
    said: Option<Speaker>,
    heard: Ready,
) {
    let said = match said {
        Some(speaker) => Ok(speaker),
        // The dialler waits for this. If it cannot be said, the connection is closed, which is noticed below.
        None => ready::say(&connection, shared.instance, &shared.config.cluster).await,
    };
    let _telling =
        said.map(|speaker| AbortOnDropHandle::new(tokio::spawn(vouch::tell(Arc::clone(&shared), speaker))));
    shared.spawn(vouch::listen(Arc::clone(&shared), Arc::clone(&link), Arc::clone(&connection), heard.rest));
    if let Some(before) = before {
        before.cancelled().await;
    }
    let up = NetEvent::LinkUp { link: link.id, peer: link.peer, addr: link.addr, dialed: link.dialed };
    let reason = match shared.events.signal(up).await {
        Ok(()) => carry(&shared, &link, &connection, outgoing, heard.reads_zstd).await,
        Err(_) => Closed::here(CloseCode::SHUTDOWN, "shutting down"),
    };
    if shared.trust.borrow().revoked.contains(link.peer) {
        let _ = timeout(REVOCATION_LINGER, connection.closed()).await;
    }
    connection.close(reason.clone());
    link.outbox.close();
    shared.forget(&link);
    own_revocation::note_close(&shared, &reason);
    if let Some(CloseCode::MALFORMED | CloseCode::REFUSED) = reason.code() {
        let direction = if link.dialed { Direction::Outgoing } else { Direction::Incoming };
        let problem = Problem::Link(reason.clone());
        shared.report(direction, link.addr.to_string(), Some(link.addr), Some(link.peer), problem);
    }
    let _ = shared.events.signal(NetEvent::LinkDown { link: link.id, reason }).await;
    link.done.cancel();
}

/// Carries frames both ways until the link ends; why it did.
async fn carry(
    shared: &Shared,
    link: &Arc<Link>,
    connection: &Arc<dyn Connection>,
    outgoing: Vec<Outgoing>,
    compresses: bool,
) -> Closed {
    let drain = shared.config.timing.drain;
    let mut writers = JoinSet::new();
    for (class, outgoing) in (0..CLASSES).zip(outgoing) {
        let encoder = FrameEncoder::new(compresses);
        writers.spawn(write(class, outgoing, encoder, Arc::clone(connection), link.ending.clone()));
    }
    let mut readers = JoinSet::new();
    readers.spawn(read_all(
        Arc::clone(link),
        Arc::clone(connection),
        shared.events.clone(),
        shared.config.timing.half_frame,
    ));

    tokio::select! {
        biased;
        () = link.replaced.cancelled() => return why(link),
        closed = vouch::until_distrusted(shared, link) => return closed,
        closed = connection.closed() => {
            // What had arrived before the end is still delivered, as far as somebody takes it.
            let _ = timeout(drain, readers.join_next()).await;
            return closed;
        }
        Some(result) = readers.join_next() => {
            return result.unwrap_or_else(|e| Closed::here(CloseCode::INTERNAL, format!("a task failed: {e}")));
        }
        () = link.ending.cancelled() => {}
    }
    let delivered = async { while writers.join_next().await.is_some() {} };
    tokio::select! {
        _ = timeout(drain, delivered) => {}
        closed = vouch::until_distrusted(shared, link) => return closed,
        closed = connection.closed() => return closed,
        () = link.replaced.cancelled() => {}
    }
    why(link)
}

fn why(link: &Link) -> Closed {
    link.why.get().cloned().unwrap_or_else(|| Closed::here(CloseCode::SHUTDOWN, "shutting down"))
}

/// Writes one class: opens the stream with the first frame, then as many frames at a time as wait.
async fn write(
    class: u8,
    mut outgoing: Outgoing,
    mut encoder: FrameEncoder,
    connection: Arc<dyn Connection>,
    ending: CancellationToken,
) {
    let mut stream = None;
    let mut held = Vec::new();
    loop {
        let first = tokio::select! {
            biased;
            first = outgoing.recv() => first,
            () = ending.cancelled(), if !outgoing.is_closed() => {
                // What is inside still comes out of `recv`, then the end.
                outgoing.close();
                continue;
            }
        };
        let Some(first) = first else { break };
        let mut size = 0;
        let mut next = Some(first);
        while let Some(queued) = next {
            size += queued.frame.len();
            encoder.push(queued.frame.clone());
            held.push(queued);
            next = if size < GATHER { outgoing.try_recv().ok() } else { None };
        }
        let stream = match &mut stream {
            Some(stream) => stream,
            // A failure to open or write is the connection's end, which the link's task sees and explains.
            none => match connection.open(class).await {
                Ok(opened) => none.insert(opened),
                Err(_) => return,
            },
        };
        if stream.write(&mut encoder.take()).await.is_err() {
            return;
        }
        // Handed to the transport, whose own buffer is bounded: room for others.
        held.clear();
    }
    if let Some(mut stream) = stream {
        let _ = stream.finish().await;
    }
}

/// Reads every stream that the peer opens, one per class; returns why the link has to end.
async fn read_all(
    link: Arc<Link>,
    connection: Arc<dyn Connection>,
    events: EventSender,
    patience: Duration,
) -> Closed {
    let malformed = |what: String| Closed::here(CloseCode::MALFORMED, what);
    let mut seen = BTreeSet::new();
    let mut streams = JoinSet::new();
    loop {
        tokio::select! {
            accepted = connection.accept() => match accepted {
                Ok((class, _)) if class >= CLASSES => return malformed(format!("it opened a stream of the unknown class {class}")),
                Ok((class, _)) if !seen.insert(class) => return malformed(format!("it opened a second stream of class {class}")),
                Ok((class, stream)) => {
                    streams.spawn(read(Arc::clone(&link), class, stream, Arc::clone(&connection), events.clone(), patience));
                }
                Err(closed) => {
                    while streams.join_next().await.is_some() {}
                    return closed;
                }
            },
            Some(ended) = streams.join_next() => match ended {
                Ok(Ok(())) => {}
                Ok(Err(closed)) => return closed,
                Err(e) => return Closed::here(CloseCode::INTERNAL, format!("a task failed: {e}")),
            },
        }
    }
}

/// Reads one stream to its end.
async fn read(
    link: Arc<Link>,
    class: u8,
    mut stream: Box<dyn RecvStream>,
    connection: Arc<dyn Connection>,
    events: EventSender,
    patience: Duration,
) -> Result<(), Closed> {
    let malformed = |what: String| Closed::here(CloseCode::MALFORMED, what);
    let mut decoder = FrameDecoder::default();
    // When the unfinished frame began, or was last reported.
    let mut unreported_since: Option<Instant> = None;
    loop {
        let read = match decoder.finish() {
            Ok(()) => stream.read().await,
            Err(_) => {
                if unreported_since.get_or_insert_with(Instant::now).elapsed() >= PROGRESS_INTERVAL {
                    unreported_since = Some(Instant::now());
                    events.offer(NetEvent::Receiving { link: link.id, class });
                }
                timeout(patience, stream.read())
                    .await
                    .map_err(|_| malformed("it stopped sending in the middle of a frame".into()))?
            }
        };
        link.reads.fetch_add(1, Ordering::Relaxed);
        match read {
            Ok(Some(piece)) => decoder.push(piece),
            Ok(None) => return decoder.finish().map_err(|e| malformed(e.to_string())),
            Err(_) => {
                let closed = timeout(BROKEN_STREAM, connection.closed()).await;
                return Err(closed.unwrap_or_else(|_| malformed("it aborted a stream".into())));
            }
        }
        while let Some(bytes) = decoder.next_frame().map_err(|e| malformed(e.to_string()))? {
            unreported_since = None;
            if events.frame(link.id, class, bytes).await.is_err() {
                // The shutdown has begun: keep reading so that the peer can finish, deliver nothing.
                return drain(stream).await;
            }
        }
    }
}

async fn drain(mut stream: Box<dyn RecvStream>) -> Result<(), Closed> {
    while let Ok(Some(_)) = stream.read().await {}
    Ok(())
}
