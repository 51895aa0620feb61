//! The past states of a datastore.
