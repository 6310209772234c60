//! What the official image of a database sets, and an installed server does not: its locale, its time zone and its defaults.

use tribunal_language::{App, ImageKind};
use tribunal_security::TestCa;

use crate::cache::{self, CacheError};
use crate::{FileError, at};

/// The first release of PostgreSQL whose databases can sort with ICU. That serves where the image's locale cannot be made.
pub(crate) const HAS_ICU: u32 = 15;
/// The folder with the image's locale, in a data folder.
pub(crate) const LOCALES: &str = "locales";
/// That of MySQL 8, which MariaDB also understands.
const SQL_MODE: &str = "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO,NO_ENGINE_SUBSTITUTION";

fn variable<'a>(app: &'a App, name: &str) -> Option<&'a str> {
    app.env.get(name).map(String::as_str).filter(|value| !value.is_empty())
}

/// The words of `POSTGRES_INITDB_ARGS`, with each option and its value in one word.
fn given_to_initdb(app: &App) -> Vec<String> {
    let mut all = Vec::<String>::new();
    for word in variable(app, "POSTGRES_INITDB_ARGS").unwrap_or_default().split_whitespace() {
        let word = word.replace(['"', '\''], "");
        match all.last_mut() {
            Some(last) if !word.starts_with('-') && last.starts_with("--") => *last = format!("{last}={word}"),
            Some(last) if !word.starts_with('-') => last.push_str(&word),
            _ => all.push(word),
        }
    }
    all
}

/// The locale by which the image's databases sort, such as `en-US`. `None` if they compare bytes.
pub(crate) fn collation(app: &App) -> Option<String> {
    let given = given_to_initdb(app);
    let option = |name: &str| given.iter().find_map(|word| word.strip_prefix(name));
    let is_unicode = option("--encoding=").or(option("-E")).is_none_or(|name| name.to_lowercase().starts_with("utf"));
    let of_variables = || ["LC_ALL", "LC_COLLATE", "LANG"].into_iter().find_map(|name| variable(app, name));
    let locale = option("--lc-collate=").or(option("--locale=")).or_else(of_variables).unwrap_or("en_US");
    let name =
        locale.split('.').next().filter(|name| !["C", "POSIX"].contains(name) && option("--no-locale").is_none())?;
    // Alpine's C library compares bytes in every locale.
    (is_unicode && option("--locale-provider").is_none() && !app.image.as_ref()?.contains("alpine"))
        .then(|| name.replace('_', "-"))
}

/// The image's locale, such as `en_US`, if this computer has its source and the compiler for it.
pub(crate) fn locale_to_make(app: &App) -> Option<String> {
    let name = collation(app)?.replace('-', "_");
    let has_source = std::path::Path::new("/usr/share/i18n/locales").join(&name).is_file();
    (has_source && !name.contains('/') && crate::find_program("localedef").is_some()).then_some(name)
}

/// The command that formats PostgreSQL's data folder with this locale, which it puts into [`LOCALES`] there.
pub(crate) fn with_locale(name: &str, data: &str, format: Vec<String>) -> Vec<String> {
    // initdb makes a collation for each name that `locale -a` prints, and that program ignores LOCPATH.
    let script = r#"set -e; export LOCPATH="$TMPDIR/$1"; data=$2; shift 2; mkdir "$LOCPATH"; localedef -i "$0" -f UTF-8 "$LOCPATH/$0.utf8"
printf '#!/bin/sh\necho C.utf8; echo %s\n' "$0.utf8" >"$LOCPATH/locale"; chmod +x "$LOCPATH/locale"
PATH="$LOCPATH:$PATH" "$@" --locale="$0.utf8"; rm "$LOCPATH/locale"; mv "$LOCPATH" "$TMPDIR/$data""#;
    ["sh", "-c", script, name, LOCALES, data].map(String::from).into_iter().chain(format).collect()
}

