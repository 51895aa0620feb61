//! Signed releases of modules, stored in the replicated data.
