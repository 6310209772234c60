//! The routes of Docker's API that Testcontainers uses.

use std::rc::Rc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use rustix::process::Signal;
use serde_json::{Value, json};
use tribunal_hosts::clock;
use tribunal_language::ImageKind;

use crate::container::{CREATED, Container, Kind, State, texts};
use crate::engine::Engine;
use crate::error::ContainerError;
use crate::exec_request::Exec;
use crate::http::{API_VERSION, Connection, Request, Response, error, frames};
use crate::installed::data_in;
use crate::lifecycle::STOPS_WITHIN;
use crate::names::{identifier, image_id, short_name, volume};

const POLL: Duration = Duration::from_millis(200);
const DONE: Response = (204, Value::Null);
const STREAM: &str = "Content-Type: application/vnd.docker.multiplexed-stream";

impl Engine {
    /// Responds to the requests of one connection, until it closes, becomes the stream of a command, or the run must begin again.
    pub(crate) async fn serve(&self, mut connection: Connection) -> Option<()> {
        while !self.brokers.need_new_start.get() {
            let request = connection.request().await?;
            let path = Vec::from_iter(request.path.iter().map(String::as_str));
            let command = |id| self.commands.borrow().iter().find(|one| one.id == id).cloned();
            let response = match path[..] {
                ["containers", id, ref rest @ ..] if !["create", "json", "prune"].contains(&id) => {
                    match self.find(id) {
                        None => error(404, format!("No such container: {id}")),
                        Some(container) if rest == ["logs"] => {
                            logs(&container, &request, &mut connection).await?;
                            continue;
                        }
                        Some(container) if rest == ["archive"] && request.method != "PUT" => {
                            match self.archive_of(&container, &request.parameter("path").unwrap_or_default()) {
                                Some(found) => send_archive(found, &request, &mut connection).await?,
                                None => {
                                    connection
                                        .respond(&request, error(404, "Could not find the file in the container"))
                                        .await?
                                }
                            }
                            continue;
                        }
                        Some(container) => self.of_container(&container, rest, &request).await,
                    }
                }
                ["exec", id, "json"] if let Some(command) = command(id) => (200, command.describe()),
                ["exec", id, "start"] if let Some(command) = command(id) => {
                    return self.attach(&command, &request, connection).await;
                }
                _ => self.of_engine(&path, &request).unwrap_or_else(|refusal| refusal),
            };
            connection.respond(&request, response).await?;
        }
        None
    }

    pub(crate) fn find(&self, name: &str) -> Option<Rc<Container>> {
        let all = self.containers.borrow();
        all.iter()
            .find(|one| !one.is_removed.get() && (one.name == name || name.len() >= 10 && one.id.starts_with(name)))
            .cloned()
    }

    fn refuse(&self, what: String) -> Response {
        self.note(what.clone());
        // Clients try for minutes to pull an image that is only not found.
        error(400, what)
    }

    fn unknown_route(&self, request: &Request) -> Response {
        let path = Vec::from_iter(request.path.iter().map(|part| if part.len() == 64 { "ID" } else { part }));
        self.refuse(format!(
            "the stand-in for Docker lacks {} /{}; --containers docker uses a real engine",
            request.method,
            path.join("/")
        ))
    }

    fn kind_of(&self, image: &str) -> Result<Kind, Response> {
        let own = self.images.iter().find(|own| own.is_for(image));
        let known = || ImageKind::of(own.and_then(|own| own.like.as_deref()).unwrap_or(image)).map(Kind::Known);
        own.and_then(|own| own.command.clone()).map(Kind::Command).or_else(known).ok_or_else(|| {
            self.refuse(format!(
                "nothing stands for the image {image}. Give --scenario a file with image = [{{ name = {:?}, command = [\"PROGRAM\", \"ARGUMENT\"] }}], \
                 or with like = \"postgres\" in place of the command if it is a known server under another name",
                ImageKind::without_tag(image)
            ))
        })
    }

