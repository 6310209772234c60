//! TLS 1.2 and 1.3, by rustls.

mod peers;

use std::hash::{Hash, Hasher};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, Error, RootCertStore, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use self::peers::Peers;
use crate::{TlsSession, denied, read_file, variables};

/// Both directions of a connection.
pub trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// An established connection. Flush it after writing.
pub enum Stream {
    /// Without TLS.
    Plain(TcpStream),
    /// With TLS.
    Tls(Box<TlsStream<TcpStream>>),
}

impl Stream {
    /// Borrows it for reading and writing.
    pub fn io(&mut self) -> &mut dyn Io {
        match self {
            Stream::Plain(tcp) => tcp,
            Stream::Tls(tls) => tls,
        }
    }

    /// Converts it for reading and writing.
    pub fn into_io(self) -> Box<dyn Io> {
        match self {
            Stream::Plain(tcp) => Box::new(tcp),
            Stream::Tls(tls) => tls,
        }
    }

    /// The socket and its session, which may hold data that was received and not read.
    pub fn into_parts(self) -> (TcpStream, Option<Box<TlsSession>>) {
        fn parts((tcp, session): (TcpStream, impl Into<TlsSession>)) -> (TcpStream, Option<Box<TlsSession>>) {
            (tcp, Some(Box::new(session.into())))
        }
        match self {
            Stream::Plain(tcp) => (tcp, None),
            Stream::Tls(tls) => match *tls {
                TlsStream::Client(tls) => parts(tls.into_inner()),
                TlsStream::Server(tls) => parts(tls.into_inner()),
            },
        }
    }
}

#[allow(deprecated, reason = "ring has no post-quantum key exchange, but it builds quickly with only a C compiler")]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Reads a PEM file. Text that was copied from YAML is often indented.
fn read_pem(path: &Path) -> Result<String, String> {
    Ok(read_file(path)?.lines().flat_map(|line| [line.trim(), "\n"]).collect())
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(read_pem(path)?.as_bytes()).collect();
    let wrong =
        || format!("{}: expected PEM certificates, each from BEGIN CERTIFICATE to END CERTIFICATE", path.display());
    all.ok().filter(|all| !all.is_empty()).ok_or_else(wrong)
}

fn trusted(files: &[&Path]) -> Result<Vec<CertificateDer<'static>>, String> {
    let mut trusted = Vec::new();
    for file in files {
        for certificate in certificates(file)? {
            RootCertStore::empty().add(certificate.clone()).map_err(|error| format!("{}: {error}", file.display()))?;
            trusted.push(certificate);
        }
    }
    Ok(trusted)
}

/// A certificate chain and its private key.
pub struct Identity(Arc<CertifiedKey>);

impl Identity {
    /// Reads PEM files. Both may be the same file.
    ///
    /// # Errors
    /// If a file is invalid, or the key is not that of the first certificate.
    pub fn read(chain: &Path, key: &Path) -> Result<Identity, String> {
        let certificates = certificates(chain)?;
        let secret = PrivateKeyDer::from_pem_slice(read_pem(key)?.as_bytes()).map_err(|_| {
            format!("{}: expected an unencrypted PEM private key; `openssl pkey` removes a passphrase", key.display())
        })?;
        Identity::new(certificates, secret).map_err(|error| {
            let (chain, key) = (chain.display(), key.display());
            format!(
                "cannot use {chain} with {key}: {error}; the first certificate must be X.509 v3 and belong to the key"
            )
        })
    }

    pub(crate) fn new(chain: Vec<CertificateDer<'static>>, key: PrivateKeyDer<'static>) -> Result<Identity, Error> {
        CertifiedKey::from_der(chain, key, &provider()).map(Arc::new).map(Identity)
    }

    fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(self.0.clone().into())
    }
}

/// A client's TLS settings. Only clones are equal.
#[derive(Clone)]
pub struct ClientTls(Arc<ClientConfig>);

impl ClientTls {
    /// Trusts the system's CAs and those in the PEM file `ca`. `identity` is for mutual TLS.
    ///
    /// # Errors
    /// If the file is invalid.
    pub fn new(ca: Option<&Path>, identity: Option<Identity>) -> Result<ClientTls, String> {
        let trusted = [trusted(ca.as_slice())?, rustls_native_certs::load_native_certs().certs].concat();
        let peers = Arc::new(Peers::new(None, trusted, false));
        let config = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let config = config.map_err(|error| error.to_string())?.dangerous().with_custom_certificate_verifier(peers);
        Ok(ClientTls(Arc::new(match identity {
            Some(identity) => config.with_client_cert_resolver(identity.resolver()),
            None => config.with_no_client_auth(),
        })))
    }

