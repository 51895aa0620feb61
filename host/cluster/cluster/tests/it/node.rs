//! A node with a datastore in memory: batches in causal order, and a state that is handed over in three pages.

use bytes::Bytes;
use numax_cluster::{Cluster, Config, Effect, Event, Identity, LinkId, Millis};
use numax_crdt::{
    Ask, Batch, BatchHeader, Dot, Hlc, Ingested, Key, Kind, LogPage, NodeId, Op, Origin, PageRequest, Put,
    Read, RowName, Told, TransferState, VersionVector,
};
use numax_wire::{Answer, End, Hello, Message, SUPPORTED, WireError};

pub const CLUSTER: [u8; 32] = [0xcc; 32];

/// Pages of a node's state.
const PAGES: u8 = 3;

pub fn origin(node: u8) -> Origin {
    Origin { node: NodeId([node; 32]), start: 1 }
}

pub fn identity(node: u8) -> Identity {
    Identity {
        node: NodeId([node; 32]),
        cluster_id: CLUSTER,
        name: format!("n{node}"),
        addresses: vec![],
        began: 1,
    }
}

pub fn hello(node: u8) -> Hello {
    Hello { protocol: SUPPORTED, cluster_id: CLUSTER, node: NodeId([node; 32]), name: format!("n{node}") }
}

/// A batch that was written after `heads`, with so many bytes in it.
pub fn after(heads: Vec<Dot>, node: u8, seq: u64, size: usize) -> (Dot, Bytes) {
    let hlc = Hlc::default();
    let row = RowName::Named(Bytes::new());
    let put = Some(Put { hlc, value: Bytes::from(vec![7; size]) });
    let op = Op { kind: Kind::Register, key: Key::new("k").unwrap(), row, takes: vec![], put };
    let batch = Batch { origin: origin(node), seq, hlc, heads, ops: vec![op] };
    (batch.dot(), batch.encode())
}

pub fn batch(node: u8, seq: u64, size: usize) -> (Dot, Bytes) {
    after(vec![], node, seq, size)
}

pub fn vector(entries: &[(u8, u64)]) -> VersionVector {
    entries.iter().map(|(node, seq)| (origin(*node), *seq)).collect()
}

/// An answer that fits into one piece.
pub fn answer(id: u64, answer: &Answer) -> Message {
    Answer::piece(id, &answer.encode(), 0, usize::MAX)
}

/// An answer to a pull.
pub fn page(id: u64, batches: Vec<Bytes>, end: End) -> Message {
    answer(id, &Answer::Batches { batches, end })
}

/// What a transfer has brought so far.
pub struct Transfer {
    pages: Vec<VersionVector>,
    /// What the node will have in the end.
    most: VersionVector,
    /// What the first giver knew.
    first: VersionVector,
}

/// A cluster core and the datastore beneath it.
pub struct Node {
    pub core: Cluster,
    pub now: Millis,
    /// What was asked for beside data: what concerns members, routes and aliases.
    pub aside: Vec<Effect>,
    pub log: Vec<(Dot, Bytes)>,
    /// What was applied before the log begins.
    pub start: VersionVector,
    pub vector: VersionVector,
    pub heads: Vec<Dot>,
    waiting: Vec<Bytes>,
    pub transfer: Option<Transfer>,
    /// What the replica says of a transfer, where a test plays the replica.
    pub state: Option<TransferState>,
}

impl Node {
    pub fn new(node: u8, config: Config) -> Self {
        let now = Millis(0);
        let vector = VersionVector::default();
        let mut this = Self {
            core: Cluster::new(config, identity(node), u64::from(node)),
            now,
            aside: vec![],
            log: vec![],
            start: vector.clone(),
            vector: vector.clone(),
            heads: vec![],
            waiting: vec![],
            transfer: None,
            state: None,
        };
        let effects = this.step(Event::Start { vector, transfer: None, has_peers: false });
        assert_eq!(effects, [Effect::CaughtUp]);
        this
    }