    /// Responds to a request that is about no single container. The error is a response too.
    fn of_engine(&self, path: &[&str], request: &Request) -> Result<Response, Response> {
        let body = match (request.method.as_str(), path) {
            (_, ["_ping"]) => json!("OK"),
            (_, ["version"]) => {
                json!({ "Version": "25.0.0", "ApiVersion": API_VERSION, "MinAPIVersion": "1.24", "Os": "linux", "Arch": "amd64" })
            }
            (_, ["info"]) => json!({
                "ServerVersion": "25.0.0", "OperatingSystem": "Tribunal's stand-in", "OSType": "linux", "Architecture": "x86_64",
                "MemTotal": 1_u64 << 33, "NCPU": 1, "Labels": [], "Runtimes": {}, "IndexServerAddress": "",
            }),
            ("POST", ["containers", "create"]) => return self.create(request),
            (_, ["containers", "json"]) => self.list_containers(request)?,
            (_, ["images", "json"]) => self.list_images(request)?,
            ("POST", ["images", "create"]) => {
                if let Some(image) = pulled_image(request) {
                    self.inventory.borrow_mut().add_image(&image);
                }
                json!({ "status": "Status: Image is up to date" })
            }
            ("GET", ["images", name @ .., "json"]) => self.describe_image(&name.join("/"))?,
            ("POST", [_, "prune"]) => json!({}),
            // All containers share `localhost`, so a network separates nothing.
            ("GET", ["networks"]) => self.list_networks(request)?,
            ("GET", ["networks", name]) => self.inventory.borrow().network(name),
            ("POST", ["networks", "create"]) => {
                let asked = request.json();
                let name = asked["Name"].as_str().ok_or_else(|| error(400, "the network has no Name"))?.to_owned();
                self.inventory.borrow_mut().networks.insert(name.clone(), asked);
                return Ok((201, json!({ "Id": name, "Warning": "" })));
            }
            ("POST", ["networks", name, "connect"]) => {
                let asked = request.json();
                let container = asked["Container"]
                    .as_str()
                    .and_then(|id| self.find(id))
                    .ok_or_else(|| error(404, "No such container"))?;
                container.aliases.borrow_mut().extend(texts(&asked["EndpointConfig"]["Aliases"]));
                container.networks.borrow_mut().push((*name).to_owned());
                Value::Null
            }
            ("DELETE", ["networks", name]) => {
                self.inventory.borrow_mut().networks.remove(*name);
                return Ok(DONE);
            }
            // A volume is a folder that its first container makes.
            ("POST", ["volumes", "create"]) => {
                let given = request.json()["Name"].as_str().filter(|name| !name.is_empty()).map(str::to_owned);
                let name =
                    given.unwrap_or_else(|| identifier(&("volume", self.volumes.replace(self.volumes.get() + 1))));
                let mut inventory = self.inventory.borrow_mut();
                inventory.volumes.entry(name.clone()).or_insert_with(|| request.json());
                return Ok((201, inventory.volume(&name)));
            }
            ("GET", ["volumes"]) => self.list_volumes(request)?,
            ("GET", ["volumes", name]) => self.inventory.borrow().volume(name),
            ("DELETE", ["volumes", name]) => {
                self.inventory.borrow_mut().volumes.remove(*name);
                self.databases.borrow_mut().remove(&data_in(name));
                return self
                    .remove_folders([volume(name), data_in(name)])
                    .map(|()| DONE)
                    .map_err(|why| error(409, why.to_string()));
            }
            _ => return Err(self.unknown_route(request)),
        };
        Ok((200, body))
    }

    /// `wanted` is a name, or the id of an image in the list.
    fn describe_image(&self, wanted: &str) -> Result<Value, Response> {
        let listed = self.inventory.borrow().image_with_id(wanted);
        let name = listed.as_deref().unwrap_or(wanted);
        let ports = self.kind_of(name)?.port().map(|port| json!({ format!("{port}/tcp"): {} }));
        Ok(json!({
            "Id": image_id(name), "RepoTags": [short_name(name)], "Created": CREATED, "Os": "linux", "Architecture": "amd64",
            "Config": { "ExposedPorts": ports },
        }))
    }

    fn create(&self, request: &Request) -> Result<Response, Response> {
        let (config, name) = (request.json(), request.parameter("name"));
        let kind = self.kind_of(config["Image"].as_str().ok_or_else(|| error(400, "the container has no Image"))?)?;
        if let Some(name) = name.as_ref().filter(|name| self.find(name).is_some()) {
            return Err(error(409, format!("Conflict. The container name \"/{name}\" is already in use")));
        }
        let number = u16::try_from(self.containers.borrow().len() + 2)
            .map_err(|_| self.refuse("a run can have 65,000 containers".to_owned()))?;
        let container = Container::new(number - 1, name, config, kind);
        self.make_root(&container).map_err(|why| self.refuse(why.to_string()))?;
        let response = (201, json!({ "Id": container.id, "Warnings": [] }));
        self.inventory.borrow_mut().add_parts_of(&container);
        self.containers.borrow_mut().push(Rc::new(container));
        Ok(response)
    }

