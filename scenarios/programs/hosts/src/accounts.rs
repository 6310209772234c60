//! The user and the database that the image of a database server creates from its variables.

use std::collections::BTreeMap;

/// What decides the accounts of a container.
pub struct Accounts<'c> {
    /// The name of its image.
    pub image: &'c str,
    /// Its environment variables.
    pub variables: &'c BTreeMap<String, String>,
}

impl Accounts<'_> {
    fn first(&self, names: [&str; 2]) -> Option<String> {
        names.iter().find_map(|name| self.variables.get(*name).filter(|value| !value.is_empty()).cloned())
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

    /// The only superuser of a new PostgreSQL. Bitnami's image creates an ordinary user beside `postgres`.
    pub fn postgres_superuser(&self) -> String {
        let [user, ..] = self.of_postgres();
        if self.image.contains("bitnami") { "postgres".to_owned() } else { user }
    }

    /// The SQL with which that superuser sets up the passwords, the user and the database.
    pub fn postgres_statements(&self) -> String {
        let [user, password, database] = self.of_postgres();
        let is_superuser = user == self.postgres_superuser();
        let (user, password) = (quoted(&user, "\""), quoted(&password, "'"));
        let mut all = if is_superuser {
            format!("ALTER ROLE {user} PASSWORD {password};")
        } else {
            let of_superuser = self.first(["POSTGRES_POSTGRES_PASSWORD", "POSTGRESQL_POSTGRES_PASSWORD"]);
            let of_superuser = quoted(&of_superuser.unwrap_or_default(), "'");
            format!(
                "CREATE ROLE {user} LOGIN CREATEDB PASSWORD {password}; ALTER ROLE postgres PASSWORD {of_superuser};"
            )
        };
        all.extend(
            (database != "postgres").then(|| format!("CREATE DATABASE {} OWNER {user};", quoted(&database, "\""))),
        );
        all
    }

    /// The SQL that gives MariaDB the image's accounts. `root_hosts` are the hosts from which root needs its password.
    pub fn mysql_statements(&self, root_hosts: &[&str]) -> String {
        let text = |name| quoted(&self.of_mysql(name).unwrap_or_default().replace('\\', "\\\\"), "'");
        let database = self.of_mysql("DATABASE").map(|name| quoted(&name, "`"));
        let mut all = String::from_iter(database.iter().map(|name| format!("CREATE DATABASE IF NOT EXISTS {name};")));
        // The installed server has a root for each address of loopback, and the image one for all hosts.
        all += "CREATE USER IF NOT EXISTS root@'%'; GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION;";
        if self.of_mysql("USER").is_some_and(|user| user != "root") {
            all += &format!("CREATE USER {}@'%' IDENTIFIED BY {};", text("USER"), text("PASSWORD"));
            all.extend(database.iter().map(|name| format!("GRANT ALL ON {name}.* TO {}@'%';", text("USER"))));
        }
        all.extend(
            root_hosts.iter().map(|host| format!("ALTER USER root@'{host}' IDENTIFIED BY {};", text("ROOT_PASSWORD"))),
        );
        all + "DROP USER IF EXISTS root@'127.0.0.1', root@'::1';"
    }
}

fn quoted(text: &str, mark: &str) -> String {
    [mark, &text.replace(mark, &mark.repeat(2)), mark].concat()
}
