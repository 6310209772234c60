"""Sends the statement of each marked customer to the CRM, through a circuit breaker."""

import time
from http.client import HTTPConnection, HTTPException
from urllib.parse import quote

from schedule import await_tick

from loyalty.store import BUG, redis

ACKNOWLEDGE = "if redis.call('HGET', KEYS[1], ARGV[1]) == ARGV[2] then redis.call('HDEL', KEYS[1], ARGV[1]) end"
TOKEN_SECONDS = 30


class Breaker:
    """Opens after three failures in a row, and then admits one probe every five seconds."""

    def __init__(self) -> None:
        self.failures, self.probe_at, self.is_probing = 0, 0.0, False

    def admit(self) -> bool:
        if self.failures < 3:
            return True
        if self.is_probing or time.monotonic() < self.probe_at:
            return False
        self.is_probing = True
        return True

    def record(self, is_success: bool) -> None:
        self.failures = 0 if is_success else self.failures + 1
        self.probe_at = time.monotonic() + 5
        if is_success or BUG != "stuck-half-open":
            self.is_probing = False


def new_token() -> str:
    """A stand-in for a signed token, which has only the time of its expiry."""
    return f"Bearer {time.time() + TOKEN_SECONDS:.0f}"


def put(customer: str, orders: list[str], token: str) -> bool:
    connection = HTTPConnection("crm", 8080, timeout=5)
    try:
        connection.request("PUT", f"/statements/{quote(customer)}", "\n".join(orders).encode(), {"Authorization": token})
        return connection.getresponse().status == 200
    except (OSError, HTTPException) as error:
        print(f"export of {customer} failed: {error}", flush=True)
        return False
    finally:
        connection.close()


def export(breaker: Breaker, customer: str) -> None:
    orders, token = redis.call("SMEMBERS", f"credits:{customer}"), new_token()
    while True:
        if breaker.admit():
            is_stored = put(customer, orders, token if BUG == "token-expires-in-retry" else new_token())
            breaker.record(is_stored)
            if is_stored:
                break
        time.sleep(1)
    if BUG == "ack-removes-newer-job":
        redis.call("HDEL", "queue:exports", customer)
    else:
        redis.script(ACKNOWLEDGE, ["queue:exports"], customer, len(orders))


def main() -> None:
    breaker = Breaker()
    while True:
        await_tick(0.5)
        for customer in redis.call("HKEYS", "queue:exports"):
            export(breaker, customer)


if __name__ == "__main__":
    main()
