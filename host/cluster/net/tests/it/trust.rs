//! Trust that changes while nodes run, and names that keep clusters apart.

use std::{fs, time::SystemTime};

use numax_harness::nonblocking::until;
use numax_net::{
    ClusterName, NetConfig, NetEvent, REVOKED_FILE,
    ca::{self, Authority, IssueOptions},
};

use crate::{
    rogue::{READY, Rogue},
    support::{Cluster, DAY, Node, issue_expired, issue_for_a_day, over_both},
};

over_both!(
    clusters_of_two_names_say_which_two_met,
    a_revocation_is_passed_on_ends_links_and_outlasts_a_restart,
    a_renewed_certificate_counts_on_the_link_that_is_up,
    a_link_ends_when_its_peer_is_taken_off_the_list,
);

async fn clusters_of_two_names_say_which_two_met(cluster: Cluster) {
    let named =
        |name: &str| Node::start(NetConfig { cluster: name.parse().unwrap(), ..cluster.config(name) });
    let mut shop = named("shop");
    let mut blog = named("blog");
    assert_ne!(shop.net.cluster_id(), blog.net.cluster_id());
    blog.keep(shop.at());
    for (node, text) in
        [(&mut shop, "`blog` and this node to `shop`"), (&mut blog, "`shop` and this node to `blog`")]
    {
        let NetEvent::Report(report) = node.next().await else { panic!("they met") };
        assert!(report.to_string().contains(text), "{report}");
    }
}

#[test]
fn a_datastore_keeps_the_first_name_that_it_gets() {
    let cluster = Cluster::new();
    cluster.credentials("a");
    let keep = |name: &str| name.parse::<ClusterName>().unwrap().keep_in(&cluster.datastore("a"));
    keep("production").unwrap();
    keep("production").unwrap();
    let error = keep("staging").unwrap_err().to_string();
    assert!(error.contains("belongs to cluster `production`, not to `staging`"), "{error}");
}

async fn a_revocation_is_passed_on_ends_links_and_outlasts_a_restart(cluster: Cluster) {
    let mut hub = cluster.start("hub");
    let _told = cluster.dialer("told", &[hub.at()]);
    let mut lost = cluster.dialer("lost", &[hub.at()]);
    lost.up().await;
    let authority = Authority::open(&cluster.ca()).unwrap();
    authority.revoke(lost.id()).unwrap();
    authority.hand_revoked_to(&cluster.datastore("told")).unwrap();
    let revoked = format!("node {} is revoked", lost.id());
    assert!(hub.down().await.1.to_string().contains(&revoked));
    assert!(lost.down().await.1.to_string().contains(&revoked));
    assert!(lost.net.own_revocation().is_revoked() && !hub.net.own_revocation().is_revoked());

    // A node that was not there hears of it with its first link.
    let late = cluster.dialer("late", &[hub.at()]);
    until("the revocation arrives", || late.net.is_revoked(lost.id())).await;

    // It is saved in the background, and a disk may take longer than a shutdown waits.
    let id = ca::show(&cluster.ca()).unwrap().node.short();
    until("the revocation is stored", || {
        cluster.datastore(&format!("hub/identity/revoked-by-{id}.txt")).exists()
    })
    .await;
    let mut restarted = cluster.start("hub");
    lost.keep(restarted.at());
    restarted.says(&revoked).await;
    lost.says("this node is revoked").await;

    let renewed = authority.renew(&cluster.datastore("lost/identity/cert.pem"), DAY).unwrap_err();
    let issued =
        ca::issue(&cluster.ca(), &cluster.datastore("lost"), &IssueOptions::default(), None).unwrap_err();
    assert!(renewed.to_string().contains(&revoked) && issued.to_string().contains(&revoked));
}

#[tokio::test]
async fn only_the_authority_revokes() {
    let cluster = Cluster::new();
    let foreign = Cluster::new();
    let mut server = cluster.start("server");
    let victim = cluster.credentials("victim").node_id();
    let foreign_authority = Authority::open(&foreign.ca()).unwrap();
    let forged = fs::read(foreign_authority.revoke(victim).unwrap()).unwrap();
    let error = foreign_authority.hand_revoked_to(&cluster.datastore("server")).unwrap_err();
    assert!(error.to_string().contains("another authority"), "{error}");

    fs::rename(foreign.ca().join(REVOKED_FILE), cluster.datastore("server/identity").join(REVOKED_FILE))
        .unwrap();
    server.says("revoked.txt:1: this revocation is not signed by the cluster's authority").await;
    let _rogue = tells(&cluster, &server, 2, &forged).await;
    assert!(server.down().await.1.to_string().contains("not signed by the cluster's authority"));
    assert!(!server.net.is_revoked(victim));
}

