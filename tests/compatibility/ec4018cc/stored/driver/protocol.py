"""The driver's side of docs/reference/driver-protocol.md."""

import json
import sys
import threading
from collections.abc import Iterable
from typing import Any

Message = dict[str, Any]

POLL_SECONDS = 0.1
_output = threading.Lock()


def write(**message: Any) -> None:
    with _output:
        sys.stdout.write(json.dumps(message) + "\n")
        sys.stdout.flush()


def rebalanced(event: str, partitions: Iterable[Any]) -> None:
    write(event=event, partitions=[{"topic": one.topic, "partition": one.partition} for one in partitions])


def to_bytes(text: str | None) -> bytes | None:
    return None if text is None else text.encode("latin-1")


def to_text(data: bytes | None) -> str | None:
    return None if data is None else data.decode("latin-1")


def contents(send: Message) -> Message:
    """The keyword arguments that both libraries take for a record."""
    return {
        "partition": send["partition"],
        "key": to_bytes(send["key"]),
        "value": to_bytes(send["value"]),
        "headers": [(one["key"], to_bytes(one["value"])) for one in send["headers"]],
    }


def polled(key: bytes | None, value: bytes | None, headers: Iterable[tuple[str, bytes | None]] | None) -> Message:
    """The fields for the contents of a polled record."""
    named = [{"key": name, "value": to_text(data)} for name, data in headers or []]
    return {"key": to_text(key), "value": to_text(value), "headers": named}
