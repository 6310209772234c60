//! TLS and SASL of `serve`, `hunt` and `registry`, with our own clients. Those of others are in tests/interop.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tribunal_app::{Context, ProducerRecord};
use tribunal_protocol::encode_request;
use tribunal_protocol::messages::MetadataRequest;
use tribunal_security::{ClientTls, Connector, Credentials, Identity, Mechanism, TestCa};

use crate::support::{TRIBUNAL, err, own_broker, scratch, tribunal};

const PASSWORD: &str = "correct-horse";
const SECURED: &str = "--tls-dir=certs --tls-client-auth --sasl-users=users";

fn prepare(test: &str) -> PathBuf {
    let folder = scratch(test);
    fs::write(folder.join("users"), format!("\u{feff}# users\r\napp={PASSWORD}\r\n")).unwrap();
    folder
}

pub struct Server {
    process: Child,
    ready: String,
}

impl Server {
    /// Its log is `COMMAND.log`.
    pub fn start(folder: &Path, command: &str, flags: &str, environment: &[(&str, &str)]) -> Server {
        let log = folder.join(format!("{command}.log"));
        let mut process = Command::new(TRIBUNAL);
        process.args([command, "--listen=127.0.0.1:0"]).args(flags.split_whitespace()).envs(environment.to_vec());
        process.current_dir(folder).stdout(Stdio::piped()).stderr(File::create(&log).unwrap());
        let mut server = Server { process: process.spawn().unwrap(), ready: String::new() };
        BufReader::new(server.process.stdout.as_mut().unwrap()).read_line(&mut server.ready).unwrap();
        assert!(server.ready.starts_with("ready"), "{:?}", fs::read_to_string(log));
        server
    }

    pub fn first(&self, setting: &str) -> &str {
        self.ready.split_once(&format!("{setting}=")).unwrap().1.split([',', '\n']).next().unwrap()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = kill_process(Pid::from_child(&self.process), Signal::TERM);
        let _ = self.process.wait();
    }
}

/// Trusts the CA in `certs`, and presents the client certificate in the folder `own`.
fn tls(folder: &Path, own: Option<&str>) -> ClientTls {
    let own = own.map(|own| TestCa::open(&folder.join(own)).unwrap());
    let identity = own.map(|own| Identity::read(&own.client_cert, &own.client_key).unwrap());
    ClientTls::new(Some(&folder.join("certs/ca.pem")), identity).unwrap()
}

async fn is_served(connector: &Connector, server: &Server, client: &str) -> bool {
    let Ok(mut stream) = connector.connect(server.first("bootstrap.servers")).await else { return false };
    let request = encode_request(1, Some(&client.into()), 9, &MetadataRequest::default().into()).unwrap();
    stream.io().write_all(&request).await.is_ok() && stream.io().read_u32().await.is_ok()
}

async fn produce(connector: Connector, server: &Server, folder: &Path) -> std::io::Result<()> {
    let app = async |ctx: Context| {
        ctx.producer().send(ProducerRecord::new("orders", "x".repeat(500_000))).await.unwrap();
    };
    tribunal_app_tokio::run_with(connector, [server.first("bootstrap.servers")], folder.join("app"), app).await
}

