//! The user and the database that the image of a database server creates from its variables.

use std::collections::BTreeMap;

/// The variables of a container.
pub struct Accounts<'v>(pub &'v BTreeMap<String, String>);

impl Accounts<'_> {
    fn first(&self, names: [&str; 2]) -> Option<String> {
        names.iter().find_map(|name| self.0.get(*name).filter(|value| !value.is_empty()).cloned())
    }

    /// The value of `MARIADB_NAME`, or else of `MYSQL_NAME`.
    pub(crate) fn of_mysql(&self, name: &str) -> Option<String> {
        self.first([&format!("MARIADB_{name}"), &format!("MYSQL_{name}")])
    }

    /// PostgreSQL's user, password and database.
    pub fn of_postgres(&self) -> [String; 3] {
        let user = self.first(["POSTGRES_USER", "POSTGRESQL_USERNAME"]).unwrap_or("postgres".to_owned());
        let database = self.first(["POSTGRES_DB", "POSTGRESQL_DATABASE"]).unwrap_or(user.clone());
        [user, self.first(["POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"]).unwrap_or_default(), database]
    }

    /// The SQL that sets up PostgreSQL's user, as a superuser with its password, and its database.
    pub fn postgres_statements(&self) -> String {
        let [user, password, database] = self.of_postgres();
        let verb = if user == "postgres" { "ALTER" } else { "CREATE" };
        let user = quoted(&user, "\"");
        let mut all = format!("{verb} ROLE {user} SUPERUSER LOGIN PASSWORD {};", quoted(&password, "'"));
        all.extend(
            (database != "postgres").then(|| format!("CREATE DATABASE {} OWNER {user};", quoted(&database, "\""))),
        );
        all
    }

    /// `root_hosts` are the hosts from which root needs its password.
    pub fn mysql_statements(&self, root_hosts: &[&str]) -> String {
        let text = |name| quoted(&self.of_mysql(name).unwrap_or_default().replace('\\', "\\\\"), "'");
        let database = self.of_mysql("DATABASE").map(|name| quoted(&name, "`"));
        let mut all = String::from_iter(database.iter().map(|name| format!("CREATE DATABASE IF NOT EXISTS {name};")));
        if self.of_mysql("USER").is_some_and(|user| user != "root") {
            all += &format!("CREATE USER {}@'%' IDENTIFIED BY {};", text("USER"), text("PASSWORD"));
            all.extend(database.iter().map(|name| format!("GRANT ALL ON {name}.* TO {}@'%';", text("USER"))));
        }
        all.extend(
            root_hosts.iter().map(|host| format!("ALTER USER root@'{host}' IDENTIFIED BY {};", text("ROOT_PASSWORD"))),
        );
        all
    }
}

fn quoted(text: &str, mark: &str) -> String {
    [mark, &text.replace(mark, &mark.repeat(2)), mark].concat()
}
