//! `live.edit`, with editors on Yrs.

use super::client::{Connection, UPGRADE, open, start};
use crate::node::{Elsewhere, Node, key};
use crate::server::Server;
use bytes::Bytes;
use numax_yjs_protocols::Frame;
use yrs::sync::{Message, SyncMessage};
use yrs::updates::{decoder::Decode, encoder::Encode};
use yrs::{Doc, GetString, ReadTxn, Text, Transact, Update};

pub struct Editor {
    doc: Doc,
    pub socket: Connection,
}

/// Appends to the text, and returns the update.
fn append(doc: &Doc, chunk: &str) -> Bytes {
    let text = doc.get_or_insert_text("text");
    let mut transaction = doc.transact_mut();
    text.push(&mut transaction, chunk);
    transaction.encode_update_v1().into()
}

pub fn stored(node: &Node) -> String {
    node.draft().text_read(&key("paper")).unwrap()
}

impl Editor {
    pub async fn join(server: &Server, path: &str, doc: Doc) -> Editor {
        let mut editor = Editor { doc, socket: open(server, path, UPGRADE).await };
        editor.sync().await;
        editor
    }

    /// When this returns, the server has handled all earlier messages.
    pub async fn sync(&mut self) {
        let vector = self.doc.transact().state_vector();
        self.send(SyncMessage::SyncStep1(vector)).await;
        while !matches!(self.step().await, Message::Sync(SyncMessage::SyncStep2(_))) {}
    }

    async fn send(&mut self, message: SyncMessage) {
        self.socket.send(Message::Sync(message).encode_v1()).await;
    }

    async fn step(&mut self) -> Message {
        let message = Message::decode_v1(&self.socket.receive().await.unwrap()).unwrap();
        match &message {
            Message::Sync(SyncMessage::SyncStep1(vector)) => {
                let update = self.doc.transact().encode_state_as_update_v1(vector);
                self.send(SyncMessage::SyncStep2(update)).await;
            }
            Message::Sync(SyncMessage::SyncStep2(update) | SyncMessage::Update(update)) => {
                self.doc.transact_mut().apply_update(Update::decode_v1(update).unwrap()).unwrap();
            }
            _ => {}
        }
        message
    }

    pub async fn write(&mut self, chunk: &str) {
        self.send(SyncMessage::Update(append(&self.doc, chunk).into())).await;
    }

    fn text(&self) -> String {
        self.doc.get_or_insert_text("text").get_string(&self.doc.transact())
    }

    async fn wait_for(&mut self, text: &str) {
        while self.text() != text {
            self.step().await;
        }
    }
}

#[tokio::test]
async fn editors_converge_with_offline_edits_and_other_nodes() {
    let node = Node::new();
    let offline = Doc::new();
    let server = start(&node).await;
    append(&offline, "offline ");
    let mut editors =
        [Editor::join(&server, "doc", Doc::new()).await, Editor::join(&server, "doc", offline).await];
    for chunk in ["a", "b", &"c".repeat(100_000), "d"] {
        for editor in &mut editors {
            editor.write(chunk).await;
        }
    }
    for editor in &mut editors {
        editor.sync().await;
    }
    Elsewhere::new().write(&node, |draft| draft.text_insert(&key("paper"), 0, "far").unwrap()).await;
    node.write(|draft| draft.text_remove(&key("paper"), 1, 5).unwrap()).await;
    assert_eq!(stored(&node).len(), 8 + 2 * 100_003 + 3 - 5);
    for editor in &mut editors {
        editor.wait_for(&stored(&node)).await;
    }
}

#[tokio::test]
async fn an_edit_after_a_gap_is_recovered_and_a_reconnect_writes_nothing() {
    let mut node = Node::new();
    let server = start(&node).await;
    let mut editor = Editor::join(&server, "doc", Doc::new()).await;
    append(&editor.doc, "unsent ");
    editor.write("sent").await;
    editor.step().await;
    editor.sync().await;
    assert_eq!(stored(&node), "unsent sent");
    node.write(|draft| draft.text_remove(&key("paper"), 0, 2).unwrap()).await;
    editor.wait_for("sent sent").await;
    node.pending().await;
    Editor::join(&server, "doc", editor.doc).await.sync().await;
    assert!(node.pending().await.is_empty());
}

#[tokio::test]
async fn bad_input_closes_only_its_connection_and_changes_nothing() {
    let node = Node::new();
    let server = start(&node).await;
    let mut good = Editor::join(&server, "doc", Doc::new()).await;
    good.write("kept").await;
    let doc = Doc::new();
    let first = append(&doc, "first");
    let second = append(&doc, "second");
    let own_parent = Bytes::from_static(&[1, 1, 1, 0, 7, 0, 1, 0, 1, 0]);
    for (message, code, reason) in [
        (Bytes::new(), 4400, "not a y-websocket message"),
        ("hello".into(), 4400, "not a y-websocket message"),
        (Frame::Update(first.clone()).encode().slice(..6), 4400, "not a y-websocket message"),
        (Frame::Update("junk".into()).encode(), 4400, "Yjs update"),
        (Frame::Update(first.slice(..first.len() - 3)).encode(), 4400, "Yjs update"),
        (Frame::SyncRequest("junk".into()).encode(), 4400, "state vector"),
        (Frame::SyncResponse(second).encode(), 4400, "builds on edits"),
        (Frame::Update(own_parent).encode(), 4400, "cycle"),
        (vec![0; (32 << 20) + 1].into(), 4413, "33554432 bytes"),
    ] {
        let mut socket = open(&server, "doc", UPGRADE).await;
        socket.send(message).await;
        let close = socket.closed().await;
        assert!(close.0 == code && close.1.contains(reason), "{close:?} is not {code} {reason}");
    }
    good.write("!").await;
    good.sync().await;
    assert_eq!(stored(&node), "kept!");
}

#[tokio::test]
async fn a_large_update_is_taken_and_a_full_document_refuses_more() {
    let node = Node::new();
    let server = start(&node).await;
    let mut editor = Editor::join(&server, "doc", Doc::new()).await;
    editor.write(&"x".repeat(5 << 20)).await;
    editor.sync().await;
    // The node may send the first client the whole document, and this test cannot read while it writes.
    let update = Frame::Update(append(&editor.doc, &"x".repeat(28 << 20)));
    let mut socket = open(&server, "doc", UPGRADE).await;
    socket.send(update.encode()).await;
    assert_eq!(socket.closed().await.0, 4413);
    assert_eq!(stored(&node).len(), 5 << 20);
}

#[tokio::test]
async fn a_read_only_client_follows_and_is_closed_when_it_types() {
    let node = Node::new();
    let server = start(&node).await;
    let mut viewer = Editor::join(&server, "view", Doc::new()).await;
    node.write(|draft| draft.text_insert(&key("paper"), 0, "a text").unwrap()).await;
    node.write(|draft| draft.text_remove(&key("paper"), 0, 2).unwrap()).await;
    viewer.wait_for("text").await;
    let known = viewer.doc.transact().encode_state_as_update_v1(&Default::default());
    viewer.send(SyncMessage::Update(known)).await;
    viewer.sync().await;
    viewer.write("!").await;
    assert_eq!(viewer.socket.closed().await.0, 4403);
    Editor::join(&server, "view", viewer.doc).await.sync().await;
    assert_eq!(stored(&node), "text");
}
