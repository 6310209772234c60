"""The pytest plugin: the `tribunal_cluster` fixture and the `tribunal` marker."""

import pytest

from .tribunal import Cluster, start


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "tribunal(*flags): flags of `tribunal serve` for the tribunal_cluster fixture")


@pytest.fixture
def tribunal_cluster(request: pytest.FixtureRequest) -> Cluster:
    """Kafka brokers for one test, started with the flags of the closest `tribunal` marker."""
    marker = request.node.get_closest_marker("tribunal")
    if marker and marker.kwargs:
        raise TypeError('the tribunal marker takes flags, not keywords: @pytest.mark.tribunal("--brokers=3")')
    return start(request, *(marker.args if marker else ()))
