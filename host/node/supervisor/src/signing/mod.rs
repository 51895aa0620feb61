//! Signed policies: whose signatures a node accepts, and when it insists on one.
//!
//! They protect against somebody who can change a module's files, but neither the node's configuration nor its datastore.
//! All functions here block.

mod serials;

use std::io;
use std::path::{Component, Path, PathBuf};

use numax_config::NodeConfig;
use numax_crdt::NodeId;
use numax_net::identity::{FOLDER, KEY_FILE, signer_of};
use numax_net::{IdentityError, NodeKey};
use numax_policy::Policy;
use numax_policy::signature::{Signed, Statement, path_for};

use serials::Serials;

/// Bytes of a signature file, which has some 600.
const MAX_SIGNATURE: u64 = 64 << 10;

/// Why a module is refused on account of its signature.
#[derive(Debug, thiserror::Error)]
#[error("the signature {} is refused: {reason}", file.display())]
pub struct SignatureError {
    file: PathBuf,
    reason: Box<Reason>,
}

impl SignatureError {
    /// Why the signature is refused, without its path.
    #[must_use]
    pub fn reason(&self) -> String {
        self.reason.to_string()
    }
}

#[derive(Debug, thiserror::Error)]
enum Reason {
    #[error("it does not exist; create it with `numax policy sign`")]
    Absent,
    #[error(
        "it does not exist, but this node has run {0} with a signature; sign the module with `numax policy sign`, or \
         run `numax policy unsign {0}` on this node"
    )]
    Removed(String),
    // Without the parser's excerpt: the file may be a link to a secret.
    #[error("{} is damaged; make it again with `numax policy sign`", .0.display())]
    Malformed(PathBuf),
    #[error("the granted folder {} is a link, which the signature does not cover; grant its target", .0.display())]
    LinkedFolder(PathBuf),
    #[error("it was altered, or not made by the key that it names; make it again with `numax policy sign`")]
    Forged,
    #[error(
        "its key {0} is not this node's; if you trust it, add it to `trusted_keys` under [policy] in numax.toml"
    )]
    Untrusted(NodeId),
    #[error("it is for a module called {0:?}; run the module under that name, or sign it with --name")]
    OtherName(String),
    #[error(
        "the {0} has changed since it was signed; if that is intended, run `numax policy sign` again, or `numax policy unsign` where no signature is required"
    )]
    Changed(&'static str),
    #[error(
        "its serial is {serial}, but this node has accepted a signature with serial {accepted}; to go back to \
         these files, sign them with a higher serial"
    )]
    Superseded { serial: u64, accepted: u64 },
    #[error("{}: {}", .0.display(), .1)]
    Io(PathBuf, io::Error),
    #[error(transparent)]
    Key(#[from] IdentityError),
}

/// A module with its policy, as they were read: what is verified must be the very bytes that run.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    /// The name under which it runs.
    pub name: &'a str,
    /// The contents of its file.
    pub module: &'a [u8],
    /// Its policy.
    pub policy: &'a Policy,
    /// Where the policy's file is. The signature stands beside it.
    pub policy_path: &'a Path,
}

impl Subject<'_> {
    /// Signs it.
    ///
    /// # Errors
    /// If the cryptographic library fails.
    pub fn sign(self, key: &NodeKey, serial: u64) -> Result<Signed, IdentityError> {
        let statement = Statement::about(self.name, serial, self.module, self.policy.signed_text());
        Ok(Signed { signature: key.sign(&statement.message())?, public_key: key.public_key(), statement })
    }
}

/// A signature that a node would accept.
#[derive(Debug)]
pub struct Verified {
    /// The id of the key that made it.
    pub signer: NodeId,
    /// What it says.
    pub signed: Signed,
    file: PathBuf,
}

/// What a node asks of signatures.
#[derive(Debug)]
pub struct Verifier {
    /// Whether a module without a signature is refused.
    pub required: bool,
    trusted: Vec<NodeId>,
    own_key: PathBuf,
    serials: Serials,
}

