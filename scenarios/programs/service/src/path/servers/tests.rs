//! What generated programs against real servers cannot reach: `tests/deterministic/paths.py` has those.

use tribunal_process::Transfer;

use super::super::calls::{Call, Fate, Outcome};
use super::ServerConnection;

/// The name, the result and the fate of each request. `>` marks what is sent. The bytes arrive in pieces of this size.
fn decoded(exchange: &[(char, Vec<u8>)], piece: usize) -> Vec<(String, Outcome, Fate)> {
    let (mut server, mut calls) = (ServerConnection::default(), Vec::new());
    for (nth, (direction, bytes)) in exchange.iter().enumerate() {
        // The first bytes tell the protocol.
        for part in bytes.chunks(if nth == 0 { bytes.len() } else { piece }).map(<[u8]>::to_vec) {
            server.take(
                if *direction == '>' { Transfer::Sent(part) } else { Transfer::Received(part) },
                Call::default(),
                &mut calls,
            );
        }
    }
    server.finish(&mut calls);
    super::settle_prepared(&mut calls);
    calls
        .iter()
        .filter_map(|call| call.request().map(|own| (own.name.clone(), call.outcome.clone(), own.fate)))
        .collect()
}

fn check(exchange: &[(char, Vec<u8>)], expected: &[(&str, Outcome, Fate)]) {
    let expected =
        Vec::from_iter(expected.iter().map(|(name, outcome, fate)| (name.to_string(), outcome.clone(), *fate)));
    for piece in [1, 7, 1_000] {
        assert_eq!(decoded(exchange, piece), expected, "pieces of {piece}");
    }
}

fn done(result: &str) -> Outcome {
    Outcome::Done(result.to_owned())
}

#[test]
fn a_deadlock_undoes_the_transaction_of_mysql() {
    let packet = |sequence: u8, payload: &[u8]| [&[payload.len() as u8, 0, 0, sequence], payload].concat();
    let query = |sql: &str| ('>', packet(0, &[b"\x03", sql.as_bytes()].concat()));
    let ok = |rows: u8, status: u8| ('<', packet(1, &[0, rows, 0, status, 0, 0, 0]));
    let exchange = [
        ('<', packet(0, b"\x0a10.11\0")),
        ('>', packet(1, &[0; 32])),
        ok(0, 0),
        query("INSERT INTO a VALUES (1)"),
        ok(1, 1),
        query("UPDATE b SET n = 1"),
        ('<', packet(1, b"\xff\xbd\x04#40001Deadlock")),
        query("INSERT INTO c VALUES (1)"),
        ok(2, 1),
        query("COMMIT"),
    ];
    check(
        &exchange,
        &[
            ("INSERT INTO a", done("1 row"), Fate::RolledBack),
            ("UPDATE b", Outcome::Failed("Deadlock".into()), Fate::Refused),
            ("INSERT INTO c", done("2 rows"), Fate::Unknown),
            ("COMMIT", Outcome::Open, Fate::Unknown),
        ],
    );
}

#[test]
fn a_failed_parse_of_postgres_is_a_call() {
    let message = |kind: u8, body: &[u8]| [&[kind, 0, 0, 0, body.len() as u8 + 4], body].concat();
    let exchange = [
        ('>', b"\0\0\0\x10\0\x03\0\0user\0a\0\0".to_vec()),
        ('<', message(b'Z', b"I")),
        ('>', message(b'Q', b"BEGIN; INSERT INTO a VALUES (';')\0")),
        ('<', [message(b'C', b"BEGIN\0"), message(b'C', b"INSERT 0 1\0"), message(b'Z', b"T")].concat()),
        ('>', [message(b'P', b"\0UPDATE b SET n = 1\0\0\0"), message(b'S', b"")].concat()),
        ('<', [message(b'E', b"SERROR\0Mno table\0\0"), message(b'Z', b"E")].concat()),
    ];
    check(
        &exchange,
        &[
            ("BEGIN", done(""), Fate::Uncommitted),
            ("INSERT INTO a", done("1 row"), Fate::Uncommitted),
            ("UPDATE b", Outcome::Failed("no table".into()), Fate::Refused),
        ],
    );
}

#[test]
fn a_prepared_transaction_has_the_fate_of_its_end() {
    let message = |kind: u8, body: &str| [&[kind, 0, 0, 0, body.len() as u8 + 4], body.as_bytes()].concat();
    let mut exchange = vec![('>', b"\0\0\0\x10\0\x03\0\0user\0a\0\0".to_vec()), ('<', message(b'Z', "I"))];
    let mut run = |sql: &str, tag: &str, status: &str| {
        exchange.push(('>', message(b'Q', &format!("{sql}\0"))));
        exchange.push(('<', [message(b'C', &format!("{tag}\0")), message(b'Z', status)].concat()));
    };
    for table in ["a", "b", "c"] {
        run("BEGIN", "BEGIN", "T");
        run(&format!("INSERT INTO {table} VALUES (1)"), "INSERT 0 1", "T");
        run(&format!("PREPARE TRANSACTION '{table}'"), "PREPARE TRANSACTION", "I");
    }
    run("ROLLBACK PREPARED 'b'", "ROLLBACK PREPARED", "I");
    run("COMMIT PREPARED 'a';", "COMMIT PREPARED", "I");
    let inserts = decoded(&exchange, 7).into_iter().filter(|(name, ..)| name.starts_with("INSERT"));
    assert_eq!(Vec::from_iter(inserts.map(|(.., fate)| fate)), [Fate::Stored, Fate::RolledBack, Fate::Uncommitted]);
}

#[test]
fn a_message_that_redis_pushes_answers_no_command() {
    let exchange = [
        ('>', b"*2\r\n$4\r\nINCR\r\n$1\r\na\r\n*2\r\n$3\r\nGET\r\n$1\r\nb\r\n".to_vec()),
        ('<', b">1\r\n$10\r\ninvalidate\r\n:7\r\n$6\r\nsecret\r\n".to_vec()),
    ];
    check(&exchange, &[("INCR", done("7"), Fate::Stored), ("GET", done(""), Fate::Stored)]);
}

#[test]
fn an_http_request_has_its_final_status() {
    let exchange = [
        ('>', b"POST /orders HTTP/1.1\r\nExpect: 100-continue\r\n\r\n".to_vec()),
        ('<', b"HTTP/1.1 100 Continue\r\n\r\n".to_vec()),
        ('>', b"{}".to_vec()),
        ('<', b"HTTP/1.1 503 Busy\r\n\r\n".to_vec()),
    ];
    check(&exchange, &[("POST /orders", Outcome::Failed("503 Busy".into()), Fate::Unknown)]);
}
