//! The state of the UI, and what each key does to it.

use numax_api_types::format::now_ms;
use numax_api_types::views::Overview;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use crate::data::{Action, Data, Request, View};

/// The rows that Page Up and Page Down move by.
const PAGE: isize = 10;

/// What has the keyboard.
#[derive(Debug, Default, PartialEq)]
pub(crate) enum Mode {
    #[default]
    List,
    /// The details of the selected row fill the screen.
    Detail,
    Help,
    Problems,
    /// A line that is being typed after `/` or `:`.
    Prompt(char, String),
    Confirm(Action),
}

#[derive(Default)]
pub(crate) struct App {
    pub view: View,
    pub mode: Mode,
    pub overview: Option<Overview>,
    pub data: Data,
    pub selected: usize,
    /// The first visible line of a full-screen text.
    pub scroll: usize,
    pub filter: String,
    /// The cursors that lead to the current page of values.
    pub cursors: Vec<String>,
    pub logs_of: Option<String>,
    pub is_paused: bool,
    /// When the node last responded, in Unix milliseconds.
    pub responded_ms: Option<u64>,
    /// Why the last request failed.
    pub failure: Option<String>,
    pub notice: Option<String>,
    /// The event loop takes and performs this.
    pub action: Option<Action>,
    pub has_quit: bool,
}

impl App {
    pub(crate) fn request(&self) -> Request {
        let value =
            if let Data::Values(page, _) = &self.data { page.values.get(self.selected) } else { None };
        Request {
            view: self.view,
            filter: self.filter.clone(),
            cursor: self.cursors.last().cloned().unwrap_or_default(),
            value: value.map(|value| (value.family.clone(), value.key.clone())),
            logs_of: self.logs_of.clone(),
        }
    }

    /// Takes a response. After a failure the old data stays on the screen.
    pub(crate) fn update(&mut self, response: Result<(Overview, Data), String>) {
        self.failure = response.as_ref().err().cloned();
        let Ok((overview, data)) = response else { return };
        (self.overview, self.responded_ms) = (Some(overview), Some(now_ms()));
        let is_feed = matches!(data, Data::Operations(_) | Data::Logs(_));
        if self.is_paused || is_feed && self.mode == Mode::Detail {
            return;
        }
        if matches!((&self.data, &data), (Data::Loading, Data::Convergence(found, _)) if found.is_stale()) {
            self.start(Action::Compare);
        }
        // The top of a feed stays on the newest entry.
        if !(is_feed && self.selected == 0) {
            let old = self.data.row_ids();
            let new = data.row_ids();
            let nearest = self.selected.min(new.len().saturating_sub(1));
            self.selected = new.iter().position(|id| Some(id) == old.get(self.selected)).unwrap_or(nearest);
        }
        self.data = data;
    }

    pub(crate) fn press(&mut self, key: KeyEvent) {
        self.notice = None;
        let code = match (key.modifiers == KeyModifiers::CONTROL, key.code) {
            (true, KeyCode::Char('f')) => KeyCode::PageDown,
            (true, KeyCode::Char('b')) => KeyCode::PageUp,
            (true, KeyCode::Char('h')) => KeyCode::Backspace,
            (true, code) => {
                self.has_quit = code == KeyCode::Char('c');
                return;
            }
            (false, code) => code,
        };
        match std::mem::take(&mut self.mode) {
            Mode::Prompt(kind, text) => self.edit(kind, text, code),
            Mode::Confirm(action) if code == KeyCode::Char('y') => self.start(action),
            Mode::Confirm(_) => {}
            mode => {
                self.mode = mode;
                self.navigate(code);
            }
        }
    }

    fn edit(&mut self, kind: char, mut text: String, code: KeyCode) {
        match code {
            KeyCode::Esc => return,
            KeyCode::Enter if kind == '/' => return self.set_filter(text),
            KeyCode::Enter => return self.run_command(&text.to_lowercase()),
            KeyCode::Backspace => _ = text.pop(),
            KeyCode::Char(letter) => text.push(letter),
            _ => {}
        }
        self.mode = Mode::Prompt(kind, text);
    }