impl Verifier {
    /// The verifier of a node with this configuration.
    #[must_use]
    pub fn new(config: &NodeConfig) -> Self {
        let identity = config.datastore.value.join(FOLDER);
        Self {
            required: config.require_signature.value,
            trusted: config.trusted_keys.value.clone(),
            own_key: config.tls_key.value.clone().unwrap_or_else(|| identity.join(KEY_FILE)),
            serials: Serials(identity.join("policies")),
        }
    }

    /// Verifies a module's signature, and changes nothing. None: it has no signature and needs none.
    ///
    /// # Errors
    /// A signature that is invalid, untrusted or superseded; an absent one if one is required, or if the node has accepted
    /// one for this name.
    pub fn verify(&self, subject: Subject<'_>) -> Result<Option<Verified>, SignatureError> {
        let file = path_for(subject.policy_path);
        self.check(subject, &file).map_err(|reason| SignatureError { file, reason: Box::new(reason) })
    }

    /// The serial that this node has accepted for the module, if it would refuse this signature for that.
    #[must_use]
    pub fn superseded_by(&self, signed: &Signed) -> Option<u64> {
        match self.serials.is_new(&signed.statement) {
            Err(Reason::Superseded { accepted, .. }) => Some(accepted),
            _ => None,
        }
    }

    /// Records that the module was loaded: earlier signatures for its name are refused from now on.
    ///
    /// # Errors
    /// If that cannot be made durable, or a later signature was accepted meanwhile.
    pub fn accept(&self, verified: Verified) -> Result<(), SignatureError> {
        let recorded = self.serials.record(&verified.signed);
        recorded.map_err(|reason| SignatureError { file: verified.file, reason: Box::new(reason) })
    }

    /// Forgets that a module was signed, so that it may run unsigned. Returns false if the node has accepted no signature for it.
    ///
    /// # Errors
    /// If the record cannot be deleted.
    pub fn forget(&self, module: &str) -> io::Result<bool> {
        self.serials.forget(module)
    }

    fn check(&self, subject: Subject<'_>, file: &Path) -> Result<Option<Verified>, Reason> {
        let Some(signed) = read(file)? else {
            if self.required {
                return Err(Reason::Absent);
            }
            return if self.serials.has(subject.name) {
                Err(Reason::Removed(subject.name.to_owned()))
            } else {
                Ok(None)
            };
        };
        let stated = &signed.statement;
        let signer =
            signer_of(&signed.public_key, &stated.message(), &signed.signature).ok_or(Reason::Forged)?;
        if !self.trusts(signer)? {
            return Err(Reason::Untrusted(signer));
        }
        let actual =
            Statement::about(subject.name, stated.serial, subject.module, subject.policy.signed_text());
        if actual.module != stated.module {
            return Err(Reason::OtherName(stated.module.clone()));
        }
        if actual != *stated {
            return Err(Reason::Changed(if actual.policy_sha256 == stated.policy_sha256 {
                "module"
            } else {
                "policy"
            }));
        }
        // For the message: what holds when links come and go meanwhile is how the folders are opened.
        for folder in subject.policy.fs() {
            let path: PathBuf = folder.path().components().collect();
            let steps = folder.host.components().filter(|part| *part != Component::CurDir).count();
            if let Some(link) = path.ancestors().take(steps).find(|step| step.is_symlink()) {
                return Err(Reason::LinkedFolder(link.to_owned()));
            }
        }
        self.serials.is_new(stated)?;
        Ok(Some(Verified { signer, signed, file: file.to_owned() }))
    }

    fn trusts(&self, signer: NodeId) -> Result<bool, IdentityError> {
        Ok(self.trusted.contains(&signer)
            || self.own_key.exists() && NodeKey::from_file(&self.own_key)?.id() == signer)
    }
}

fn read(file: &Path) -> Result<Option<Signed>, Reason> {
    match numax_os::files::read_regular(file, MAX_SIGNATURE) {
        Ok(bytes) => Ok(Some(
            Signed::parse(&numax_text::decode(&bytes).lossy(), &file.display().to_string())
                .map_err(|_| Reason::Malformed(file.to_owned()))?,
        )),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Reason::Io(file.to_owned(), error)),
    }
}
