use std::{error::Error, time::Duration};

use serde::{Deserialize, Serialize};
use tribunal_app::{Context, ProducerRecord, Serializer};
use tribunal_registry_client::{Avro, Part, Schemas};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Order {
    item: String,
    count: i32,
}

const ORDER: &str = r#"{"type": "record", "name": "Order", "fields": [
    {"name": "item", "type": "string"}, {"name": "count", "type": "int"}]}"#;

pub async fn orders(ctx: Context, schemas: Schemas) -> Result<(), Box<dyn Error>> {
    let avro = Avro::register(&schemas, Part::Value("orders"), ORDER).await?;
    let tea = Order { item: "tea".into(), count: 2 };
    ctx.producer().send(ProducerRecord::new("orders", avro.serialize("orders", &tea)?)).await?;

    let records = ctx.reader(&[("orders", 0)]).poll(Duration::from_secs(20)).await?;
    assert_eq!(avro.read(&records[0]).await?, Some(tea));
    Ok(())
}
