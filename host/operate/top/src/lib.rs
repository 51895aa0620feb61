//! `numax top`: a terminal UI for a running node. It uses nothing but `/api/v1`.
//!
//! `data` fetches what a view needs, `app` holds the state and handles keys, and `screen` draws it. Only this file and
//! `data` perform I/O.

#![forbid(unsafe_code)]

mod app;
mod data;
mod screen;
#[cfg(test)]
mod tests;

use std::io;
use std::pin::pin;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use numax_admin::Client;
use ratatui::DefaultTerminal;
use ratatui::crossterm::event::{self, Event, KeyEventKind};
use tokio::sync::mpsc;

use app::App;
use data::Request;

const REFRESH: Duration = Duration::from_secs(1);
/// The wait before fetching after a key press, so that a held key does not flood the node.
const DEBOUNCE: Duration = Duration::from_millis(50);

/// Runs until the user quits or `stop` completes. The terminal is restored in every case, also after a panic.
///
/// `reconnect` is called after a failed request, because a restarted node may have a new token.
///
/// # Errors
/// The terminal cannot be used.
pub async fn run(
    client: Client,
    reconnect: impl AsyncFn() -> Option<Client>,
    stop: impl Future,
) -> io::Result<()> {
    let shown = async { show(ratatui::try_init()?, client, reconnect).await };
    let result = tokio::select! {
        result = shown => result,
        _ = stop => Ok(()),
    };
    result.and(ratatui::try_restore())
}

async fn show(
    mut terminal: DefaultTerminal,
    mut client: Client,
    reconnect: impl AsyncFn() -> Option<Client>,
) -> io::Result<()> {
    let has_colour = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let mut app = App::default();
    let mut events = read_events()?;
    let mut actions = FuturesUnordered::new();
    let fetch = async |client: Client, request: Request, delay| {
        tokio::time::sleep(delay).await;
        let result = request.fetch(&client).await;
        let renewed = if result.is_err() { reconnect().await } else { None };
        (result, renewed.unwrap_or(client))
    };
    let mut fetching = pin!(fetch(client.clone(), app.request(), Duration::ZERO));
    while !app.has_quit {
        terminal.draw(|frame| screen::draw(frame, &mut app, has_colour))?;
        let before = app.request();
        let mut delay = None;
        tokio::select! {
            event = events.recv() => match event.transpose()? {
                Some(Event::Key(key)) if key.kind != KeyEventKind::Release => app.press(key),
                Some(_) => {}
                None => break,
            },
            (result, current) = &mut fetching => {
                app.update(result);
                (client, delay) = (current, Some(REFRESH));
            }
            Some(notice) = actions.next() => (app.notice, delay) = (notice, Some(Duration::ZERO)),
            () = tokio::time::sleep(REFRESH) => {}
        }
        actions.extend(app.action.take().map(|action| action.perform(client.clone())));
        if let Some(delay) = (app.request() != before).then_some(DEBOUNCE).or(delay) {
            fetching.set(fetch(client.clone(), app.request(), delay));
        }
    }
    Ok(())
}

/// Reads the terminal on a thread, which ends with the process.
fn read_events() -> io::Result<mpsc::Receiver<io::Result<Event>>> {
    let (sender, events) = mpsc::channel(16);
    std::thread::Builder::new().spawn(move || while sender.blocking_send(event::read()).is_ok() {})?;
    Ok(events)
}
