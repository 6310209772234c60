//! The tokens of PLAIN (RFC 4616) and SCRAM (RFC 5802). As in Kafka, there is no channel binding and no SASLprep.

use std::num::NonZeroU32;

use base64::prelude::{BASE64_STANDARD, Engine};
use ring::{digest, hmac, pbkdf2, rand};
use subtle::ConstantTimeEq;

use crate::{Credentials, Users};

/// Kafka's least and greatest number of iterations.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4_096).unwrap();
const MAX_ITERATIONS: NonZeroU32 = NonZeroU32::new(16_384).unwrap();

/// A SASL mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mechanism {
    /// `PLAIN`.
    Plain,
    /// `SCRAM-SHA-256`.
    ScramSha256,
    /// `SCRAM-SHA-512`.
    ScramSha512,
}

impl Mechanism {
    /// Every mechanism.
    pub const ALL: &[Mechanism] = &[Mechanism::ScramSha256, Mechanism::ScramSha512, Mechanism::Plain];

    /// The value of `sasl.mechanism`.
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::ScramSha256 => "SCRAM-SHA-256",
            Mechanism::ScramSha512 => "SCRAM-SHA-512",
        }
    }
}

impl std::str::FromStr for Mechanism {
    type Err = String;

    fn from_str(text: &str) -> Result<Mechanism, String> {
        let found = Mechanism::ALL.iter().find(|known| known.name().eq_ignore_ascii_case(text.trim()));
        found.copied().ok_or_else(|| "the mechanisms are PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512".to_owned())
    }
}

/// The keys that SCRAM derives from a password.
pub(crate) struct ScramKeys {
    salt: Vec<u8>,
    client: hmac::Tag,
    stored: hmac::Key,
    server: hmac::Key,
}

impl ScramKeys {
    fn derive(mechanism: Mechanism, password: &str, salt: Vec<u8>, iterations: NonZeroU32) -> ScramKeys {
        let (mac, kdf) = match mechanism {
            Mechanism::ScramSha512 => (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
            _ => (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
        };
        let mut salted = vec![0; mac.digest_algorithm().output_len()];
        pbkdf2::derive(kdf, iterations, &salt, password.as_bytes(), &mut salted);
        let salted = hmac::Key::new(mac, &salted);
        let client = hmac::sign(&salted, b"Client Key");
        let stored = hmac::Key::new(mac, digest::digest(mac.digest_algorithm(), client.as_ref()).as_ref());
        ScramKeys { salt, client, stored, server: hmac::Key::new(mac, hmac::sign(&salted, b"Server Key").as_ref()) }
    }

    /// The client's proof and the server's final message for an AuthMessage.
    fn sign(&self, message: &str) -> (String, String) {
        let [client, server] = [&self.stored, &self.server].map(|key| hmac::sign(key, message.as_bytes()));
        let proof: Vec<u8> = self.client.as_ref().iter().zip(client.as_ref()).map(|(a, b)| a ^ b).collect();
        (BASE64_STANDARD.encode(proof), format!("v={}", BASE64_STANDARD.encode(server)))
    }
}

pub(crate) fn nonce() -> String {
    let random = rand::generate(&rand::SystemRandom::new()).expect("the system has random numbers");
    format!("{:032x}", u128::from_le_bytes(random.expose()))
}

/// The values of a SCRAM message's first attributes. Extensions may follow them.
fn attributes<'a, const N: usize>(message: &'a str, names: [&str; N]) -> Option<[&'a str; N]> {
    let values = message.split(',').zip(names).map(|(part, name)| part.strip_prefix(name));
    values.collect::<Option<Vec<_>>>()?.try_into().ok()
}

/// The server's side of an exchange.
pub(crate) enum Login<'a> {
    Started(Mechanism, &'a Users),
    Challenged { keys: &'a ScramKeys, binding: String, nonce: String, messages: String },
    Accepted,
}

impl<'a> Login<'a> {
    /// The next state and the reply to a client's token. `None` refuses the client.
    pub(crate) fn step(self, token: &[u8]) -> Option<(Login<'a>, String)> {
        let token = str::from_utf8(token).ok()?;
        match self {
            Login::Started(Mechanism::Plain, users) => {
                let [role, name, password] = token.split('\0').collect::<Vec<_>>()[..] else { return None };
                let is_valid = (role.is_empty() || role == name) && users.accepts(name, password);
                is_valid.then(|| (Login::Accepted, String::new()))
            }
            Login::Started(mechanism, users) => {
                let ["n" | "y", role, bare] = token.splitn(3, ',').collect::<Vec<_>>()[..] else { return None };
                let [name, theirs] = attributes(bare, ["n=", "r="])?;
                if !role.is_empty() && role.strip_prefix("a=") != Some(name) {
                    return None;
                }
                let account = users.accounts.get(&name.replace("=2C", ",").replace("=3D", "="))?;
                let keys = account.scram[usize::from(mechanism == Mechanism::ScramSha512)]
                    .get_or_init(|| ScramKeys::derive(mechanism, &account.password, nonce().into(), ITERATIONS));
                let nonce = format!("{theirs}{}", nonce());
                let challenge = format!("r={nonce},s={},i={ITERATIONS}", BASE64_STANDARD.encode(&keys.salt));
                let binding = BASE64_STANDARD.encode(token.strip_suffix(bare)?);
                Some((Login::Challenged { keys, binding, nonce, messages: format!("{bare},{challenge}") }, challenge))
            }
            Login::Challenged { keys, binding, nonce, messages } => {
                let (signed, proof) = token.rsplit_once(",p=")?;
                let [bound, repeated] = attributes(signed, ["c=", "r="])?;
                let (expected, last) = keys.sign(&format!("{messages},{signed}"));
                let is_proven: bool = proof.as_bytes().ct_eq(expected.as_bytes()).into();
                // Older versions of librdkafka put their own nonce in front once more.
                (is_proven && bound == binding && repeated.ends_with(&nonce)).then_some((Login::Accepted, last))
            }
            Login::Accepted => None,
        }
    }
}

/// The client's side of an exchange.
pub(crate) struct Attempt<'a> {
    pub(crate) mechanism: Mechanism,
    pub(crate) user: &'a Credentials,
    pub(crate) nonce: String,
}

impl Attempt<'_> {
    pub(crate) fn first(&self) -> String {
        match self.mechanism {
            Mechanism::Plain => format!("\0{}\0{}", self.user.name, self.user.password),
            _ => format!("n,,n={},r={}", self.user.name.replace('=', "=3D").replace(',', "=2C"), self.nonce),
        }
    }

