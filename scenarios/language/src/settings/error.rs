//! Why a value of one of Kafka's settings is refused.

/// Why a value of one of Kafka's settings is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    /// The table has no setting of the name.
    #[error("{}", unknown_label(*near))]
    Unknown {
        /// The known name that is nearest to it.
        near: Option<&'static str>,
    },
    /// The broker's own table of settings refuses the value, for this reason.
    #[error("{0}")]
    RefusedByBroker(String),
    /// The value is valid, but a plan cannot carry it to a broker.
    #[error("a run cannot take this value; it sets addresses, folders, security and plugins itself")]
    NotPortable,
    /// The text is too long.
    #[error("too long: a value may have 1 KiB")]
    TooLong,
    /// The setting needs a number.
    #[error("expected a whole number that is not negative")]
    NotANumber,
    /// The number is above this limit.
    #[error("must be at most {0}")]
    Above(u64),
    /// The period of a timer is zero.
    #[error("must be at least 1")]
    ZeroPeriod,
}

fn unknown_label(near: Option<&str>) -> String {
    near.map_or("this table has no such setting".to_owned(), |near| format!("did you mean `{near}`?"))
}
