//! Records that no handler can take become dead letters, and their partition goes on. A replay brings them back.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal::testing::Trials;
use tribunal::testing::app::{Context, Error, Header, NewTopic, ProducerConfig, ProducerRecord, SerdeError, Span};
use tribunal_patterns::{
    BackOff, Bugs, Classifier, DeadLetters, Failure, ListenerConfig, OMITTED, Origin, Received, Recovery,
};
use tribunal_patterns_app::{Replayed, listen, replay_dead_letters};

use super::Compared;

const LARGE: usize = 5 << 20;

/// Takes numbers, and fails at every other value. Notes the offset of each attempt.
async fn add_up(ctx: Context, attempts: Rc<RefCell<Vec<i64>>>) -> Result<(), Error> {
    let config = ListenerConfig {
        group: "sums".into(),
        back_off: BackOff::fixed(Span::from_millis(10), 1),
        classifier: Classifier::default(),
        recovery: Recovery::DeadLetter(DeadLetters::new(1)),
        bugs: Bugs::NONE,
    };
    let handler = async |record: &Received, _| {
        attempts.borrow_mut().push(record.offset);
        let value = record.value.as_deref().ok_or_else(|| Failure::new("Tombstone", "a number has no value"))?;
        let number = std::str::from_utf8(value).ok().and_then(|text| text.parse::<u32>().ok());
        number.map(drop).ok_or_else(|| Failure::undecodable(&SerdeError::Format("it is no number".into())))
    };
    Ok(listen(&ctx, ctx.group_config("sums"), config, &["numbers"], handler).await?)
}

async fn poison(ctx: Context, compared: Compared) -> Result<(), Error> {
    let configs = vec![("max.message.bytes".into(), (2 * LARGE).to_string().into())];
    ctx.admin().create_topic(NewTopic { configs, ..NewTopic::new("numbers") }).await?;
    let producer = ctx.producer_with(ProducerConfig { max_request_size: 2 * LARGE as u32, ..ctx.producer_config() });
    let own = Header::new("trace", Some("t-1".into()));
    let values = [Some(b"1".to_vec()), Some(vec![0xff, 0]), None, Some(vec![b'x'; LARGE]), Some(b"2".to_vec())];
    for value in values {
        let (value, headers) = (value.map(Into::into), vec![own.clone()]);
        producer.send(ProducerRecord { value, headers, ..ProducerRecord::new("numbers", "").with_key("k") }).await?;
    }
    let attempts = Rc::default();
    ctx.spawn(add_up(ctx.clone(), Rc::clone(&attempts)));
    ctx.sleep(Span::from_secs(5)).await;
    // Only the failure at the tombstone is worth another attempt.
    assert_eq!(attempts.take(), [0, 1, 2, 2, 3, 4]);
    let letters = ctx.reader(&[("numbers-dlt", 0)]).poll(Span::from_secs(2)).await?;
    let told = letters.iter().map(|letter| {
        let is_omitted = letter.headers.iter().any(|header| header.key == OMITTED);
        (Origin::of(&letter.headers).map(|origin| origin.offset), letter.value.as_deref(), is_omitted)
    });
    assert_eq!(
        Vec::from_iter(told),
        [(Some(1), Some(&[0xff, 0][..]), false), (Some(2), None, false), (Some(3), None, true)]
    );

    // The records fail again and come back, and the replay ends all the same. The next one takes only what has come back.
    for (left_out, again) in [(vec![(0, 2)], [5, 6, 6]), (vec![], [7, 8, 8])] {
        let replayed = replay_dead_letters(&ctx, ctx.group_config("replay"), &producer, "numbers-dlt").await?;
        assert_eq!(replayed, Replayed { sent: 2, left_out });
        ctx.sleep(Span::from_secs(2)).await;
        assert_eq!(attempts.take(), again);
    }
    let reader = ctx.reader(&[("numbers", 0)]);
    reader.seek(&("numbers".into(), 0), tribunal::testing::app::SeekTo::Offset(5)).await;
    let back = reader.poll(Span::from_secs(2)).await?.remove(0);
    assert_eq!(
        (back.key.as_deref(), back.value.as_deref(), back.headers),
        (Some(&b"k"[..]), Some(&[0xff, 0][..]), vec![own])
    );
    compared.note();
    Ok(())
}

#[test]
fn undecodable_null_and_huge_records_become_dead_letters_and_are_replayed() {
    let compared = Compared::default();
    let count = compared.clone();
    let scenario = "name = \"poison\"\nseeds = \"0..1\"\nduration = \"25s\"\n[cluster]\ndefaults = 'short'\nfault_atlas = true\nsegment_bytes = 16777216\n[[topic]]\nname = \"numbers-dlt\"\n";
    compared.in_all_runs_of(Trials::of_text(scenario).app("sums", move |ctx| poison(ctx, count.clone())));
}
