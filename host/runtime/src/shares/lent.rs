//! Answers, batches and buffers count in a module's share, as its instances do.

use super::Shares;
use crate::error::RunError;
use crate::grant::{ModuleGrant, Quota};
use crate::wired::Wired;
use std::sync::Arc;

/// Memory that the host holds on a module's behalf; free again when this is dropped.
pub(crate) struct Lent {
    pub(super) shares: Arc<Shares>,
    pub(super) grant: Arc<ModuleGrant>,
    bytes: u64,
    /// Bytes that it holds without counting them.
    free: u64,
    wired: Wired,
}

impl Lent {
    pub(crate) fn nothing(shares: Arc<Shares>, grant: Arc<ModuleGrant>, instance: &Wired) -> Lent {
        Lent { shares, grant, bytes: 0, free: 0, wired: instance.for_host() }
    }

    /// Nothing yet, for the same module.
    pub(crate) fn another(&self) -> Lent {
        self.another_with(self.free)
    }

    /// The same, with so many bytes for free.
    pub(crate) fn another_with(&self, free: u64) -> Lent {
        Lent {
            shares: self.shares.clone(),
            grant: self.grant.clone(),
            bytes: 0,
            free,
            wired: self.wired.for_host(),
        }
    }

    /// The error of a run for which it could not grow.
    pub(crate) fn used_up(&self) -> RunError {
        self.shares.used_up()
    }

    /// What it would have to take to hold so many bytes.
    pub(crate) fn short_of(&self, bytes: u64) -> u64 {
        bytes.saturating_sub(self.free + self.bytes)
    }

    /// Holds so many bytes from now on. False, and as before, if that is more than the module gets.
    pub(crate) fn resize(&mut self, bytes: u64) -> bool {
        let bytes = bytes.saturating_sub(self.free);
        if bytes < self.bytes {
            self.shares.give_back_memory(&self.grant, self.bytes - bytes);
            self.wired.shrink(bytes);
        } else if bytes > self.wired.most() {
            self.grant.exceeded(Quota::NodeMemory);
            return false;
        } else if bytes > self.bytes
            && !self.wired.grow(bytes, || self.shares.take_host_memory(&self.grant, bytes - self.bytes))
        {
            return false;
        }
        self.bytes = bytes;
        true
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        self.resize(0);
    }
}
