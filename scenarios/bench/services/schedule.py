"""The timer of periodic jobs."""

import time


def await_tick(offset: float) -> None:
    """Sleeps until `offset` seconds past a full second. Jobs have different offsets to spread their load."""
    time.sleep(1 - (time.time() - offset) % 1)
