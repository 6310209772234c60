//! The TLS and SASL flags of `serve`, `hunt` and `registry`. No flag holds a password, because commands are printed and saved.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use tribunal_security::Mechanism;

const HEADING: &str = "Security";

#[derive(Clone, Debug, Args)]
#[command(group(ArgGroup::new("encrypted").multiple(true).args(["tls", "tls_dir", "tls_cert"])))]
pub(crate) struct TlsArgs {
    /// Require TLS, with a certificate from a generated test CA unless --tls-cert is given
    #[arg(long, help_heading = HEADING)]
    pub(super) tls: bool,
    /// Require TLS, and keep the test CA and a client certificate in this folder for later runs
    #[arg(long, value_name = "DIR", conflicts_with_all = ["tls_cert", "tls_key"], help_heading = HEADING)]
    pub(super) tls_dir: Option<PathBuf>,
    /// Require TLS, with this PEM certificate chain
    #[arg(long, value_name = "FILE", requires = "tls_key", help_heading = HEADING)]
    pub(super) tls_cert: Option<PathBuf>,
    /// The unencrypted PEM private key of --tls-cert
    #[arg(long, value_name = "FILE", requires = "tls_cert", help_heading = HEADING)]
    pub(super) tls_key: Option<PathBuf>,
    /// PEM certificates of the CAs that sign the certificates of clients and of other processes
    #[arg(long, value_name = "FILE", requires = "encrypted", help_heading = HEADING)]
    pub(super) tls_ca: Option<PathBuf>,
    /// Require a client certificate from the test CA or --tls-ca (mutual TLS)
    #[arg(long, requires = "encrypted", help_heading = HEADING)]
    pub(super) tls_client_auth: bool,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct SecurityArgs {
    #[command(flatten)]
    pub(super) tls: TlsArgs,
    /// Require SASL, and basic authentication at the registry. The file has a NAME=PASSWORD line for each user
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub(super) sasl_users: Option<PathBuf>,
    /// The enabled SASL mechanisms [default: SCRAM-SHA-256,SCRAM-SHA-512,PLAIN]
    #[arg(long, value_name = "NAME,…", value_delimiter = ',', requires = "sasl_users", help_heading = HEADING)]
    pub(super) sasl_mechanisms: Vec<Mechanism>,
}

impl SecurityArgs {
    /// Whether they require TLS, client certificates and SASL.
    pub(super) fn layers(&self) -> [bool; 3] {
        let TlsArgs { tls, tls_dir, tls_cert, tls_client_auth, .. } = &self.tls;
        [*tls || tls_dir.is_some() || tls_cert.is_some(), *tls_client_auth, self.sasl_users.is_some()]
    }

    /// The words that give these settings to a child `serve`.
    pub(super) fn flags(&self) -> Vec<String> {
        let TlsArgs { tls, tls_dir, tls_cert, tls_key, tls_ca, tls_client_auth } = &self.tls;
        let mut flags = Vec::new();
        for (flag, is_on) in [("--tls", tls), ("--tls-client-auth", tls_client_auth)] {
            if *is_on {
                flags.push(flag.to_owned());
            }
        }
        let files = [
            ("--tls-dir", tls_dir),
            ("--tls-cert", tls_cert),
            ("--tls-key", tls_key),
            ("--tls-ca", tls_ca),
            ("--sasl-users", &self.sasl_users),
        ];
        for (flag, file) in files {
            if let Some(file) = file {
                flags.extend([flag.to_owned(), file.display().to_string()]);
            }
        }
        for mechanism in &self.sasl_mechanisms {
            flags.extend(["--sasl-mechanisms".to_owned(), mechanism.name().to_owned()]);
        }
        flags
    }
}