    /// Steps; gives the effects that are about data.
    pub fn step(&mut self, event: Event) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.core.step(self.now, event, &mut effects);
        self.aside.extend(effects.extract_if(.., |effect| match effect {
            Effect::Send { message, .. } => matches!(
                message,
                Message::Members(_)
                    | Message::News(_)
                    | Message::Pushing { .. }
                    | Message::Prune(_)
                    | Message::Graft(_)
                    | Message::Aliases { .. }
                    | Message::AliasesKnown(_)
            ),
            other => matches!(other, Effect::Dial { .. } | Effect::MemberChanged(_)),
        }));
        effects
    }

    pub fn frame(&mut self, link: u64, message: Message) -> Vec<Effect> {
        self.step(Event::Frame { link: LinkId(link), message })
    }

    /// Lets time pass until the next round.
    pub fn round(&mut self) -> Vec<Effect> {
        let mut effects = Vec::new();
        loop {
            self.now = self.now.max(self.core.wake());
            effects.extend(self.step(Event::Timer));
            if let Some(look) =
                effects.pop_if(|last| matches!(last, Effect::Read { read: Read::Progress, .. }))
            {
                effects.extend(self.carry_out(look).unwrap());
                return effects;
            }
        }
    }

    /// Lets so many milliseconds pass, and gives what else than rounds was asked for.
    pub fn pass(&mut self, ms: u64) -> Vec<Effect> {
        let end = self.now.plus(ms);
        let mut effects = Vec::new();
        while self.core.wake() <= end {
            self.now = self.now.max(self.core.wake());
            effects.extend(self.step(Event::Timer));
        }
        self.now = end;
        effects.retain(|effect| !matches!(effect, Effect::Read { read: Read::Progress, .. }));
        effects
    }

    /// Lets rounds pass until one does something.
    pub fn next_effects(&mut self) -> Vec<Effect> {
        (0..100).map(|_| self.round()).find(|effects| !effects.is_empty()).unwrap()
    }

    /// Answers a request.
    pub fn told(&mut self, request: u64, told: Told) -> Vec<Effect> {
        self.step(Event::Told { request, outcome: Ok(told) })
    }

    /// The answer to a request that failed.
    pub fn failed(&mut self, request: u64, reason: &str) -> Vec<Effect> {
        self.step(Event::Told { request, outcome: Err(reason.to_string()) })
    }

    /// A link whose peer has said hello and has what `has` says.
    pub fn ready(&mut self, link: u64, peer: u8, has: &[(u8, u64)]) -> Vec<Effect> {
        self.step(Event::LinkUp { link: LinkId(link), peer: NodeId([peer; 32]), dialed: true });
        let effects = self.frame(link, Message::Hello(hello(peer)));
        assert!(matches!(effects[..], [Effect::PeerReady { .. }, Effect::Send { .. }]), "{effects:?}");
        self.frame(link, Message::Vector(vector(has)))
    }

    /// What others need not send.
    pub fn knows(&self) -> &VersionVector {
        self.transfer.as_ref().map_or(&self.vector, |transfer| &transfer.most)
    }

    /// Writes a batch.
    pub fn write(&mut self, node: u8, size: usize) -> Vec<Effect> {
        let seq = self.knows().get(&origin(node)) + 1;
        let new = after(self.heads.clone(), node, seq, size);
        self.apply(&[new])
    }

    /// Applies batches and tells the core.
    pub fn apply(&mut self, batches: &[(Dot, Bytes)]) -> Vec<Effect> {
        for (dot, bytes) in batches {
            let heads = BatchHeader::peek(bytes).unwrap().heads;
            self.heads.retain(|head| !heads.contains(head) && head.origin != dot.origin);
            self.heads.push(*dot);
            self.vector.set_max(dot.origin, dot.seq);
            if let Some(transfer) = &mut self.transfer {
                transfer.most.set_max(dot.origin, dot.seq);
            }
            self.log.push((*dot, bytes.clone()));
        }
        self.step(Event::Applied(batches.to_vec()))
    }

    /// Forgets the oldest batches of the log.
    pub fn trim(&mut self, count: usize) {
        for (dot, _) in self.log.drain(..count.min(self.log.len())) {
            self.start.set_max(dot.origin, dot.seq);
        }
    }

    /// Does what the core asks a replica for, and gives what else it asks for; none for what is no work of a replica.
    pub fn carry_out(&mut self, effect: Effect) -> Option<Vec<Effect>> {
        let (request, told) = match effect {
            Effect::Ask { request, ask: Ask::Ingest(batches) } => return Some(self.ingest(request, batches)),
            Effect::Read { request, read: Read::Log { after, cursor, max_bytes } } => {
                (request, Told::Log(self.read(&after, cursor, max_bytes)))
            }
            Effect::Read { request, read: Read::State(page) } => match self.state_page(&page) {
                Some(page) => (request, Told::State(page)),
                None => return Some(self.failed(request, "not enough")),
            },
            Effect::Read { request, read: Read::Progress } => {
                let transfer = self.transfer.as_ref().map(|_| self.transfer_state()).or(self.state.clone());
                (request, Told::Progress { vector: self.knows().clone(), transfer })
            }
            Effect::Read { request, read: Read::Digest } => {
                (request, Told::Digest { vector: self.vector.clone(), rows: [0; 32], bytes: 0 })
            }
            Effect::Ask { request, ask } => {
                let transfer = match ask {
                    Ask::TakePage(page) => Some(self.take_page(&page)),
                    Ask::FinishTransfer => self.finish(),
                    _ => None,
                };
                if transfer.is_none() {
                    self.transfer = None;
                }
                (request, Told::Progress { vector: self.knows().clone(), transfer })
            }
            _ => return None,
        };
        Some(self.told(request, told))
    }

    pub fn ingest(&mut self, request: u64, batches: Vec<Bytes>) -> Vec<Effect> {
        let came = batches.len();
        self.waiting.extend(batches);
        let mut new = Vec::new();
        let mut applied = 0;
        let ready = |vector: &VersionVector, bytes: &Bytes| {
            let header = BatchHeader::peek(bytes).unwrap();
            let caused = header.heads.iter().all(|head| vector.covers(*head));
            caused && vector.get(&header.origin) + 1 == header.seq
        };
        let mut vector = self.vector.clone();
        loop {
            self.waiting.retain(|bytes| !vector.covers(BatchHeader::peek(bytes).unwrap().dot()));
            let Some(at) = self.waiting.iter().position(|bytes| ready(&vector, bytes)) else { break };
            let bytes = self.waiting.swap_remove(at);
            let dot = BatchHeader::peek(&bytes).unwrap().dot();
            vector.set_max(dot.origin, dot.seq);
            new.push((dot, bytes));
            applied += 1;
        }
        if let Some(transfer) = &mut self.transfer {
            while let Some(at) = self.waiting.iter().position(|bytes| ready(&transfer.most, bytes)) {
                let bytes = self.waiting.swap_remove(at);
                let dot = BatchHeader::peek(&bytes).unwrap().dot();
                transfer.most.set_max(dot.origin, dot.seq);
                self.log.push((dot, bytes));
                applied += 1;
            }
            self.waiting.retain(|bytes| !transfer.most.covers(BatchHeader::peek(bytes).unwrap().dot()));
        }
        let pending = self.waiting.len().min(came);
        self.waiting.truncate(20);
        let mut effects = if new.is_empty() { vec![] } else { self.apply(&new) };
        let done = Ingested { applied, pending, ..Ingested::default() };
        effects.extend(self.told(request, Told::Ingested(done)));
        effects
    }

    pub fn read(&self, after: &VersionVector, cursor: Option<u64>, max_bytes: usize) -> Option<LogPage> {
        let mut page = LogPage::default();
        let begin = cursor.map_or(0, |cursor| usize::try_from(cursor).unwrap());
        let mut size = 0;
        for (index, (dot, bytes)) in self.log.iter().enumerate().skip(begin) {
            if after.covers(*dot) {
                continue;
            }
            if size > 0 && size + bytes.len() > max_bytes {
                page.next = Some(index as u64);
                break;
            }
            size += bytes.len();
            page.batches.push(bytes.clone());
        }
        after.covers_vector(&self.start).then_some(page)
    }

    fn state_page(&self, request: &PageRequest) -> Option<Bytes> {
        let next = request.from.first().map_or(0, |page| page + 1);
        let able = self.vector.covers_vector(&request.needs);
        able.then(|| [&[next][..], &self.vector.encode()].concat().into())
    }

    fn take_page(&mut self, page: &Bytes) -> TransferState {
        let theirs = VersionVector::decode(page.slice(1..)).unwrap();
        let mut knows = self.vector.clone();
        knows.merge(&theirs);
        if page[0] == 0 {
            self.transfer = Some(Transfer { pages: vec![], most: knows.clone(), first: theirs });
        }
        let transfer = self.transfer.as_mut().unwrap();
        assert!(knows.covers_vector(&transfer.first), "somebody gives who knows too little");
        assert_eq!(usize::from(page[0]), transfer.pages.len(), "page by page");
        transfer.pages.push(knows);
        self.transfer_state()
    }

    fn transfer_state(&self) -> TransferState {
        let transfer = self.transfer.as_ref().unwrap();
        let last = u8::try_from(transfer.pages.len()).unwrap() - 1;
        let lacks = transfer.first.iter().filter(|(origin, seq)| *seq > self.vector.get(origin));
        TransferState {
            from: Bytes::from(vec![last]),
            knows: self.vector.clone(),
            needs: lacks.map(|(origin, seq)| (*origin, seq)).collect(),
            abridged: true,
            finishing: last + 1 >= PAGES,
            waits: !transfer.pages.iter().all(|page| transfer.most.covers_vector(page)),
        }
    }

    /// Once all that any page knows is here, the node has it.
    fn finish(&mut self) -> Option<TransferState> {
        let transfer = self.transfer.as_ref().unwrap();
        if !transfer.pages.iter().all(|page| transfer.most.covers_vector(page)) {
            return Some(self.transfer_state());
        }
        let had = |dot: Dot| self.log.iter().any(|(had, _)| *had == dot);
        for page in &transfer.pages {
            let mut lacks = transfer.most.iter().flat_map(|(origin, seq)| {
                (page.get(origin) + 1..=seq).map(|seq| Dot { origin: *origin, seq })
            });
            assert!(lacks.all(had), "the log does not have what a page lacks");
        }
        let lost = transfer.most.iter().filter_map(|(origin, seq)| {
            let lost = (1..=seq).rev().find(|seq| !had(Dot { origin: *origin, seq: *seq }));
            Some((*origin, lost?))
        });
        self.start = lost.collect();
        self.vector = transfer.most.clone();
        self.transfer = None;
        None
    }
}

/// The messages among effects, with their links.
pub fn sent(effects: &[Effect]) -> Vec<(u64, &Message)> {
    effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Send { link, message } => Some((link.0, message)),
            _ => None,
        })
        .collect()
}

/// The answers among effects, each with its link and number.
pub fn answers(effects: &[Effect]) -> Vec<(u64, u64, Answer)> {
    let whole = |(link, message): (u64, &Message)| match message {
        Message::Piece { id, at: 0, of, bytes } if bytes.len() == *of => {
            Some((link, *id, Answer::decode(bytes.clone()).unwrap()))
        }
        _ => None,
    };
    sent(effects).into_iter().filter_map(whole).collect()
}

/// The request for batches among effects: link, number, and from where on.
pub fn pulled(effects: &[Effect]) -> Option<(u64, u64, Option<VersionVector>)> {
    sent(effects).into_iter().find_map(|(link, message)| match message {
        Message::Pull { id, from } => Some((link, *id, from.clone())),
        _ => None,
    })
}

/// The error with which a link was closed.
pub fn closed(effects: &[Effect]) -> Option<WireError> {
    effects.iter().find_map(|effect| match effect {
        Effect::Close { error, .. } => error.clone(),
        _ => None,
    })
}
