//! Values with entries: maps, sets and lists.

use crate::range::{many, pages};
use crate::{IntoValue, Pages, Range, Result, Value, host, named, turn};
use std::collections::BTreeMap;

pub use crate::bindings::imports::numax::runtime::lists::Place;

/// What is the same for values with entries, and for all of a family.
macro_rules! collection {
    ($one:ident, $many:ident, $interface:ident, $entries:literal) => {
        impl $one<'_> {
            #[doc = concat!("The number of ", $entries, ".")]
            pub fn size(&self) -> Result<u64> {
                Ok(host::$interface::size(self.0)?)
            }

            #[doc = concat!("Removes the ", $entries, " within a range, or as many as this turn still takes; false when some are left.")]
            pub fn clear(&self, within: impl Into<Range>) -> Result<bool> {
                Ok(host::$interface::clear(self.0, &within.into())?)
            }

            #[doc = concat!("Removes all ", $entries, " within a range, in as many turns as it takes.")]
            /// Beyond `ops_per_sec` it fails with `quota`; what it has committed stays removed, so call it again later.
            pub fn sweep(&self, within: impl Into<Range>) -> Result {
                let within = within.into();
                while !self.clear(within.clone())? {
                    turn::commit();
                }
                Ok(())
            }
        }

        impl<'k> $many<'k> {
            /// Their keys.
            pub fn keys(&self, within: impl Into<Range>) -> Pages<'k, String> {
                pages!(within.into().below(self.0), |range| host::$interface::keys(range), keys)
            }
        }
    };
}

named! {
    "maps",
    /// Fields, each of which is a value whose last write wins.
    Map,
    /// All maps whose keys begin so.
    Maps
}

collection!(Map, Maps, maps, "fields");

impl<'k> Map<'k> {
    /// A field's value; `None` when there is none.
    pub fn get(&self, field: impl AsRef<str>) -> Result<Option<Value>> {
        Ok(host::maps::get(self.0, field.as_ref())?.map(Value))
    }

    /// The values of these fields, in their order.
    pub fn get_many(
        &self,
        fields: impl IntoIterator<Item = impl Into<String>>,
    ) -> Result<Vec<Option<Value>>> {
        many(fields, |fields| {
            Ok(host::maps::get_many(self.0, fields)?.into_iter().map(|value| value.map(Value)).collect())
        })
    }

    /// Whether a field has a value.
    pub fn contains(&self, field: impl AsRef<str>) -> Result<bool> {
        Ok(host::maps::contains(self.0, field.as_ref())?)
    }

    /// Writes a field.
    ///
    /// # Errors
    /// `Invalid` for a name beyond 8 KiB and a value beyond 1 MiB.
    pub fn set(&self, field: impl AsRef<str>, value: impl IntoValue) -> Result {
        Ok(host::maps::set(self.0, field.as_ref(), &value.into_value()?)?)
    }

    /// Writes a field where there is none. It gives way to any other write, wherever and whenever that was made.
    ///
    /// # Errors
    /// As [`Map::set`].
    pub fn set_default(&self, field: impl AsRef<str>, value: impl IntoValue) -> Result {
        Ok(host::maps::set_default(self.0, field.as_ref(), &value.into_value()?)?)
    }

    /// Removes a field; nothing happens when there is none.
    pub fn remove(&self, field: impl AsRef<str>) -> Result {
        Ok(host::maps::remove(self.0, field.as_ref())?)
    }

    /// Fields with their values.
    pub fn entries(&self, within: impl Into<Range>) -> Pages<'k, (String, Value)> {
        let key = self.0;
        pages!(within.into(), |range| host::maps::entries(key, range), entries, Value)
    }

    /// The whole map.
    pub fn all(&self) -> Result<BTreeMap<String, Value>> {
        self.entries(..).collect()
    }

    /// The whole map, its values read from JSON.
    ///
    /// # Errors
    /// `Json` when one is no JSON of a `T`.
    #[cfg(feature = "json")]
    pub fn json<T: serde::de::DeserializeOwned>(&self) -> Result<BTreeMap<String, T>> {
        let entry =
            |entry: Result<(String, Value)>| entry.and_then(|(field, value)| Ok((field, value.json()?)));
        self.entries(..).map(entry).collect()
    }
}

named! {
    "sets",
    /// Elements, each of them once; adding one wins over removing it at the same time.
    Set,
    /// All sets whose keys begin so.
    Sets
}

collection!(Set, Sets, sets, "elements");

impl<'k> Set<'k> {
    /// Adds an element.
    ///
    /// # Errors
    /// `Invalid` for one beyond 8 KiB.
    pub fn add(&self, element: impl AsRef<str>) -> Result {
        Ok(host::sets::add(self.0, element.as_ref())?)
    }

    /// Removes an element; nothing happens when it is not in the set.
    pub fn remove(&self, element: impl AsRef<str>) -> Result {
        Ok(host::sets::remove(self.0, element.as_ref())?)
    }

    /// Whether an element is in the set.
    pub fn contains(&self, element: impl AsRef<str>) -> Result<bool> {
        Ok(host::sets::contains(self.0, element.as_ref())?)
    }

    /// The elements.
    pub fn entries(&self, within: impl Into<Range>) -> Pages<'k, String> {
        let key = self.0;
        pages!(within.into(), |range| host::sets::entries(key, range), entries)
    }

    /// The whole set, in byte order.
    pub fn all(&self) -> Result<Vec<String>> {
        self.entries(..).collect()
    }
}

named! {
    "lists",
    /// Elements in an order, which keep their ids wherever they stand.
    List,
    /// All lists whose keys begin so.
    Lists
}

collection!(List, Lists, lists, "elements");

impl<'k> List<'k> {
    /// Puts a value there and gives the new element's id.
    ///
    /// # Errors
    /// `Invalid` for a value beyond 1 MiB, and for a neighbour that is no id.
    pub fn insert(&self, place: Place, value: impl IntoValue) -> Result<String> {
        Ok(host::lists::insert(self.0, &place, &value.into_value()?)?)
    }

    /// Moves an element, which keeps its id.
    ///
    /// # Errors
    /// `Invalid` when it is gone or never was.
    #[doc(alias = "move")]
    pub fn move_to(&self, id: impl AsRef<str>, place: Place) -> Result {
        Ok(host::lists::move_(self.0, id.as_ref(), &place)?)
    }

    /// An element's value; `None` when it is gone or never was.
    pub fn get(&self, id: impl AsRef<str>) -> Result<Option<Value>> {
        Ok(host::lists::get(self.0, id.as_ref())?.map(Value))
    }

    /// Writes an element anew, where it stands.
    ///
    /// # Errors
    /// `Invalid` when it is gone or never was.
    pub fn set(&self, id: impl AsRef<str>, value: impl IntoValue) -> Result {
        Ok(host::lists::set(self.0, id.as_ref(), &value.into_value()?)?)
    }

    /// Removes an element; nothing happens when it is gone or never was.
    pub fn remove(&self, id: impl AsRef<str>) -> Result {
        Ok(host::lists::remove(self.0, id.as_ref())?)
    }

    /// Ids with values, in the order of the list.
    pub fn entries(&self, within: impl Into<Range>) -> Pages<'k, (String, Value)> {
        let key = self.0;
        pages!(within.into(), |range| host::lists::entries(key, range), entries, Value)
    }

    /// The whole list: ids with values.
    pub fn all(&self) -> Result<Vec<(String, Value)>> {
        self.entries(..).collect()
    }
}