#[tokio::test]
async fn the_certificate_of_another_node_prolongs_no_link() {
    use rustls::pki_types::{CertificateDer, pem::PemObject};
    let cluster = Cluster::new();
    let mut server = cluster.start("server");
    let other = CertificateDer::from_pem_file(cluster.datastore("server/identity/cert.pem")).unwrap();
    let _rogue = tells(&cluster, &server, 3, &framed(&other)).await;
    assert!(server.down().await.1.to_string().contains("but expected"));
}

/// A certified node sends one frame on the link's own stream.
async fn tells(
    cluster: &Cluster,
    server: &Node,
    kind: u8,
    body: &[u8],
) -> (quinn::Endpoint, quinn::SendStream) {
    cluster.credentials("mad");
    let mad = cluster.datastore("mad");
    let (endpoint, connection) = Rogue::with(&mad, &mad).dial(server.addr()).await;
    let mut stream = connection.unwrap().open_uni().await.unwrap();
    stream.write_all(&[READY, &framed(&[&[kind], body].concat())].concat()).await.unwrap();
    (endpoint, stream)
}

fn framed(bytes: &[u8]) -> Vec<u8> {
    [&u32::try_from(bytes.len()).unwrap().to_be_bytes(), bytes].concat()
}

async fn a_renewed_certificate_counts_on_the_link_that_is_up(cluster: Cluster) {
    let mut server = cluster.start("server");
    let mut node = cluster.dialer("node", &[server.at()]);
    let (link, ..) = server.up().await;
    let authority = Authority::open(&cluster.ca()).unwrap();
    let file = cluster.datastore("node/identity/cert.pem");
    assert_eq!(authority.renew(&file, DAY * 29 + DAY / 2).unwrap().node, node.id());
    node.says("this node: its certificate expires within 30 days: renew it with `numax ca renew`").await;
    server.says(&format!("peer {}: its certificate expires within 30 days", node.id().short())).await;

    authority.renew(&file, DAY * 900).unwrap();
    let ends = ca::inspect(&file).unwrap().not_after;
    until("the link has the new certificate", || server.net.links()[0].certificate_ends == Some(ends)).await;
    assert_eq!(server.net.links()[0].link, link);

    fs::write(&file, "garbage").unwrap();
    node.says("holds no usable certificate").await;
    assert_eq!(node.net.certificate_ends(), ends);
}

#[test]
fn an_ended_certificate_is_renewed_and_a_foreign_one_is_not() {
    let cluster = Cluster::new();
    let foreign = Cluster::new();
    issue_expired(&cluster.ca(), &cluster.datastore("late"));
    let file = cluster.datastore("late/identity/cert.pem");
    let error = Authority::open(&foreign.ca()).unwrap().renew(&file, DAY).unwrap_err();
    assert!(error.to_string().contains("not valid under the authority"), "{error}");
    Authority::open(&cluster.ca()).unwrap().renew(&file, DAY).unwrap();
    assert!(ca::inspect(&file).unwrap().valid_for().is_some());
}

#[tokio::test]
async fn a_certificate_that_is_not_valid_yet() {
    let cluster = Cluster::new();
    let mut server = cluster.start("server");
    let early = cluster.datastore("early");
    issue_for_a_day(&cluster.ca(), &early, SystemTime::now() + DAY);
    let _rogue = Rogue::with(&early, &early).dial(server.addr()).await;
    server.says("not valid yet: compare the clocks").await;
}

async fn a_link_ends_when_its_peer_is_taken_off_the_list(cluster: Cluster) {
    let mut server = cluster.start("server");
    let mut node = cluster.dialer("node", &[server.at()]);
    tokio::join!(server.up(), node.up());
    server.net.allow_only(&[]);
    assert!(server.down().await.1.to_string().contains("not on the list of allowed peers"));
    node.says("the peer refused this node").await;
    server.net.allow_only(&[node.id()]);
    server.up().await;
}
