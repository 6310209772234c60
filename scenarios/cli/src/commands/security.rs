//! The TLS and SASL flags of `serve`, `hunt` and `registry`. No flag holds a password, because commands are printed and saved.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::{ArgGroup, Args};
use tempfile::TempDir;
use tribunal_contract::StableSort;
use tribunal_hosts::Environment;
use tribunal_security::{Acceptor, Identity, Mechanism, ServerTls, TestCa, Users, variables};

use super::serve_args::ServeArgs;

const HEADING: &str = "Security";

#[derive(Clone, Debug, Args)]
#[command(group(ArgGroup::new("encrypted").multiple(true).args(["tls", "tls_dir", "tls_cert"])))]
pub(crate) struct TlsArgs {
    /// Require TLS, with a certificate from a generated test CA unless --tls-cert is given
    #[arg(long, help_heading = HEADING)]
    tls: bool,
    /// Require TLS, and keep the test CA and a client certificate in this folder for later runs
    #[arg(long, value_name = "DIR", conflicts_with_all = ["tls_cert", "tls_key"], help_heading = HEADING)]
    tls_dir: Option<PathBuf>,
    /// Require TLS, with this PEM certificate chain
    #[arg(long, value_name = "FILE", requires = "tls_key", help_heading = HEADING)]
    tls_cert: Option<PathBuf>,
    /// The unencrypted PEM private key of --tls-cert
    #[arg(long, value_name = "FILE", requires = "tls_cert", help_heading = HEADING)]
    tls_key: Option<PathBuf>,
    /// PEM certificates of the CAs that sign the certificates of clients and of other processes
    #[arg(long, value_name = "FILE", requires = "encrypted", help_heading = HEADING)]
    tls_ca: Option<PathBuf>,
    /// Require a client certificate from the test CA or --tls-ca (mutual TLS)
    #[arg(long, requires = "encrypted", help_heading = HEADING)]
    tls_client_auth: bool,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct SecurityArgs {
    #[command(flatten)]
    tls: TlsArgs,
    /// Require SASL, and basic authentication at the registry. The file has a NAME=PASSWORD line for each user
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    sasl_users: Option<PathBuf>,
    /// The enabled SASL mechanisms [default: SCRAM-SHA-256,SCRAM-SHA-512,PLAIN]
    #[arg(long, value_name = "NAME,…", value_delimiter = ',', requires = "sasl_users", help_heading = HEADING)]
    sasl_mechanisms: Vec<Mechanism>,
}

/// The loaded security settings of a server.
#[derive(Default)]
pub(super) struct Security {
    pub(super) acceptor: Acceptor,
    /// The variables that tell a program how to connect.
    pub(super) environment: Environment,
    /// The folder of a test CA that is removed at the end.
    temporary: Option<TempDir>,
}

impl Security {
    /// Reads and generates the files. `hosts` are the server's names besides the local ones.
    pub(super) fn load(args: &TlsArgs, users: Option<&Path>, hosts: Vec<String>) -> Result<Security, String> {
        let mut security = Security::default();
        if let Some(file) = users {
            security.acceptor.users = Some(Arc::new(Users::read(file)?));
            security.export(variables::USERS, file);
            let text = tribunal_text::read(file).unwrap_or_default();
            let users =
                text.lines().filter(|line| !line.trim_start().starts_with('#')).filter_map(|line| line.split_once('='));
            users.for_each(|(_, password)| tribunal_reports::secrets::add(password));
        }
        if let Some((chain, key)) = args.tls_cert.as_ref().zip(args.tls_key.as_ref()) {
            let ca = args.tls_ca.as_deref();
            if args.tls_client_auth && ca.is_none() {
                return Err("--tls-client-auth with --tls-cert needs --tls-ca FILE, the CA of the clients".into());
            }
            security.acceptor.tls =
                Some(ServerTls::new(&Identity::read(chain, key)?, ca.as_slice(), args.tls_client_auth)?);
            ca.iter().for_each(|ca| security.export(variables::CA, ca));
        } else if args.tls || args.tls_dir.is_some() {
            security.generate(args, hosts)?;
        }
        Ok(security)
    }