    /// The settings in [`variables`].
    ///
    /// # Errors
    /// The variable or file that is missing or invalid.
    pub fn from_environment() -> Result<ClientTls, String> {
        use variables::{CA, CERT, KEY, get};
        let [ca, chain, key] = [CA, CERT, KEY].map(|name| get(name).map(PathBuf::from));
        let identity = match (chain, key) {
            (None, None) => None,
            (Some(chain), Some(key)) => Some(Identity::read(&chain, &key)?),
            _ => return Err(format!("mutual TLS needs both {CERT} and {KEY}")),
        };
        ClientTls::new(ca.as_deref(), identity)
    }

    /// Performs the handshake with the server at `host:port`.
    ///
    /// # Errors
    /// `PermissionDenied` if TLS fails. Other kinds are failures of the network.
    pub async fn connect(&self, tcp: TcpStream, address: &str) -> io::Result<Stream> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned()).map_err(|error| denied(format!("{host}: {error}")))?;
        let tls = TlsConnector::from(self.0.clone()).connect(name, tcp).await.map_err(explain_to_client)?;
        Ok(Stream::Tls(Box::new(tls.into())))
    }
}

impl PartialEq for ClientTls {
    fn eq(&self, other: &ClientTls) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for ClientTls {}

impl Hash for ClientTls {
    fn hash<H: Hasher>(&self, state: &mut H) {
        Arc::as_ptr(&self.0).hash(state);
    }
}

impl fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientTls")
    }
}

/// A server's TLS settings.
#[derive(Clone, Debug)]
pub struct ServerTls {
    config: Arc<ServerConfig>,
    peer: ClientTls,
}

impl ServerTls {
    /// A server that trusts its own certificate and the CAs in these PEM files. If `mutual`, clients need a certificate.
    ///
    /// # Errors
    /// If a file is invalid.
    pub fn new(identity: &Identity, cas: &[&Path], mutual: bool) -> Result<ServerTls, String> {
        let peers = Arc::new(Peers::new(Some(identity.0.cert[0].clone()), trusted(cas)?, mutual));
        let build = || -> Result<ServerTls, Error> {
            let config = ServerConfig::builder_with_provider(provider())
                .with_safe_default_protocol_versions()?
                .with_client_cert_verifier(peers.clone())
                .with_cert_resolver(identity.resolver());
            let peer = ClientConfig::builder_with_provider(provider())
                .with_safe_default_protocol_versions()?
                .dangerous()
                .with_custom_certificate_verifier(peers.clone())
                .with_client_cert_resolver(identity.resolver());
            Ok(ServerTls { config: Arc::new(config), peer: ClientTls(Arc::new(peer)) })
        };
        build().map_err(|error| error.to_string())
    }

    /// The settings with which the server connects to itself and its peers.
    pub fn peer(&self) -> &ClientTls {
        &self.peer
    }

    pub(crate) async fn accept(&self, tcp: TcpStream) -> io::Result<Stream> {
        let tls = TlsAcceptor::from(self.config.clone()).accept(tcp).await.map_err(|error| {
            explain(error, |cause| match cause {
                Error::NoCertificatesPresented => "give the client a certificate, or leave out --tls-client-auth",
                Error::InvalidCertificate(_) => {
                    "the client needs a valid X.509 v3 certificate from the test CA or --tls-ca"
                }
                Error::PeerIncompatible(_) => "the client needs TLS 1.3, or TLS 1.2 with ECDHE and an AEAD cipher",
                _ => "the client must trust this server's CA, and use a host name that is in its certificate",
            })
        })?;
        Ok(Stream::Tls(Box::new(tls.into())))
    }
}

pub(crate) fn explain_to_client(error: io::Error) -> io::Error {
    explain(error, |cause| match cause {
        Error::InvalidCertificate(_) => {
            "check the host name and the trusted CA (TRIBUNAL_TLS_CA; --tls-ca between servers)"
        }
        Error::AlertReceived(_) => "check the client's certificate (TRIBUNAL_TLS_CERT)",
        _ => "check that the server uses TLS",
    })
}

/// Adds a remedy to an error of TLS. Errors of the network stay as they are.
fn explain(error: io::Error, remedy: impl Fn(&Error) -> &'static str) -> io::Error {
    match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(cause) => denied(format!("TLS failed ({cause}): {}", remedy(cause))),
        None => error,
    }
}

/// Whether a read has failed because the server refuses the client's certificate, or its lack of one.
pub fn is_certificate_refused(error: &io::Error) -> bool {
    use rustls::AlertDescription::{
        BadCertificate, CertificateExpired, CertificateRequired, CertificateUnknown, DecryptError, UnknownCA,
    };
    let alerts = [BadCertificate, CertificateExpired, CertificateRequired, CertificateUnknown, DecryptError, UnknownCA];
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
    matches!(cause, Some(Error::AlertReceived(alert)) if alerts.contains(alert))
}
