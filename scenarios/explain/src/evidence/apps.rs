//! The stops and starts of a user's apps.

/// What has happened to an instance of an app.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppChange {
    /// It has ended with an error, without a signal.
    Failed,
    /// It has started again, or its pause has ended.
    Running,
    /// It has got a signal.
    Signalled(Signal),
}

/// What a fault does to a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// SIGKILL.
    Kill,
    /// SIGSTOP.
    Pause,
    /// SIGTERM.
    Terminate,
}
