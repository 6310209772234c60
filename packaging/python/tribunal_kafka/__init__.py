"""Kafka brokers for pytest, with fault injection."""

from .tribunal import Cluster, program, start

__all__ = ["Cluster", "program", "start"]