    fn run_command(&mut self, command: &str) {
        match View::ALL.into_iter().find(|view| view.name().to_lowercase().starts_with(command)) {
            Some(view) => self.open(view),
            None if "quit".starts_with(command) => self.has_quit = true,
            None => self.notice = Some(format!("There is no view {command:?}. Press ? for help.")),
        }
    }

    fn navigate(&mut self, code: KeyCode) {
        let view_after = |steps: usize| View::ALL[(self.view as usize + steps) % View::ALL.len()];
        match code {
            KeyCode::Char('q') => self.has_quit = true,
            KeyCode::Char(digit @ '1'..='6') => self.open(View::ALL[digit as usize - '1' as usize]),
            KeyCode::Tab | KeyCode::Right => self.open(view_after(1)),
            KeyCode::BackTab | KeyCode::Left => self.open(view_after(View::ALL.len() - 1)),
            KeyCode::Char('j') | KeyCode::Down => self.move_by(1),
            KeyCode::Char('k') | KeyCode::Up => self.move_by(-1),
            KeyCode::PageDown => self.move_by(PAGE),
            KeyCode::PageUp => self.move_by(-PAGE),
            KeyCode::Char('G') | KeyCode::End => self.move_by(isize::MAX),
            KeyCode::Char('g') | KeyCode::Home => self.move_by(isize::MIN),
            KeyCode::Enter | KeyCode::Char('d') if !self.data.row_ids().is_empty() => {
                (self.mode, self.scroll) = (Mode::Detail, 0)
            }
            KeyCode::Char('?') => (self.mode, self.scroll) = (Mode::Help, 0),
            KeyCode::Char('!') => (self.mode, self.scroll) = (Mode::Problems, 0),
            KeyCode::Char(':') => self.mode = Mode::Prompt(':', String::new()),
            KeyCode::Char('/') if matches!(self.view, View::Values | View::Operations | View::Modules) => {
                self.mode = Mode::Prompt('/', String::new());
            }
            KeyCode::Char(' ') => self.is_paused = !self.is_paused,
            KeyCode::Char('c') => {
                self.open(View::Convergence);
                self.start(Action::Compare);
            }
            KeyCode::Esc if self.mode != Mode::List => self.mode = Mode::List,
            KeyCode::Esc if self.logs_of.is_some() => self.set_filter(self.filter.clone()),
            KeyCode::Esc if !self.filter.is_empty() => self.set_filter(String::new()),
            KeyCode::Char(letter) => self.press_in_view(letter),
            _ => {}
        }
    }

    fn press_in_view(&mut self, letter: char) {
        let module =
            if let Data::Modules(modules, _) = &self.data { modules.get(self.selected) } else { None };
        match (letter, &self.data, module) {
            ('n', Data::Values(page, _), _) if page.next.is_some() => {
                self.cursors.extend(page.next.clone());
                self.clear();
            }
            ('p', ..) if !self.cursors.is_empty() => {
                self.cursors.pop();
                self.clear();
            }
            ('l', _, Some(module)) => {
                self.logs_of = Some(module.name.clone());
                self.clear();
            }
            ('r', _, Some(module)) => {
                self.mode = Mode::Confirm(Action::Module("reload", module.name.clone()))
            }
            ('s', _, Some(module)) => {
                let verb = if module.state == "stopped" { "start" } else { "stop" };
                self.mode = Mode::Confirm(Action::Module(verb, module.name.clone()));
            }
            _ => {}
        }
    }

    fn move_by(&mut self, rows: isize) {
        if self.mode == Mode::List {
            self.selected =
                self.selected.saturating_add_signed(rows).min(self.data.row_ids().len().saturating_sub(1));
        } else {
            self.scroll = self.scroll.saturating_add_signed(rows);
        }
    }

    fn start(&mut self, action: Action) {
        self.notice = Some(format!("Running {} …", action.command()));
        self.action = Some(action);
    }

    fn open(&mut self, view: View) {
        self.view = view;
        self.set_filter(String::new());
    }

    fn set_filter(&mut self, filter: String) {
        (self.filter, self.cursors, self.logs_of) = (filter, Vec::new(), None);
        self.clear();
    }

    /// Drops the data of the previous request.
    fn clear(&mut self) {
        (self.data, self.selected, self.mode, self.is_paused) = (Data::Loading, 0, Mode::List, false);
    }
}
