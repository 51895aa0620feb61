//! Lists keys page by page. All pages of a listing with values come from one view of the rows, so an export never shows half a batch.

use std::sync::Arc;
use std::time::Duration;

use numax_api_types::problem::unavailable;
use numax_api_types::{KeyPage, KeyQuery, Problem};
use numax_replica::Replica;
use parking_lot::Mutex;
use tokio::task::AbortHandle;

use crate::look;
use crate::store::Store;

/// How long a view waits for the next page. The engine cannot reuse the space of its rows meanwhile.
const TIMEOUT: Duration = Duration::from_secs(600);

/// Exports that can be open at once. A further one replaces the one that has waited longest.
const MAX_OPEN: usize = 32;

const VIEW_CLOSED: &str = "the export cannot continue, because it paused for over ten minutes, the node restarted, or too many \
                           exports are open; export again";

/// The views of the exports that have more pages. A cursor starts with the id of its view.
#[derive(Clone, Default)]
pub struct ExportedFiles(Arc<Mutex<Vec<OpenView>>>);

struct OpenView {
    id: u64,
    rows: Arc<Store>,
    /// The task that closes the view after [`TIMEOUT`].
    timer: AbortHandle,
}

impl Drop for OpenView {
    fn drop(&mut self) {
        self.timer.abort();
    }
}

impl ExportedFiles {
    fn get(&self, id: u64) -> Option<Arc<Store>> {
        self.0.lock().iter().find(|view| view.id == id).map(|view| view.rows.clone())
    }

    /// Blocks, because dropping the last view of replaced rows removes their files.
    fn close(&self, id: u64) {
        let closed = self.0.lock().extract_if(.., |view| view.id == id).next();
        drop(closed);
    }

    /// Keeps a view for another [`TIMEOUT`]. Blocks.
    fn keep(&self, id: u64, rows: Arc<Store>) {
        let views = Arc::downgrade(&self.0);
        let timer = numax_tasks::spawn(async move {
            tokio::time::sleep(TIMEOUT).await;
            if let Some(views) = views.upgrade() {
                let _ = numax_tasks::spawn_blocking(move || Self(views).close(id)).await;
            }
        });
        let mut views = self.0.lock();
        views.retain(|view| view.id != id);
        let evicted = (views.len() >= MAX_OPEN).then(|| views.remove(0));
        views.push(OpenView { id, rows, timer: timer.abort_handle() });
        drop(views);
        drop(evicted);
    }

    /// Drops all views, so that the engine can close its files.
    pub fn clear(&self) {
        self.0.lock().clear();
    }

    /// Blocks.
    fn page(&self, replica: &Replica, mut query: KeyQuery) -> Result<KeyPage, Problem> {
        let (id, rows) = match query.cursor.as_deref().and_then(split_cursor) {
            Some((id, position)) => {
                query.cursor = Some(position);
                (id, self.get(id).ok_or_else(|| Problem::conflict(VIEW_CLOSED))?)
            }
            None => (rand::random(), Arc::new(Store::of(replica, replica.dir())?)),
        };
        let mut page = look::keys(&rows, &query)?;
        match page.next.as_mut().filter(|_| query.values) {
            Some(next) => {
                *next = format!("{id} {next}");
                self.keep(id, rows);
            }
            None => self.close(id),
        }
        Ok(page)
    }
}

/// The id of a cursor's view, and the position in it. Returns `None` for the cursor of a listing without values.
fn split_cursor(cursor: &str) -> Option<(u64, String)> {
    let (id, position) = cursor.split_once(' ')?;
    Some((id.parse().ok()?, position.to_owned()))
}

/// A page of the current keys.
pub async fn list_keys(
    replica: Replica,
    exports: ExportedFiles,
    query: KeyQuery,
) -> Result<KeyPage, Problem> {
    numax_tasks::spawn_blocking(move || exports.page(&replica, query)).await.map_err(unavailable)?
}
