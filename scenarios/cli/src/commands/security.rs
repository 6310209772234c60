//! Loads and generates the certificates and the users that the TLS and SASL flags name.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use tempfile::TempDir;
use tribunal_contract::StableSort;
use tribunal_hosts::Environment;
use tribunal_security::{Acceptor, Identity, ServerTls, TestCa, Users, variables};

use super::security_args::{SecurityArgs, TlsArgs};
use super::serve_args::ServeArgs;
use super::wrong::Cause;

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
    pub(super) fn load(args: &TlsArgs, users: Option<&Path>, hosts: Vec<String>) -> Result<Security, SecurityError> {
        let mut security = Security::default();
        if let Some(file) = users {
            security.acceptor.users = Some(Arc::new(Users::read(file).map_err(SecurityError::unusable)?));
            security.export(variables::USERS, file);
            let text = tribunal_text::read(file).unwrap_or_default();
            let users =
                text.lines().filter(|line| !line.trim_start().starts_with('#')).filter_map(|line| line.split_once('='));
            users.for_each(|(_, password)| tribunal_reports::secrets::add(password));
        }
        if let Some((chain, key)) = args.tls_cert.as_ref().zip(args.tls_key.as_ref()) {
            let ca = args.tls_ca.as_deref();
            if args.tls_client_auth && ca.is_none() {
                return Err(SecurityError::NoClientCa);
            }
            let identity = Identity::read(chain, key).map_err(SecurityError::unusable)?;
            let tls = ServerTls::new(&identity, ca.as_slice(), args.tls_client_auth);
            security.acceptor.tls = Some(tls.map_err(SecurityError::unusable)?);
            ca.iter().for_each(|ca| security.export(variables::CA, ca));
        } else if args.tls || args.tls_dir.is_some() {
            security.generate(args, hosts)?;
        }
        Ok(security)
    }

    /// Sets up TLS with a certificate for `hosts` from a test CA, and exports the files that a client needs.
    fn generate(&mut self, args: &TlsArgs, mut hosts: Vec<String>) -> Result<(), SecurityError> {
        let files = match &args.tls_dir {
            Some(folder) => TestCa::open(folder).map_err(SecurityError::unusable)?,
            None => {
                let folder = TempDir::with_prefix("tribunal-tls-").map_err(SecurityError::TemporaryFolder)?;
                TestCa::open(self.temporary.insert(folder).path()).map_err(SecurityError::unusable)?
            }
        };
        hosts.extend(["localhost", "127.0.0.1", "::1"].map(String::from));
        hosts.stable_sort();
        hosts.dedup();
        let cas: Vec<&Path> = args.tls_ca.as_deref().into_iter().chain([files.ca.as_path()]).collect();
        let identity = files.issue(hosts).map_err(SecurityError::unusable)?;
        let tls = ServerTls::new(&identity, &cas, args.tls_client_auth);
        self.acceptor.tls = Some(tls.map_err(SecurityError::unusable)?);
        self.export(variables::CA, &files.ca);
        self.export(variables::CERT, &files.client_cert);
        self.export(variables::KEY, &files.client_key);
        self.export("TRIBUNAL_TLS_KEYSTORE", &files.client_keystore);
        Ok(())
    }

    /// The settings of `serve`. The clients inside this process use them from now on.
    pub(super) fn install(args: &ServeArgs) -> Result<Security, SecurityError> {
        Security::of_serve(args).inspect(|security| security.acceptor.connector().install())
    }

    pub(super) fn of_serve(args: &ServeArgs) -> Result<Security, SecurityError> {
        let SecurityArgs { tls, sasl_users, sasl_mechanisms } = &args.security;
        if args.peers.is_some() && tls.tls && tls.tls_dir.is_none() && tls.tls_cert.is_none() {
            return Err(SecurityError::NoSharedCa);
        }
        let peers = args.peers.iter().flat_map(|peers| peers.split(','));
        let peers = peers.filter_map(|peer| Some(peer.split_once('@')?.1.rsplit_once(':')?.0.trim_matches(['[', ']'])));
        let mut hosts: Vec<String> = peers.map(String::from).chain([args.listen.ip().to_string()]).collect();
        hosts.extend(args.advertised.iter().map(|advertised| advertised.host.clone()));
        hosts.extend(args.registry_address().map(|address| address.ip().to_string()));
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

/// Why TLS or SASL cannot be set up.
#[derive(Debug)]
pub(super) enum SecurityError {
    NoClientCa,
    NoSharedCa,
    TemporaryFolder(std::io::Error),
    /// A certificate, a key or the file of users cannot be read or made.
    Unusable(Cause),
}

impl fmt::Display for SecurityError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoClientCa => {
                write!(f, "--tls-client-auth with --tls-cert needs --tls-ca FILE, the CA of the clients")
            }
            Self::NoSharedCa => {
                write!(f, "the processes of --peers need one CA: give each the same --tls-dir, or --tls-cert")
            }
            Self::TemporaryFolder(error) => write!(f, "cannot make a temporary folder: {error}; give --tls-dir"),
            Self::Unusable(cause) => write!(f, "{cause}"),
        }
    }
}

impl std::error::Error for SecurityError {}

impl SecurityError {
    pub(super) fn unusable(cause: impl Into<Cause>) -> SecurityError {
        SecurityError::Unusable(cause.into())
    }
}
