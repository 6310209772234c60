//! The installed server that stands for a database container, and the name of its data folder.

use std::path::Path;

use tribunal_hosts::{InstalledServer, MissingServer};
use tribunal_language::{App, ImageKind};

use crate::container::{Container, variables};
use crate::error::DatabaseError;
use crate::names::volume;

/// Where the images have their data.
pub(crate) const DATA_FOLDERS: [&str; 5] =
    ["/bitnami/mysql", "/bitnami/postgresql", "/var/lib/mysql", "/var/lib/postgresql", "/var/lib/postgresql/data"];

/// The server for a container.
pub(crate) fn installed(container: &Container, kind: ImageKind) -> Result<InstalledServer, DatabaseError> {
    let mut app = App::default();
    (app.name, app.server, app.env) = (data_name(container), kind.server(), variables(&container.config));
    app.image = Some(container.image().to_owned());
    match InstalledServer::of(&app) {
        Ok(Some(server)) => Ok(server),
        Ok(None) => Err(DatabaseError::NoServer),
        // The app's name is made up, and would mean nothing to the user.
        Err(MissingServer::Program { program, package, .. }) => Err(DatabaseError::NotInstalled { program, package }),
        Err(other) => Err(DatabaseError::Missing(other)),
    }
}

/// The name of the folder with a container's data. Containers that mount the same source there have the same data.
pub(crate) fn data_name(container: &Container) -> String {
    let given = container.variable(&["PGDATA"]).unwrap_or_default();
    let has_data = |target: &Path| {
        DATA_FOLDERS.iter().any(|folder| target == Path::new(folder)) || Path::new(&given).starts_with(target)
    };
    let mount = container.mounts().into_iter().find(|mount| has_data(&mount.target));
    mount.map_or_else(|| container.folder.clone(), |mount| data_in(&mount.source))
}

/// The name of the data folder for a volume or a folder of the user.
pub(crate) fn data_in(source: &str) -> String {
    volume(source) + "-data"
}
