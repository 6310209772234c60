//! A generated certificate authority for tests.

use std::error::Error;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use rcgen::{
    BasicConstraints, Certificate, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::PrivateKeyDer;

use crate::{Identity, read_file};

const FILES: [&str; 5] = ["ca.pem", "client.pem", "client.key", "client-keystore.pem", "test-ca.key"];

/// A CA and one client certificate, as PEM files in a folder.
pub struct TestCa {
    /// The CA's certificate.
    pub ca: PathBuf,
    /// The client's certificate.
    pub client_cert: PathBuf,
    /// The client's key.
    pub client_key: PathBuf,
    /// The client's key and certificate in one file, as Java reads them.
    pub client_keystore: PathBuf,
    issuer: Issuer<'static, KeyPair>,
}

impl TestCa {
    /// Opens the CA in a folder, or generates it. Several processes may do so at once.
    ///
    /// # Errors
    /// If the folder cannot be written, or has only some of the files. No file is overwritten.
    pub fn open(folder: &Path) -> Result<TestCa, String> {
        open(folder).map_err(|error| format!("cannot keep a test CA in {}: {error}", folder.display()))
    }

    /// Issues a server's certificate for these host names and IP addresses.
    ///
    /// # Errors
    /// If a name is not ASCII.
    pub fn issue(&self, hosts: Vec<String>) -> Result<Identity, String> {
        let (certificate, key) = issue(&self.issuer, "Tribunal server", hosts).map_err(|error| error.to_string())?;
        Identity::new(vec![certificate.into()], PrivateKeyDer::Pkcs8(key.serialize_der().into()))
            .map_err(|error| error.to_string())
    }
}

fn open(folder: &Path) -> Result<TestCa, Box<dyn Error>> {
    let folder = std::path::absolute(folder)?;
    fs::create_dir_all(&folder)?;
    let lock = File::open(&folder)?;
    lock.lock()?;
    // Certificates are issued under this name, so stored CAs depend on it.
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "Tribunal test CA");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let paths = FILES.map(|name| folder.join(name));
    if !paths.iter().any(|path| path.exists()) {
        let key = KeyPair::generate()?;
        let (ca, ca_key) = (params.self_signed(&key)?.pem(), key.serialize_pem());
        let (client, key) = issue(&Issuer::new(params.clone(), key), "Tribunal client", Vec::new())?;
        let contents = [ca, client.pem(), key.serialize_pem(), key.serialize_pem() + &client.pem(), ca_key];
        for (path, text) in paths.iter().zip(contents) {
            let mode = if text.contains("PRIVATE KEY") { 0o600 } else { 0o644 };
            File::options().write(true).create_new(true).mode(mode).open(path)?.write_all(text.as_bytes())?;
        }
    } else if !paths.iter().all(|path| path.exists()) {
        return Err(format!("it has only some of {}; choose an empty folder", FILES.join(", ")).into());
    }
    let [ca, client_cert, client_key, client_keystore, ca_key] = paths;
    // Checks that the certificate which clients trust is that of the key.
    Identity::read(&ca, &ca_key)?;
    let issuer = Issuer::new(params, KeyPair::from_pem(&read_file(&ca_key)?)?);
    Ok(TestCa { ca, client_cert, client_key, client_keystore, issuer })
}

fn issue(issuer: &Issuer<'_, KeyPair>, name: &str, hosts: Vec<String>) -> Result<(Certificate, KeyPair), rcgen::Error> {
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::ExplicitNoCa;
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let key = KeyPair::generate()?;
    Ok((params.signed_by(&key, issuer)?, key))
}
