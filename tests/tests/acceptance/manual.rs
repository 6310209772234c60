//! The Rust that the manual shows and that no doctest or linked example compiles. Users' programs depend on these names and
//! signatures, so a change that breaks this file needs an upgrade step in the changelog.
//!
//! `scenarios/cli/src/commands/guide.rs` requires that the manual's fragments are in this file, and that it names only public crates.

#![expect(dead_code, reason = "this code only has to compile")]

/// docs/local-brokers.md
mod on_a_real_cluster {
    use tribunal_app::{Context, Error};

    async fn payments(ctx: Context) -> Result<(), Error> {
        ctx.producer().flush().await;
        Ok(())
    }

    #[tokio::main(flavor = "current_thread")]
    async fn main() -> Result<(), Box<dyn std::error::Error>> {
        tribunal_app_tokio::run(["localhost:9092"], "payments-data", payments).await??;
        Ok(())
    }
}

/// docs/reference/patterns.md
mod patterns {
    use std::collections::BTreeSet;
    use std::io;

    use tribunal_app::{ProducerRecord, Time};
    use tribunal_client::{Deserializer, Json};
    use tribunal_outbox::{enqueue, rusqlite};
    use tribunal_patterns::{Attempt, Failure, Handler, ListenerNode, NodeConfig, Received};

    #[derive(serde::Deserialize)]
    struct Order {
        id: u64,
    }

    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    struct Billing(BTreeSet<u64>);

    impl Billing {
        fn bill(&mut self, order: Order) -> io::Result<()> {
            if self.0.insert(order.id) { Ok(()) } else { Err(io::Error::other("the order is billed already")) }
        }
    }

    impl Handler for Billing {
        fn handle(&mut self, record: &Received, _: Attempt) -> Result<(), Failure> {
            let value = record.value.as_ref().ok_or_else(|| Failure::new("Tombstone", "an order has no value"))?;
            let order: Order = Json.deserialize(&record.topic, value).map_err(|error| Failure::undecodable(&error))?;
            self.bill(order).map_err(|error| Failure::of(&error))
        }
    }

    fn listener(config: NodeConfig) -> ListenerNode<Billing> {
        ListenerNode::new(config, Billing::default())
    }

    fn pay(db: &mut rusqlite::Connection, id: i64, amount: i64, now: Time) -> rusqlite::Result<()> {
        let (key, value) = (id.to_string(), amount.to_string());
        let transaction = db.transaction()?;
        transaction.execute("INSERT INTO payment (id, amount) VALUES (?1, ?2)", (id, amount))?;
        enqueue(&transaction, &ProducerRecord::new("payments", value).with_key(key), now)?;
        transaction.commit()?;
        Ok(())
    }
}

/// docs/reference/rust.md
mod context {
    use tribunal::testing::Trials;
    use tribunal_app::{Context, ProducerConfig, Rebalance, SeekTo, Span, TopicPartition};

    async fn member(ctx: Context, partition: &TopicPartition, to: SeekTo) -> Vec<Rebalance> {
        ctx.producer_with(ProducerConfig { linger: Span::ZERO, ..ctx.producer_config() }).flush().await;
        let consumer = ctx.consumer("billing", &["payments"]);
        consumer.seek(partition, to).await;
        consumer.pause(partition);
        consumer.take_rebalances()
    }

    fn trials() {
        Trials::of_file("payments.toml").settle(Span::from_secs(1)).twice().run();
    }
}

/// docs/reference/registry.md
mod serializers {
    use tribunal_app::TypedRecord;
    use tribunal_registry_client::{Avro, Json, Protobuf, Schemas, SubjectName};
    use tribunal_registry_http::Http;

    type Named<T> = (Avro, Json, Protobuf, TypedRecord<T, T>);

    fn schemas() -> Result<Schemas, String> {
        Ok(Schemas::new(Http::new("http://127.0.0.1:8081")?).named_by(SubjectName::Record))
    }
}

/// docs/reference/security.md
mod security {
    use tribunal_app::Context;
    use tribunal_app_tokio::{ClientTls, Connector, Credentials};
    use tribunal_registry_http::Http;
    use tribunal_webhook::Webhook;

    async fn application(connector: Connector) -> std::io::Result<u64> {
        tribunal_app_tokio::run_with(connector, ["localhost:9092"], "data", async |ctx: Context| ctx.random()).await
    }

    fn registry(http: Http, user: Credentials, tls: ClientTls) -> Http {
        http.with_basic_auth(user).with_tls(tls)
    }

    fn webhook(webhook: Webhook, user: Credentials, tls: ClientTls) -> Webhook {
        webhook.with_basic_auth(user).with_tls(tls)
    }
}

/// docs/reference/turmoil-and-madsim.md
mod hosted {
    use tribunal_turmoil::{Builder, Cluster};

    fn builder() -> Builder {
        Builder::new("failover").brokers(3).cluster("fault_atlas = false").tables("[expect]")
    }

    fn hosts(kafka: &Cluster) -> [Option<String>; 3] {
        if kafka.bootstrap_servers().is_empty() {
            kafka.fail("there is no broker");
        }
        [kafka.leader("orders", 0), kafka.controller(), kafka.coordinator("billing")]
    }
}

/// docs/reference/upgrading.md
mod scenarios {
    use std::path::Path;
    use std::sync::Arc;
    use std::sync::atomic::AtomicBool;

    use tribunal::hunt::{HuntOptions, HuntReporter, Hunted, hunt, space};
    use tribunal::language::{Property, Scenario, Source};
    use tribunal::plan::Plan;
    use tribunal::run::World;

    fn scenarios(source: Source, path: &Path) -> Option<[Scenario; 3]> {
        Some([Scenario::parse(source).ok()?, Scenario::load(path).ok()?, space::draw(0, "drawn")])
    }

    fn plans(source: Source, path: &Path) -> Option<[Plan; 2]> {
        Some([Plan::parse(source).ok()?, Plan::load(path).ok()?])
    }

    fn descriptions<'a>(scenario: &'a Scenario, plan: &'a Plan) -> [&'a str; 2] {
        [scenario.description(), plan.description()]
    }

    fn search(
        file: Arc<Scenario>,
        options: &HuntOptions,
        world: &dyn World,
        to: &mut dyn HuntReporter,
    ) -> Option<Hunted> {
        hunt(&[file], options, world, &AtomicBool::new(false), to).ok()
    }

    fn forbid(options: &mut HuntOptions, property: Property) {
        options.never.push(property);
    }
}
