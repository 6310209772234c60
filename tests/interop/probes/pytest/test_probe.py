import os

import tribunal_kafka as tribunal


def test_every_call(request):
    cluster = tribunal.start(request, *os.environ["FLAGS"].split())
    assert (cluster.bootstrap, cluster.registry or "") == (os.environ["WANT_BOOTSTRAP"], os.environ["WANT_REGISTRY"])
    cluster.inject("pause = { broker = 1 }")
    cluster.heal()
    cluster.wait_for("leader a&b/0")
    assert "brokers" in cluster.state()
