//! Invitations, and tokens that must not work.

use std::time::Duration;

use numax_net::{
    Credentials, NetConfig, PeerAddr, TlsFiles,
    ca::{Authority, IssueOptions},
    join::{Invitation, InviteOptions, Token, join},
};

use crate::support::{Cluster, DAY, Node};

/// An invitation for two nodes that is being served.
async fn invite(cluster: &Cluster, lifetime: Duration, peers: &[PeerAddr]) -> (PeerAddr, Vec<Token>) {
    let options = InviteOptions {
        listen: ([127, 0, 0, 1], 0).into(),
        nodes: 2,
        lifetime,
        cluster: "shop".parse().ok(),
        peers: peers.to_vec(),
        certificate: IssueOptions::default(),
    };
    let mut invitation = Invitation::new(Authority::open(&cluster.ca()).unwrap(), options).await.unwrap();
    let given = (invitation.address().into(), invitation.unused());
    // Beyond its end too, so that the port stays this test's and an expired token meets the inviter's own check.
    tokio::spawn(async move {
        loop {
            invitation.serve().await;
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    });
    given
}

#[tokio::test]
async fn a_node_that_joined_has_all_it_needs() {
    let cluster = Cluster::new();
    let mut first = Node::start(NetConfig { cluster: "shop".parse().unwrap(), ..cluster.config("first") });
    let lost = cluster.credentials("lost").node_id();
    Authority::open(&cluster.ca()).unwrap().revoke(lost).unwrap();
    let (address, tokens) = invite(&cluster, DAY, &[first.at()]).await;
    let _silent = tokio::net::TcpStream::connect(address.to_string()).await.unwrap();

    let error = join(&address, &tokens[0], &cluster.datastore("lost")).await.unwrap_err();
    assert!(error.to_string().contains("is revoked"), "{error}");

    let datastore = cluster.datastore("new");
    let joined = join(&address, &tokens[0].to_string().parse().unwrap(), &datastore).await.unwrap();
    let credentials = Credentials::from_files(&datastore, &TlsFiles::default()).unwrap();
    let new = Node::start(NetConfig { cluster: joined.cluster, ..NetConfig::new(credentials) });
    assert!(new.net.is_revoked(lost));
    let _new = new.dialling(&joined.peers);
    assert_eq!(first.up().await.1, joined.node);
}

#[tokio::test]
async fn tokens_that_are_wrong_used_expired_or_foreign() {
    let cluster = Cluster::new();
    let foreign = Cluster::new();
    let (address, tokens) = invite(&cluster, DAY, &[]).await;
    let (over, expired) = invite(&cluster, Duration::ZERO, &[]).await;
    let (elsewhere, foreign_tokens) = invite(&foreign, DAY, &[]).await;
    let user = join(&address, &tokens[0], &cluster.datastore("user")).await.unwrap().node;
    assert_eq!(join(&address, &tokens[0], &cluster.datastore("user")).await.unwrap().node, user);
    let prolonged = format!("{}0", expired[0]).parse().unwrap();
    for (address, token, text) in [
        (&address, &expired[0], "the token is wrong"),
        (&address, &tokens[0], &format!("the token was used already, by node {user}")),
        (&over, &prolonged, "the token has expired"),
        (&address, &foreign_tokens[0], "the token belongs to a different authority"),
    ] {
        let error = join(address, token, &cluster.datastore("new")).await.unwrap_err();
        assert!(error.to_string().contains(text), "{text}: {error}");
        assert!(!Credentials::present(&cluster.datastore("new")));
    }
    let error = join(&elsewhere, &foreign_tokens[0], &cluster.datastore("user")).await.unwrap_err();
    assert!(error.to_string().contains("join with a new datastore"), "{error}");
    join(&address, &tokens[1], &cluster.datastore("new")).await.unwrap();
}
