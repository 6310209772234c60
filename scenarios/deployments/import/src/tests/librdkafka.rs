use tribunal_language::{From, Group, Isolation, Producer, Workload};

use super::{Imported, import};

fn clients(imported: &Imported) -> (&Producer, &Group) {
    let [Workload::Producer(producer), Workload::Group(group)] = &imported.scenario.workloads[..] else { panic!() };
    (producer, group)
}

#[test]
fn any_own_name_gives_a_producer_its_defaults() {
    for text in ["request.required.acks=-1", "queue.buffering.max.messages=9", "acks=all\nsasl.username=u"] {
        let imported = import(&[("p.properties", text)]);
        imported
            .says("taken for librdkafka's")
            .says("enable.idempotence=false")
            .omits("p.properties:")
            .omits("left out");
        let (producer, group) = clients(&imported);
        assert!(!producer.is_idempotent() && producer.max_in_flight > 5 && producer.client.is_none(), "{text}");
        assert_eq!((producer.delivery_timeout.as_millis(), group.isolation), (300_000, None));
    }
    import(&[("p.properties", "batch.num.messages=9")]).says("may affect results: batch.num.messages");
}

#[test]
fn idempotence_stays_if_it_is_asked_for() {
    for text in ["enable.idempotence=true\ndebug=all", "transactional.id=t\ndebug=all", "acks=all"] {
        let imported = import(&[("p.properties", text)]);
        assert!(clients(imported.omits("left out")).0.is_idempotent(), "{text}");
    }
}

#[test]
fn a_consumer_reads_committed_records() {
    let imported = import(&[("c.properties", "group.id=g\nauto.offset.reset=largest")]);
    let (producer, group) = clients(imported.says("may affect results: enable.auto.offset.store"));
    assert_eq!((group.isolation, group.from), (Some(Isolation::ReadCommitted), From::Latest));
    assert!(producer.is_idempotent());
}

#[test]
fn shared_settings_name_the_library_unless_a_client_is_java() {
    let shared = ("all.properties", "bootstrap.servers=k\nsasl.mechanisms=PLAIN");
    assert!(!clients(&import(&[shared])).0.is_idempotent());
    assert!(clients(&import(&[shared, ("p.properties", "key.serializer=a.B")])).0.is_idempotent());
}
