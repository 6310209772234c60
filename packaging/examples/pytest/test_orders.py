import pytest
import tribunal_kafka as tribunal
from confluent_kafka import Consumer, Producer


@pytest.fixture
def cluster(request):
    return tribunal.start(request, "--brokers", "3", "--create", "orders:1:3")


def test_every_order_survives_a_crash(cluster):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    for n in range(200):
        if n == 100:
            cluster.inject('crash = { broker = "leader:orders/0" }\nrestart_after = "1s"')
        producer.produce("orders", str(n))
        producer.poll(0.005)
    assert producer.flush(30) == 0
    cluster.wait_for("in-sync")

    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    orders = [int(message.value()) for message in consumer.consume(200, timeout=30)]
    consumer.close()
    assert orders == list(range(200))