    fn generate(&mut self, args: &TlsArgs, mut hosts: Vec<String>) -> Result<(), String> {
        let files = match &args.tls_dir {
            Some(folder) => TestCa::open(folder)?,
            None => {
                let folder = TempDir::with_prefix("tribunal-tls-");
                let folder =
                    folder.map_err(|error| format!("cannot make a temporary folder: {error}; give --tls-dir"))?;
                TestCa::open(self.temporary.insert(folder).path())?
            }
        };
        hosts.extend(["localhost", "127.0.0.1", "::1"].map(String::from));
        hosts.stable_sort();
        hosts.dedup();
        let cas: Vec<&Path> = args.tls_ca.as_deref().into_iter().chain([files.ca.as_path()]).collect();
        self.acceptor.tls = Some(ServerTls::new(&files.issue(hosts)?, &cas, args.tls_client_auth)?);
        self.export(variables::CA, &files.ca);
        self.export(variables::CERT, &files.client_cert);
        self.export(variables::KEY, &files.client_key);
        self.export("TRIBUNAL_TLS_KEYSTORE", &files.client_keystore);
        Ok(())
    }

    /// The settings of `serve`. The clients inside this process use them from now on.
    pub(super) fn install(args: &ServeArgs) -> Result<Security, String> {
        Security::of_serve(args).inspect(|security| security.acceptor.connector().install())
    }

    pub(super) fn of_serve(args: &ServeArgs) -> Result<Security, String> {
        let SecurityArgs { tls, sasl_users, sasl_mechanisms } = &args.security;
        if args.peers.is_some() && tls.tls && tls.tls_dir.is_none() && tls.tls_cert.is_none() {
            return Err("the processes of --peers need one CA: give each the same --tls-dir, or --tls-cert".into());
        }
        let peers = args.peers.iter().flat_map(|peers| peers.split(','));
        let peers = peers.filter_map(|peer| Some(peer.split_once('@')?.1.rsplit_once(':')?.0.trim_matches(['[', ']'])));
        let mut hosts: Vec<String> = peers.map(String::from).chain([args.listen.ip().to_string()]).collect();
        hosts.extend(args.advertised.iter().map(|advertised| advertised.host.clone()));
        #[cfg(feature = "registry")]
        hosts.extend(args.registry.map(|address| address.ip().to_string()));
        let mut security = Security::load(tls, sasl_users.as_deref(), hosts)?;
        security.acceptor.mechanisms.clone_from(sasl_mechanisms);
        security.environment.push((variables::PROTOCOL, security.acceptor.protocol().to_owned()));
        if sasl_users.is_some() {
            security.environment.push((variables::MECHANISM, security.acceptor.offered()[0].name().to_owned()));
        }
        Ok(security)
    }

    fn export(&mut self, name: &'static str, file: &Path) {
        // An app may run in another folder.
        self.environment.push((name, std::path::absolute(file).as_deref().unwrap_or(file).display().to_string()));
    }

    /// The end of the ready line. It is empty without TLS and SASL.
    pub(super) fn summary(&self) -> String {
        let setting = |(name, value): &(&str, String)| match *name {
            variables::PROTOCOL if !self.acceptor.is_open() => Some(format!(", security.protocol={value}")),
            variables::CA => Some(format!(", ssl.ca.location={value}")),
            _ => None,
        };
        self.environment.iter().rev().filter_map(setting).collect()
    }
}

impl SecurityArgs {
    /// Whether they require TLS, client certificates and SASL.
    pub(super) fn layers(&self) -> [bool; 3] {
        let TlsArgs { tls, tls_dir, tls_cert, tls_client_auth, .. } = &self.tls;
        [*tls || tls_dir.is_some() || tls_cert.is_some(), *tls_client_auth, self.sasl_users.is_some()]
    }

    /// The same flags, for a child `serve`.
    pub(super) fn flags(&self) -> Vec<String> {
        let SecurityArgs { tls, sasl_users, sasl_mechanisms } = self;
        let TlsArgs { tls, tls_dir, tls_cert, tls_key, tls_ca, tls_client_auth } = tls;
        let switches = [("--tls", tls), ("--tls-client-auth", tls_client_auth)];
        let switches = switches.into_iter().filter(|(_, is_on)| **is_on).map(|(flag, _)| flag.to_owned());
        let files = [
            ("--tls-dir", tls_dir),
            ("--tls-cert", tls_cert),
            ("--tls-key", tls_key),
            ("--tls-ca", tls_ca),
            ("--sasl-users", sasl_users),
        ];
        let files =
            files.into_iter().filter_map(|(flag, file)| Some([flag.to_owned(), file.as_ref()?.display().to_string()]));
        let mechanisms = sasl_mechanisms.iter().map(|one| ["--sasl-mechanisms", one.name()].map(String::from));
        switches.chain(files.chain(mechanisms).flatten()).collect()
    }
}
