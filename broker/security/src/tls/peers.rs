//! The certificates that a server trusts: its own, and those of its CAs.
//!
//! A user's certificate rarely names 127.0.0.1, and may not allow client authentication. The brokers of a process still have
//! to connect to each other. So exactly that certificate is accepted, from a peer that proves it has the key.

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};

use super::provider;

#[derive(Debug)]
pub(super) struct Peers {
    own: CertificateDer<'static>,
    /// `None` without a CA.
    servers: Option<Arc<WebPkiServerVerifier>>,
    clients: Option<Arc<dyn ClientCertVerifier>>,
    mutual: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Peers {
    pub(super) fn new(own: CertificateDer<'static>, roots: RootCertStore, mutual: bool) -> Peers {
        let roots = Arc::new(roots);
        let servers = WebPkiServerVerifier::builder_with_provider(roots.clone(), provider()).build().ok();
        let clients = WebPkiClientVerifier::builder_with_provider(roots, provider()).build().ok();
        Peers { own, servers, clients, mutual, algorithms: provider().signature_verification_algorithms }
    }
}

/// The methods that both verifier traits have.
macro_rules! signatures {
    ($($verify:ident),*) => {
        $(fn $verify(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            $verify(message, certificate, signature, &self.algorithms)
        })*

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.algorithms.supported_schemes()
        }
    };
}

impl ServerCertVerifier for Peers {
    signatures!(verify_tls12_signature, verify_tls13_signature);

    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if *leaf == self.own {
            return Ok(ServerCertVerified::assertion());
        }
        self.servers.as_ref().ok_or(CertificateError::UnknownIssuer)?.verify_server_cert(leaf, chain, name, ocsp, now)
    }
}

impl ClientCertVerifier for Peers {
    signatures!(verify_tls12_signature, verify_tls13_signature);

    fn offer_client_auth(&self) -> bool {
        self.mutual
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.clients.as_ref().map_or(&[], |clients| clients.root_hint_subjects())
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if *leaf == self.own {
            return Ok(ClientCertVerified::assertion());
        }
        self.clients.as_ref().ok_or(CertificateError::UnknownIssuer)?.verify_client_cert(leaf, chain, now)
    }
}