/// The further arguments of `initdb`. Passwords and the rules of access are set later.
pub(crate) fn for_initdb(app: &App, uses_icu: bool) -> Vec<String> {
    let is_replaced = |word: &String| {
        ["--auth", "--lc-", "--locale=", "--pw", "-A", "-W"].iter().any(|start| word.starts_with(start))
    };
    let sorting = collation(app).filter(|_| uses_icu);
    let sorting =
        sorting.into_iter().flat_map(|name| ["--locale-provider=icu".to_owned(), format!("--icu-locale={name}")]);
    given_to_initdb(app).into_iter().filter(|word| !is_replaced(word)).chain(sorting).collect()
}

/// Whether an image of PostgreSQL is set up for logical replication.
pub fn is_logical(image: &str) -> bool {
    image.contains("debezium/")
}

/// The command that formats MariaDB's data folder, with this computer's named time zones. The images load theirs at the first start.
pub(crate) fn with_time_zones(format: Vec<String>) -> Vec<String> {
    // The server's bootstrap mode takes only the statements that insert rows.
    let script = r#"{ echo 'USE mysql;'; mariadb-tzinfo-to-sql /usr/share/zoneinfo | sed -n '/^UNLOCK/q; /^INSERT INTO time_zone /,$p'; } >"$TMPDIR/zones.sql"
exec "$@" --extra-file="$TMPDIR/zones.sql""#;
    ["sh", "-c", script, "sh"].map(String::from).into_iter().chain(format).collect()
}

/// The server's arguments that come before the user's own.
pub(crate) fn arguments(app: &App) -> Vec<String> {
    let zone = variable(app, "TZ").unwrap_or("Etc/UTC");
    match app.image.as_deref().and_then(ImageKind::of) {
        Some(ImageKind::MySql) => vec![format!("--sql-mode={SQL_MODE}")],
        Some(ImageKind::Postgres) => {
            let is_logical = app.image.as_deref().is_some_and(is_logical);
            vec![
                format!("--timezone={zone}"),
                format!("--wal_level={}", if is_logical { "logical" } else { "replica" }),
            ]
        }
        _ => Vec::new(),
    }
}

/// Why a database gets no certificates.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// The cache cannot keep them.
    #[error(transparent)]
    Cache(#[from] CacheError),
    /// One of their files cannot be read.
    #[error(transparent)]
    File(#[from] FileError),
    /// The test CA has not made them, for this reason.
    #[error("{0}")]
    NotMade(String),
}

/// A certificate of a CA, one that this has signed, and its key. MySQL makes such files at its first start, and then offers TLS.
pub fn certificates() -> Result<[Vec<u8>; 3], CertificateError> {
    let entry = cache::folder()?.join("servers/certificates");
    if !cache::is_intact(&entry) {
        cache::publish(&entry, |_, made| TestCa::open(made).map(drop).map_err(CertificateError::NotMade))?;
    }
    let read = |name: &str| std::fs::read(entry.join(name)).map_err(at(&entry));
    Ok([read("ca.pem")?, read("client.pem")?, read("client.key")?])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_sorts_as_its_image_and_variables_say() {
        let arguments = |image: &str, variables: &[(&str, &str)]| {
            let mut app = App { image: Some(image.to_owned()), ..App::default() };
            app.env.extend(variables.iter().map(|(name, value)| (name.to_string(), value.to_string())));
            for_initdb(&app, true).join(" ")
        };
        assert_eq!(arguments("postgres:16", &[]), "--locale-provider=icu --icu-locale=en-US");
        assert_eq!(arguments("postgres:16", &[("LANG", "sv_SE.utf8")]), "--locale-provider=icu --icu-locale=sv-SE");
        assert_eq!(arguments("postgres:16-alpine", &[]), "");
        assert_eq!(arguments("postgres", &[("POSTGRES_INITDB_ARGS", "--locale C -k --auth=md5")]), "-k");
        assert_eq!(arguments("postgres", &[("POSTGRES_INITDB_ARGS", "-E 'LATIN1'")]), "-ELATIN1");
    }
}
