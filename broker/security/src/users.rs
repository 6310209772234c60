//! Names and passwords.

use std::collections::HashMap;
use std::fmt;
use std::path::Path;
use std::sync::OnceLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use subtle::ConstantTimeEq;

use crate::sasl::ScramKeys;

/// A user name and its password. `Debug` shows only the name.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Credentials {
    pub(crate) name: String,
    pub(crate) password: String,
}

impl Credentials {
    /// The credentials of this user.
    pub fn new(name: impl Into<String>, password: impl Into<String>) -> Credentials {
        Credentials { name: name.into(), password: password.into() }
    }

    /// The value of an `Authorization` header (RFC 7617).
    pub fn basic(&self) -> String {
        format!("Basic {}", BASE64_STANDARD.encode(format!("{}:{}", self.name, self.password)))
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("name", &self.name).finish_non_exhaustive()
    }
}

pub(crate) struct Account {
    pub(crate) password: String,
    /// The keys for SHA-256 and SHA-512, derived at the first login.
    pub(crate) scram: [OnceLock<ScramKeys>; 2],
}

/// The users that a server accepts. There is at least one.
pub struct Users {
    first: Credentials,
    pub(crate) accounts: HashMap<String, Account>,
}

impl Users {
    /// Reads a file of `NAME=PASSWORD` lines.
    ///
    /// # Errors
    /// The file, the line number and the mistake. It never quotes the file.
    pub fn read(path: &Path) -> Result<Users, String> {
        Users::parse(&crate::read_file(path)?).map_err(|why| format!("{}: {why}", path.display()))
    }

    pub(crate) fn parse(text: &str) -> Result<Users, String> {
        let (mut first, mut accounts) = (None, HashMap::new());
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let (name, password) = line.split_once('=').unwrap_or_default();
            let (name, password) = (name.trim(), password.trim());
            if name.is_empty() || password.is_empty() || name.contains(':') {
                return Err(format!("line {number}: write NAME=PASSWORD, with no colon in the name"));
            }
            let account = Account { password: password.to_owned(), scram: Default::default() };
            if accounts.insert(name.to_owned(), account).is_some() {
                return Err(format!("line {number}: this user is already listed; remove one of the lines"));
            }
            first.get_or_insert_with(|| Credentials::new(name, password));
        }
        Ok(Users { first: first.ok_or("there is no user: add a line NAME=PASSWORD")?, accounts })
    }

    /// The first user. Servers log in to each other with it.
    pub fn first(&self) -> &Credentials {
        &self.first
    }

    pub(crate) fn accepts(&self, name: &str, password: &str) -> bool {
        self.accounts.get(name).is_some_and(|account| account.password.as_bytes().ct_eq(password.as_bytes()).into())
    }

    /// Whether the value of an `Authorization` header has a user's name and password.
    pub fn accepts_basic(&self, header: &str) -> bool {
        let basic = header.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"));
        let Some(bytes) = basic.and_then(|(_, text)| BASE64_STANDARD.decode(text.trim()).ok()) else { return false };
        // Some clients, such as Python's requests, send Latin-1.
        let text =
            String::from_utf8(bytes).unwrap_or_else(|other| other.into_bytes().into_iter().map(char::from).collect());
        text.split_once(':').is_some_and(|(name, password)| self.accepts(name, password))
    }
}

impl fmt::Debug for Users {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.accounts.keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_the_rest_of_its_line() {
        let users = Users::parse("# users\n\n app = a=b:#c \nother=x").unwrap();
        assert!(users.accepts_basic(&Credentials::new("app", "a=b:#c").basic()));
        assert!(!users.accepts_basic(&Credentials::new("app", "x").basic()));
        assert!(!format!("{users:?} {:?}", users.first()).contains("a=b"));
    }

    #[test]
    fn errors_do_not_quote_the_file() {
        for line in ["secret", "app:secret==", "=secret", "secret=", "a=secret"] {
            let why = Users::parse(&format!("a=b\n{line}")).unwrap_err();
            assert!(why.starts_with("line 2: ") && !why.contains("secret"), "{why}");
        }
    }
}
