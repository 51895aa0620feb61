//! The terminal of a person.

/// A terminal that hands on each key at once and does not show it.
#[derive(Debug)]
pub struct Keys {
    /// How it was.
    #[cfg(unix)]
    before: rustix::termios::Termios,
}

impl Keys {
    /// Takes that of standard input over, if it is one.
    #[must_use]
    pub fn take() -> Option<Self> {
        #[cfg(unix)]
        {
            use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
            let before = tcgetattr(std::io::stdin()).ok()?;
            let mut now = before.clone();
            now.local_modes.remove(LocalModes::ICANON | LocalModes::ECHO);
            tcsetattr(std::io::stdin(), OptionalActions::Now, &now).ok()?;
            Some(Self { before })
        }
        #[cfg(not(unix))]
        None
    }

    /// Leaves it as it was.
    pub fn give_back(&self) {
        #[cfg(unix)]
        let _ =
            rustix::termios::tcsetattr(std::io::stdin(), rustix::termios::OptionalActions::Now, &self.before);
    }
}

/// How many characters fit on a line of standard error.
#[must_use]
pub fn columns() -> Option<usize> {
    #[cfg(unix)]
    return rustix::termios::tcgetwinsize(std::io::stderr()).ok().map(|size| usize::from(size.ws_col));
    #[cfg(not(unix))]
    None
}
