"""The installed wheel's fixture and marker. .ci/packages.sh runs this outside the checkout."""

import json
import multiprocessing
import time
from urllib.request import urlopen

import pytest
from tribunal_kafka.tribunal import Cluster


def test_default_cluster_has_one_broker(tribunal_cluster):
    assert len(tribunal_cluster.state()["brokers"]) == 1
    assert tribunal_cluster.registry is None


@pytest.mark.tribunal("--brokers=3", "--listen=127.0.0.1:0", "--console", "127.0.0.1:0", "--registry=127.0.0.1:0")
def test_marker_passes_flags(tribunal_cluster):
    assert len(tribunal_cluster.bootstrap.split(",")) == 3
    with urlopen(f"{tribunal_cluster.registry}/subjects", timeout=60) as response:
        assert json.load(response) == []


@pytest.mark.tribunal("--world=processes", "--brokers=3", "--create=orders:1:3", "--registry=127.0.0.1:0")
def test_child_processes_have_faults_and_a_registry(tribunal_cluster: Cluster) -> None:
    with urlopen(f"{tribunal_cluster.registry}/subjects", timeout=60) as response:
        assert json.load(response) == []
    # Only brokers in one process have this fault.
    with pytest.raises(RuntimeError, match="slow_cpu"):
        tribunal_cluster.inject('slow_cpu = { broker = "broker 2" }')
    tribunal_cluster.inject('crash = { broker = "broker 2" }')
    with pytest.raises(RuntimeError, match="serves 2"):
        tribunal_cluster.wait_for("serves 2", "200ms")
    tribunal_cluster.heal()
    tribunal_cluster.wait_for("serves 2")
    tribunal_cluster.wait_for("in-sync")


def test_unknown_fault_is_rejected(tribunal_cluster):
    with pytest.raises(RuntimeError, match="crsh"):
        tribunal_cluster.inject("crsh = { broker = 1 }")


def test_brokers_stop_while_a_forked_worker_lives(request: pytest.FixtureRequest) -> None:
    cluster = Cluster(request.session, [])
    worker = multiprocessing.get_context("fork").Process(target=time.sleep, args=(600,), daemon=True)
    worker.start()
    cluster.stop()
    assert worker.is_alive()
    assert cluster.process and cluster.process.returncode == 0
