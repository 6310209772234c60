//! An application that speaks Kafka's protocol itself, over a byte stream.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use tribunal::testing::Trials;
use tribunal::testing::app::{Context, Span};
use tribunal_protocol::messages::metadata_request::MetadataRequest;
use tribunal_protocol::{ApiKey, Frames, ResponseBody, decode_response, encode_request};

/// Asks for the brokers' metadata as a foreign client does: with its own bytes.
async fn foreign(ctx: Context) -> std::io::Result<()> {
    let stream = ctx.connect(&ctx.bootstrap_servers()[0]).await?;
    let body = MetadataRequest { topics: None, ..MetadataRequest::default() }.into();
    let request = encode_request(7, None, 12, &body).expect("a request");
    let (first, rest) = request.split_at(9);
    stream.write_all(first).await?;
    ctx.sleep(Span::from_millis(5)).await;
    stream.write_all(rest).await?;
    let mut frames = Frames::new(1 << 20);
    let answer = loop {
        if let Some(frame) = frames.next_frame().expect("a frame") {
            break frame;
        }
        let mut buffer = [0; 16];
        let read = stream.read(&mut buffer).await?;
        assert!(read > 0, "the broker answers before it closes the connection");
        frames.received().extend_from_slice(&buffer[..read]);
    };
    let (header, body) = decode_response(answer, ApiKey::Metadata, 12).expect("an answer");
    let ResponseBody::Metadata(metadata) = body else { panic!("another answer") };
    assert_eq!((header.correlation_id, metadata.brokers.len()), (7, 3));
    let other = &metadata.brokers[2];
    ctx.connect(&format!("{}:{}", other.host, other.port)).await?;
    assert!(ctx.connect("nowhere:1").await.is_err());
    Ok(())
}

#[test]
fn a_foreign_client_speaks_to_simulated_brokers_in_bytes() {
    let done = Arc::new(AtomicU32::new(0));
    let count = done.clone();
    let text = "name = \"bytes\"\ncluster = { defaults = 'short', fault_atlas = true }\nseeds = \"0..2\"\nduration = \"2s\"\n[[topic]]\nname = \"other\"\nreplication = 3\n";
    let app = move |ctx: Context| {
        let count = count.clone();
        async move {
            foreign(ctx).await?;
            count.fetch_add(1, Ordering::Relaxed);
            Ok::<(), std::io::Error>(())
        }
    };
    Trials::of_text(text).app("foreign", app).run();
    assert_eq!(done.load(Ordering::Relaxed), 2, "it came to its end at each seed");
}
