"""Credits queued orders, and marks their customers for export. The version of a statement is the number of its orders."""

from schedule import await_tick

from loyalty.store import redis

CREDIT = """
redis.call('SADD', KEYS[1], ARGV[2])
redis.call('HSET', KEYS[2], ARGV[1], redis.call('SCARD', KEYS[1]))
redis.call('SREM', KEYS[3], ARGV[2])
"""


def main() -> None:
    while True:
        await_tick(0)
        for order in redis.call("SMEMBERS", "queue:orders"):
            if customer := redis.call("GET", f"order:{order}"):
                redis.script(CREDIT, [f"credits:{customer}", "queue:exports", "queue:orders"], customer, order)
            else:
                print(f"order {order} no longer exists", flush=True)
                redis.call("SREM", "queue:orders", order)


if __name__ == "__main__":
    main()
