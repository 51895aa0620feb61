//! A shared pointer that keeps the compiler from looking at what it points to.
//!
//! The compiler proves `Send` field by field, and repeats that proof in every method of an async trait. For a type that reaches a
//! wasmtime store, one proof takes about a second. A trait object is `Send` by declaration, so the proof stops there.

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

/// Like `Arc<T>`. Each access costs one indirect call.
pub(crate) struct Opaque<T: 'static>(Arc<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync> Opaque<T> {
    pub(crate) fn new(value: T) -> Opaque<T> {
        Opaque(Arc::new(value))
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        Borrow::<T>::borrow(&*self.0)
    }
}

impl<T> Clone for Opaque<T> {
    fn clone(&self) -> Opaque<T> {
        Opaque(self.0.clone())
    }
}

impl<T: fmt::Debug> fmt::Debug for Opaque<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, formatter)
    }
}
