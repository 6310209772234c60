//! What a test suite expects of its compose project: the brokers' names, the databases, and what set-up containers put into them.

use toml_edit::{Array, Key, Value};
use tribunal_language::{ImageKind, Server};

use crate::input::is_in;
use crate::model::Cluster;
use crate::remarks::Remarks;
use crate::services::{Services, on_this_computer, server_keys, server_of};
use crate::variables::Variables;

/// Compose takes the others from the shell, and the folders of an image are not on this computer.
fn usable(mut variables: Variables) -> Variables {
    variables.retain(|name, value| !value.contains("${") && !is_in("HOME JAVA_HOME PATH PGDATA", name));
    variables
}

impl Services {
    /// The tables that follow those of the cluster. The tests start the user's own programs themselves.
    pub(crate) fn tables_of_suite(&self, cluster: &Cluster, remarks: &mut Remarks) -> String {
        let mut text = format!("\n[serve]\nbroker_names = {}\n", self.broker_names(cluster));
        let is_registry = |name: &str| {
            server_of(&self.all[name]) == Some(Server::Registry) || name.contains("schema") && name.contains("registry")
        };
        text.extend(self.all.keys().any(|name| is_registry(name)).then_some("registry = true\n"));
        let own = self.own.iter().filter(|name| !is_registry(name));
        let (servers, others): (Vec<_>, Vec<_>) = own.partition(|name| server_of(&self.all[*name]).is_some());
        // Such a service uses the client in a server's image, which is installed with that server.
        let (jobs, others): (Vec<_>, Vec<_>) = others.into_iter().partition(|name| {
            !servers.is_empty() && ImageKind::of(&self.all[*name].image).is_some_and(|kind| kind.server().is_some())
        });
        others.into_iter().for_each(|name| remarks.list("not started, because their images cannot run here", name));
        for (place, name) in servers.iter().enumerate() {
            let (service, variables) = (&self.all[*name], usable(self.all[*name].variables()));
            text += &format!("\n[[app]]\nname = {}\n", Value::from(*name));
            text.extend(server_of(service).map(|server| server_keys(name, service, server, true, remarks)));
            text.extend(service.published_ports.first().map(|port| format!("published_port = {port}\n")));
            // Servers start in turn, so all of them run when the last one is ready.
            if place + 1 == servers.len() && !jobs.is_empty() {
                text += &format!("init_command = {}\n", Array::from_iter(["sh", "-c", &self.script_of(jobs.clone())]));
            }
            text.extend((!variables.is_empty()).then_some("[app.env]\n"));
            text.extend(variables.iter().map(|(name, value)| format!("{} = {}\n", Key::new(name), Value::from(value))));
        }
        text
    }

    /// Runs the commands of these services, each after those that it depends on.
    fn script_of(&self, mut waiting: Vec<&String>) -> String {
        let mut commands = Vec::new();
        while !waiting.is_empty() {
            let can_start = |name: &&String| self.all[*name].depends_on.keys().all(|other| !waiting.contains(&other));
            let service = &self.all[waiting.remove(waiting.iter().position(can_start).unwrap_or(0))];
            let variables = usable(service.variables()).into_iter().map(|(name, value)| format!("{name}={value}"));
            let mut words = Vec::from_iter(service.words.concat().iter().map(|word| on_this_computer(service, word)));
            // A script of the shell may name mounted files too.
            for target in service.mounts.keys().filter(|target| target.len() > 1) {
                let Some(source) = service.mounts[target].path() else { continue };
                let scripts = words.iter_mut().filter(|word| word.contains(' '));
                scripts.for_each(|script| {
                    *script = script.replace(&format!(" {target}"), &format!(" {}", source.display()))
                });
            }
            let words = Vec::from_iter(["env".to_owned()].into_iter().chain(variables).chain(words));
            commands.extend(shlex::try_join(words.iter().map(String::as_str)));
        }
        commands.join(" && ")
    }
}
