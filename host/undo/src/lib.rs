//! Plans the writes that take back the changes of a period.
