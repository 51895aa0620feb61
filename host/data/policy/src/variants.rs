//! Variants of a policy for the nodes of unit tests. They keep the text of the original.

use crate::capability::{Access, Values};
use crate::policy::{Policy, Quotas};
use crate::queues::{Queue, is_name};

impl Policy {
    /// The same policy with the tables, the database and the queues of another one.
    #[must_use]
    pub fn with_declarations_of(self, other: &Policy) -> Policy {
        Policy {
            tables: other.tables.clone(),
            database: other.database.clone(),
            queues: other.queues.clone(),
            ..self
        }
    }

    /// The same policy with a queue that has the default settings, unless the name is declared or not valid.
    #[must_use]
    pub fn with_queue(mut self, name: &str) -> Policy {
        if is_name(name)
            && let Err(place) = self.queues.binary_search_by(|queue| queue.name.as_str().cmp(name))
        {
            self.queues.insert(place, Queue::new(name));
        }
        self
    }

    /// The same policy without `storage.copies` and the quotas on rates, whose effect depends on the speed of the machine.
    #[must_use]
    pub fn without_rates(self) -> Policy {
        let quotas = Quotas {
            ops_per_sec: None,
            bytes_written_per_sec: None,
            bytes_sent_per_sec: None,
            ..self.quotas
        };
        Policy { quotas, copies: None, ..self }
    }

    /// The same policy without the grant of a family, or without `locks`, `cluster` or `messaging`. None for any other name.
    #[must_use]
    pub fn without(mut self, grant: &str) -> Option<Policy> {
        match grant {
            "locks" => self.locks = false,
            "cluster" => self.cluster = false,
            "messaging" => {
                self.publish.clear();
                self.subscribe.clear();
            }
            family => {
                let index = Values::ALL.iter().position(|values| values.name() == family)?;
                *self.access.get_mut(index)? = Access::default();
            }
        }
        Some(self)
    }
}