async fn await_log(folder: &Path, text: &str) {
    for _ in 0..600 {
        if fs::read_to_string(folder.join("serve.log")).unwrap().contains(text) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("the log in {} lacks {text}", folder.display());
}

#[tokio::test]
async fn only_authenticated_callers_are_served_and_no_password_is_stored() {
    let folder = prepare("security-brokers");
    let flags = format!("{SECURED} --brokers=3 --create=orders:1:3 --record=recording --log=trace");
    let server = Server::start(&folder, "serve", &flags, &[]);
    let encrypted = |own| Connector::default().with_tls(tls(&folder, own));
    let (trusted, user) = (encrypted(Some("certs")), Credentials::new("app", PASSWORD));
    for &mechanism in Mechanism::ALL {
        let valid = trusted.clone().with_sasl(mechanism, user.clone());
        assert!(is_served(&valid, &server, "app").await);
        produce(valid, &server, &folder).await.unwrap();
        for wrong in [Credentials::new("app", format!("{PASSWORD}2")), Credentials::new(PASSWORD, "app")] {
            let error = produce(trusted.clone().with_sasl(mechanism, wrong), &server, &folder).await.unwrap_err();
            assert!(error.to_string().contains("SASL authentication failed"), "{error}");
        }
    }
    let error = produce(encrypted(None), &server, &folder).await.unwrap_err();
    assert!(error.to_string().contains("client's certificate"), "{error}");
    for (connector, remedy) in [
        (Connector::default(), "does not use TLS: set security.protocol=SASL_SSL"),
        (trusted, "before authenticating: set security.protocol=SASL_SSL"),
        (encrypted(None).with_sasl(Mechanism::Plain, user.clone()), "give the client a certificate"),
        (encrypted(Some("other")).with_sasl(Mechanism::Plain, user), "from the test CA or --tls-ca"),
        (Connector::default().with_tls(ClientTls::new(None, None).unwrap()), "must trust this server's CA"),
    ] {
        for client in ["app", "broker-2-lane-5"] {
            assert!(!is_served(&connector, &server, client).await, "{remedy}");
        }
        await_log(&folder, remedy).await;
    }
    drop(server);
    let replayed = tribunal(&folder, &["replay", "recording", "--no-report"]);
    assert!(replayed.status.success(), "{replayed:?}");
    let found = Command::new("grep").args(["-rl", PASSWORD, "."]).current_dir(&folder).output().unwrap();
    assert_eq!(crate::support::out(&found), "./users\n");
}

#[tokio::test]
async fn a_plaintext_listener_names_the_missing_flag() {
    let folder = prepare("security-plaintext");
    let server = Server::start(&folder, "serve", "", &[]);
    let sasl = Connector::default().with_sasl(Mechanism::Plain, Credentials::new("app", PASSWORD));
    assert!(produce(sasl, &server, &folder).await.unwrap_err().to_string().contains("does not use SASL"));
    await_log(&folder, "start with --sasl-users").await;
    assert!(!is_served(&Connector::default().with_tls(ClientTls::new(None, None).unwrap()), &server, "app").await);
    await_log(&folder, "start with --tls").await;
}

#[cfg(feature = "registry")]
#[tokio::test]
async fn registries_require_https_and_a_password() {
    let folder = prepare("security-registries");
    let first = Server::start(&folder, "serve", &format!("{SECURED} --registry=127.0.0.1:0"), &[]);
    let environment = [
        ("TRIBUNAL_SECURITY_PROTOCOL", "SASL_SSL"),
        ("TRIBUNAL_TLS_CA", first.first("ssl.ca.location")),
        ("TRIBUNAL_TLS_CERT", "certs/client.pem"),
        ("TRIBUNAL_TLS_KEY", "certs/client.key"),
        ("TRIBUNAL_SASL_MECHANISM", "SCRAM-SHA-512"),
        ("TRIBUNAL_SASL_USERS", "users"),
    ];
    let flags = format!("--tls-dir=certs --users=users --bootstrap={}", first.first("bootstrap.servers"));
    let second = Server::start(&folder, "registry", &flags, &environment);
    let (valid, tls) = (format!("https://app:{PASSWORD}@"), tls(&folder, Some("certs")));
    for server in [&second, &first] {
        for (start, status) in
            [(&*valid, Some(200)), ("https://app:x@", Some(401)), ("https://", Some(401)), ("http://", None)]
        {
            let url = server.first("schema.registry.url").replace("https://", start);
            let endpoint = tribunal_http::Endpoint::new(&url, "application/json").unwrap().with_tls(tls.clone());
            let response = endpoint.ask("POST", "/subjects/s/versions", r#"{"schema":"\"int\""}"#.into()).await;
            assert_eq!(response.as_ref().ok().map(|(status, _)| *status), status, "{url}: {response:?}");
        }
    }
    await_log(&folder, "use an https:// URL").await;
}

#[test]
fn a_hunt_shows_why_its_program_was_refused() {
    let plaintext = r#"exec 3<>"/dev/tcp/${TRIBUNAL_BOOTSTRAP/://}"; echo >&3; cat <&3; sleep 1"#;
    let hunted = tribunal(
        &prepare("security-refused"),
        &["hunt", "--brokers=1", "--tls", "--sasl-users=users", "--", "bash", "-c", plaintext],
    );
    assert!(err(&hunted).contains("set security.protocol=SASL_SSL"), "{hunted:?}");
}

#[test]
fn a_service_is_fed_and_checked_on_a_secured_cluster() {
    let folder = prepare("security-service");
    let scenario = "name = 'idle'\n[[topic]]\nname = 'in'\n[[app]]\nname = 'idle'\n\
                    command = ['sh', '-c', 'cp \"$TRIBUNAL_TLS_CA\" $TRIBUNAL_SECURITY_PROTOCOL']\n\
                    [[workload]]\nkind = 'producer'\ntopic = 'in'\nat = ['0s', '1ms']\n\
                    [[delivery]]\nfrom = 'in'\nto = 'out'\nwithin = '1s'\n";
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    let served =
        tribunal(&folder, &["serve", "--listen=127.0.0.1:0", "--scenario=s.toml", "--tls", "--sasl-users=users"]);
    assert!(err(&served).contains("out has 2 missing of 2"), "{served:?}");
    assert!(fs::read_to_string(folder.join("SASL_SSL")).unwrap().contains("BEGIN CERTIFICATE"));
}

#[test]
fn wrong_security_flags_are_usage_errors() {
    let folder = prepare("security-usage");
    TestCa::open(&folder.join("certs")).unwrap();
    fs::write(folder.join("ca.pem"), "mine").unwrap();
    for (flags, says) in [
        ("--tls-client-auth", "--tls-dir"),
        ("--tls-dir=.", "choose an empty folder"),
        ("--tls-cert=users --tls-key=users", "expected PEM certificates"),
        ("--tls-cert=certs/ca.pem --tls-key=certs/client.key", "belong to the key"),
        ("--sasl-users=ca.pem", "line 1: write NAME=PASSWORD"),
        ("--sasl-users=/dev/zero", "1 MiB"),
    ] {
        let line = format!("serve --listen=127.0.0.1:0 {flags} -- true");
        let output = tribunal(&folder, &line.split(' ').collect::<Vec<_>>());
        assert_eq!((output.status.code(), err(&output).contains(says)), (Some(2), true), "{output:?}");
    }
    for flag in ["--tls", "--sasl-users=users"] {
        assert!(err(&tribunal(&folder, &["hunt", flag])).contains("required arguments"), "{flag}");
    }
}

#[tokio::test]
async fn the_proxy_of_real_brokers_serves_only_authenticated_callers() {
    let folder = prepare("security-proxy");
    let server = Server::start(&folder, "serve", &format!("{SECURED} --world=processes --create=orders"), &[]);
    let anonymous = Connector::default().with_tls(tls(&folder, Some("certs")));
    let user = |password| anonymous.clone().with_sasl(Mechanism::Plain, Credentials::new("app", password));
    for refused in [&Connector::default(), &anonymous, &user("wrong")] {
        assert!(!is_served(refused, &server, "tribunal-node-1").await);
    }
    await_log(&folder, "password is wrong").await;
    produce(user(PASSWORD), &server, &folder).await.unwrap();
}
