//! Messages whose delivery has failed are stored and sent again. One that can never be delivered is reported, and stays.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use tribunal::testing::Trials;
use tribunal::testing::app::{Context, ProducerRecord, Span};
use tribunal_app_database::OpenDatabase;
use tribunal_outbox::{Outbox, PollerConfig, Retries, Schedule, Stored};
use tribunal_patterns::{BackOff, Bugs};
use tribunal_patterns_app::{Service, report_to_topic, send_or_keep, send_stored};
use tribunal_webhook::Webhook;

use super::{Compared, key, read_all};

const MAILS: usize = 30;

/// Sends mails, and first one that is too large. The first `hangs` notifications never end.
async fn mailer(ctx: Context, mut hangs: u32, compared: Compared) -> Result<(), Box<dyn std::error::Error>> {
    let (database, patience) = (ctx.database("mailer.db").await?, Span::from_secs(2));
    let mut config = ctx.producer_config();
    (config.delivery_timeout, config.max_block, config.net.request_timeout) = (patience, patience, Span::from_secs(1));
    let producer = ctx.producer_with(config);
    let retries = || Retries { back_off: BackOff::fixed(Span::from_millis(1), 8), stops_key: false };
    let send = async |mail: String| {
        send_or_keep(&ctx, &database, &producer, ProducerRecord::new("mails", mail), &retries()).await
    };
    let poison = send("x".repeat(3_000)).await?.expect("it is too large");
    let (instance, lease) = ("mailer".to_owned(), Span::from_secs(5));
    let poller =
        PollerConfig { instance, batch: 50, lease, delivery_timeout: patience, retries: retries(), bugs: Bugs::NONE };
    let service = Service { poller, schedule: Schedule::FixedDelay(Span::from_millis(10)) };
    let (inner, table, sender, is_reported) = (ctx.clone(), database.clone(), producer.clone(), hangs < 2);
    ctx.spawn(async move {
        let notify = async |message: &Stored| {
            if hangs > 0 {
                hangs -= 1;
                std::future::pending::<()>().await;
            }
            report_to_topic(&sender, "alerts", message).await
        };
        send_stored(&inner, &table, &sender, service, notify).await
    });
    let mut kept = 0;
    for number in 0..MAILS {
        kept += usize::from(send(format!("mail {number}")).await?.is_some());
        ctx.sleep(Span::from_millis(50)).await;
    }
    assert!(kept > 0, "the brokers were down for longer than a delivery may take");
    ctx.sleep(Span::from_secs(20)).await;
    let partitions = [("mails", 0), ("alerts", 0)];
    let records = read_all(&ctx, &ctx.reader(&partitions), &partitions).await?;
    let (mails, alerts): (Vec<_>, Vec<_>) = records.iter().partition(|record| &*record.topic == "mails");
    assert_eq!(mails.iter().map(|mail| mail.text()).collect::<BTreeSet<_>>().len(), MAILS);
    assert_eq!(Vec::from_iter(alerts.into_iter().map(key)), Vec::from_iter(is_reported.then(|| poison.to_string())));
    let counts = database.call(|sql| Outbox::of(sql).counts()).await?;
    assert_eq!((counts.pending, counts.failed), (0, 1));
    compared.note();
    Ok(())
}

#[test]
fn a_notification_that_hangs_holds_up_no_message_and_is_repeated() {
    for hangs in [1, u32::MAX] {
        let compared = Compared::default();
        let count = compared.clone();
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/use_cases/failed-messages.toml");
        compared.in_all_runs_of(Trials::of_file(path).app("mailer", move |ctx| mailer(ctx, hangs, count.clone())));
    }
}

#[test]
fn a_webhook_is_told_and_may_refuse() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let webhook = Webhook::new(&format!("http://{}/alerts", listener.local_addr().unwrap())).unwrap();
    let server = std::thread::spawn(move || {
        [503, 204].map(|status| {
            let (mut stream, mut request) = (listener.accept().unwrap().0, Vec::new());
            BufReader::new(&stream).read_until(b'}', &mut request).unwrap();
            write!(stream, "HTTP/1.1 {status} -\r\ncontent-length: 0\r\n\r\n").unwrap();
            String::from_utf8(request).unwrap()
        })
    });
    let message =
        Stored { id: 7, record: ProducerRecord::new("mails", "secret"), attempts: 3, error: "too large".into() };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    assert_eq!(runtime.block_on(webhook.report(&message)), Err("the webhook answers with status 503".to_owned()));
    assert_eq!(runtime.block_on(webhook.report(&message)), Ok(()));
    let [_, request] = server.join().unwrap();
    let (head, body) = request.split_once("\r\n\r\n").unwrap();
    assert!(head.starts_with("POST /alerts "), "{head}");
    let told = serde_json::json!({ "id": 7, "topic": "mails", "attempts": 3, "error": "too large" });
    assert_eq!(serde_json::from_str::<serde_json::Value>(body).unwrap(), told);
    assert!(Webhook::new("ftp://example.org").is_err());
}