    /// SCRAM's second token, and the reply that a server with the password gives. `None` if the challenge is invalid.
    pub(crate) fn prove(&self, challenge: &str) -> Option<(String, String)> {
        let [nonce, salt, iterations] = attributes(challenge, ["r=", "s=", "i="])?;
        nonce.strip_prefix(&self.nonce)?;
        let iterations = iterations.parse().ok().filter(|count| (ITERATIONS..=MAX_ITERATIONS).contains(count))?;
        let keys =
            ScramKeys::derive(self.mechanism, &self.user.password, BASE64_STANDARD.decode(salt).ok()?, iterations);
        let signed = format!("c=biws,r={nonce}");
        let (proof, last) = keys.sign(&format!("{},{challenge},{signed}", self.first().strip_prefix("n,,")?));
        Some((format!("{signed},p={proof}"), last))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scram_proof_is_valid_only_in_its_exchange() {
        let users = Users::parse("a,b=pässword").unwrap();
        for mechanism in [Mechanism::ScramSha256, Mechanism::ScramSha512] {
            let client = Attempt { mechanism, user: users.first(), nonce: "n".into() };
            let start = || Login::Started(mechanism, &users).step(client.first().as_bytes()).unwrap();
            let (server, challenge) = start();
            let (proof, expected) = client.prove(&challenge).unwrap();
            assert!(matches!(server.step(proof.as_bytes()), Some((Login::Accepted, last)) if last == expected));
            assert!(start().0.step(proof.as_bytes()).is_none());
            assert!(client.prove(&challenge.replace("i=4096", "i=4000000000")).is_none());
        }
    }

    #[test]
    fn malformed_tokens_are_refused() {
        let users = Users::parse("a=b").unwrap();
        for token in ["", "\0a\0", "\0a\0b\0", "x\0a\0b", "n,,", "n,,n=a", "n,a=x,n=a,r=1", "p=x,,n=a,r=1"] {
            for &mechanism in Mechanism::ALL {
                assert!(Login::Started(mechanism, &users).step(token.as_bytes()).is_none(), "{token:?}");
            }
        }
    }
}