    /// Responds to a request about one container. `rest` is its path after the container's id.
    async fn of_container(&self, container: &Rc<Container>, rest: &[&str], request: &Request) -> Response {
        let signal = request.parameter("signal").unwrap_or("KILL".to_owned());
        let within =
            request.parameter("t").and_then(|seconds| seconds.parse().ok()).map_or(STOPS_WITHIN, Duration::from_secs);
        let done = match (request.method.as_str(), rest) {
            ("GET", ["json"]) => return (200, container.describe()),
            ("PUT", ["archive"]) => {
                let added = self.add_files(container, &request.parameter("path").unwrap_or_default(), &request.body);
                return added.map_or_else(|why| error(400, why.to_string()), |()| (200, Value::Null));
            }
            ("POST", ["exec" | "kill" | "pause" | "unpause"]) if !container.is_running() => {
                return error(409, "the container is not running");
            }
            ("POST", ["exec"]) if container.state() == State::Paused => return error(409, "the container is paused"),
            ("POST", ["exec"]) => {
                let command = Rc::new(Exec::new(self.commands.borrow().len(), container.clone(), request.json()));
                self.commands.borrow_mut().push(command.clone());
                return (201, json!({ "Id": command.id }));
            }
            ("POST", ["start"]) if container.is_running() => return (304, Value::Null),
            ("POST", ["start"]) => self.start(container).await,
            ("POST", ["stop"]) => self.end(container, within).await,
            ("POST", ["kill"]) => match signal.trim_start_matches("SIG") {
                "9" | "KILL" => self.end(container, Duration::ZERO).await,
                "2" | "15" | "INT" | "TERM" if container.started.borrow().is_none() => {
                    self.end(container, within).await
                }
                name @ ("2" | "15" | "INT" | "TERM") => {
                    Engine::signal(container, if ["2", "INT"].contains(&name) { Signal::INT } else { Signal::TERM });
                    Ok(())
                }
                _ => Err(ContainerError::UnknownSignal(signal.clone())),
            },
            ("POST", ["restart"]) => {
                async { self.stop(container, within).await.and(self.start(container).await) }.await
            }
            ("POST", [change @ ("pause" | "unpause")]) => self.set_paused(container, *change == "pause").await,
            ("POST", ["wait"]) => loop {
                match container.state() {
                    State::Exited(code) => return (200, json!({ "StatusCode": code })),
                    _ => clock::sleep(POLL).await,
                }
            },
            ("DELETE", []) if container.is_running() && !request.flag("force") => {
                return error(409, "the container is running");
            }
            ("DELETE", []) => self.remove(container).await,
            _ => return self.unknown_route(request),
        };
        done.map_or_else(|why| self.refuse(format!("the container of {}: {why}", container.image())), |()| DONE)
    }

    async fn end(&self, container: &Container, within: Duration) -> Result<(), ContainerError> {
        self.stop(container, within).await?;
        if container.config["HostConfig"]["AutoRemove"] == true { self.remove(container).await } else { Ok(()) }
    }

    /// Runs a command, and sends its output on the connection that has asked to start it.
    async fn attach(&self, command: &Exec, request: &Request, mut connection: Connection) -> Option<()> {
        match request.upgrades {
            true => connection.write_head(101, &format!("{STREAM}\r\nConnection: Upgrade\r\nUpgrade: tcp")).await?,
            false => connection.write_head(200, &format!("{STREAM}\r\nConnection: close")).await?,
        }
        // Python's client drops the output that it has read together with the head.
        clock::sleep(POLL / 10).await;
        let [output, messages] = self.execute(command).await;
        connection
            .write(
                &if request.json()["Tty"] == true {
                    [output, messages]
                } else {
                    [frames(1, &output), frames(2, &messages)]
                }
                .concat(),
            )
            .await
    }
}

/// A client gives the tag or digest either in the name or beside it.
fn pulled_image(request: &Request) -> Option<String> {
    let name = request.parameter("fromImage")?;
    let Some(tag) = request.parameter("tag") else { return Some(name) };
    let separator = if tag.contains(':') { '@' } else { ':' };
    Some(format!("{}{separator}{tag}", ImageKind::without_tag(&name)))
}

/// Responds with a tar archive of a file or folder. A header describes that file, and is all that a HEAD request gets.
async fn send_archive(
    (name, file, bytes): (String, std::fs::Metadata, Vec<u8>),
    request: &Request,
    connection: &mut Connection,
) -> Option<()> {
    // Go's bit for a folder.
    let (mode, size) = if file.is_dir() { (1 << 31 | 0o755_u32, 0) } else { (0o644, file.len()) };
    let about = BASE64_STANDARD
        .encode(json!({ "name": name, "size": size, "mode": mode, "mtime": CREATED, "linkTarget": "" }).to_string());
    let headers = format!(
        "Content-Type: application/x-tar\r\nX-Docker-Container-Path-Stat: {about}\r\nContent-Length: {}",
        bytes.len()
    );
    connection.write_head(200, &headers).await?;
    connection.write(if request.method == "HEAD" { b"" } else { &bytes }).await
}

/// Sends a container's log in chunks. With the flag `follow` it goes on until the container ends or the client leaves.
async fn logs(container: &Container, request: &Request, connection: &mut Connection) -> Option<()> {
    connection.write_head(200, &format!("{STREAM}\r\nTransfer-Encoding: chunked")).await?;
    let (mut sent, mut changed) = (0, clock::now());
    loop {
        let (log, is_last) = (container.log_from(sent), !request.flag("follow") || !container.is_running());
        if !log.is_empty() && (request.flag("stdout") || request.flag("stderr")) {
            (sent, changed) = (sent + log.len(), clock::now());
            connection
                .write_chunk(&if container.config["Tty"] == true {
                    log
                } else {
                    frames(if request.flag("stdout") { 1 } else { 2 }, &log)
                })
                .await?;
        }
        if is_last {
            return connection.write_chunk(b"").await;
        }
        clock::timeout(clock::interval(POLL, changed), connection.read_more()).await.unwrap_or(Some(()))?;
    }
}
