//! A key that signs records for the tests.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_crdt::NodeId;
use numax_releases::{Action, Content, Hash, Record, Statement, Trust};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, KeyPair};

pub struct Signer(EcdsaKeyPair);

impl Signer {
    pub fn new() -> Self {
        let algorithm = &ECDSA_P256_SHA256_ASN1_SIGNING;
        let random = SystemRandom::new();
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        Self(EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).unwrap())
    }

    fn public_key(&self) -> Vec<u8> {
        let prefix = hex::decode("3059301306072a8648ce3d020106082a8648ce3d030107034200").unwrap();
        [&prefix, self.0.public_key().as_ref()].concat()
    }

    pub fn trust(&self) -> Trust {
        Trust { cluster: Hash::of(b"cluster"), keys: vec![NodeId(Hash::of(&self.public_key()).0)] }
    }

    pub fn sign(&self, statement: Statement) -> Record {
        let sign = |message: &[u8]| self.0.sign(&SystemRandom::new(), message).map(|it| it.as_ref().to_vec());
        statement.sign(self.public_key(), sign).unwrap()
    }
}

/// The component and the policy of a version. All versions have the same policy.
pub fn files(component: &str) -> BTreeMap<Hash, Bytes> {
    [component, "policy"].map(|text| (Hash::of(text.as_bytes()), Bytes::from(text.to_owned()))).into()
}

/// A release of the module `shop`.
pub fn statement(number: u64, component: &str, supersedes: &[&Record]) -> Statement {
    Statement {
        cluster: Hash::of(b"cluster"),
        module: "shop".to_owned(),
        number,
        created_ms: 0,
        supersedes: supersedes.iter().map(|record| record.id()).collect(),
        action: Action::Release(Content {
            component: Hash::of(component.as_bytes()),
            policy: Hash::of(b"policy"),
            policy_signature: None,
            files: BTreeMap::new(),
            variables: BTreeSet::new(),
        }),
    }
}
