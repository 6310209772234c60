"""The installed wheel's fixture and marker. .ci/packages.sh runs this outside the checkout."""

import json
from urllib.request import urlopen

import pytest


def test_default_cluster_has_one_broker(tribunal_cluster):
    assert len(tribunal_cluster.state()["brokers"]) == 1
    assert tribunal_cluster.registry is None


@pytest.mark.tribunal("--brokers=3", "--listen=127.0.0.1:0", "--console", "127.0.0.1:0", "--registry=127.0.0.1:0")
def test_marker_passes_flags(tribunal_cluster):
    assert len(tribunal_cluster.bootstrap.split(",")) == 3
    with urlopen(f"{tribunal_cluster.registry}/subjects", timeout=60) as response:
        assert json.load(response) == []


def test_unknown_fault_is_rejected(tribunal_cluster):
    with pytest.raises(RuntimeError, match="crsh"):
        tribunal_cluster.inject("crsh = { broker = 1 }")
