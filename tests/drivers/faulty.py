"""librdkafka's driver with one mistake, which the argument names. Its folder in the cache must be in PYTHONPATH."""

import sys
import time

import librdkafka_driver as sound

MISTAKE = sys.argv[1]


class Faulty(sound.Driver):
    sends = 0
    held = None
    polls = 0
    commits = 0

    def store_processed(self):
        if MISTAKE == "lagging-auto-commit":
            self.polled = self.polled[:-1]
        super().store_processed()

    def send(self, request):
        self.sends += 1
        if self.sends != 5:
            super().send(request)
            if self.held:
                super().send(self.held)
                self.held = None
            return None
        if MISTAKE == "crash":
            raise RuntimeError("the driver's own bug")
        if MISTAKE == "needless-end":
            return {"outcome": "unknown", "error": "the sender has ended", "fatal": True}
        if MISTAKE == "dropped-headers":
            request["headers"] = []
        if "loss" in MISTAKE:
            return {"offset": 4} if MISTAKE == "loss" else {}
        if "reordering" in MISTAKE:
            self.held = request
            return None
        if "duplication" in MISTAKE:
            self.producer.produce(request["topic"], **sound.contents(request))
        if MISTAKE == "false-failure":
            self.producer.produce(request["topic"], **sound.contents(request))
            return {"outcome": "fail"}
        return super().send(request)

    def poll(self, request):
        self.polls += 1
        if MISTAKE == "empty-polls" and self.polls % 6:
            time.sleep(0.1)
            return {"records": []}
        response = super().poll(request)
        if MISTAKE == "early-auto-commit":
            self.store_processed()
        if MISTAKE == "skipped-record":
            response["records"] = [one for one in response.get("records", []) if one["offset"] != 7]
        if MISTAKE == "changed-key":
            response["records"] = [one | {"key": ""} for one in response.get("records", [])]
        if MISTAKE == "stuck-consumer" and not self.is_member:
            response["records"] = [one for one in response.get("records", []) if one["offset"] < 7]
        return response

    def open(self, request):
        self.is_member = "subscribe" in request
        return super().open(request)

    def seek(self, request):
        return {} if MISTAKE == "dropped-seek" else super().seek(request)

    def close(self, request):
        if MISTAKE == "staying" and request["op"] == "close":
            return {}
        return super().close(request)

    def commit_transaction(self, request):
        response = super().commit_transaction(request)
        if MISTAKE == "blocked-transaction" and self.sends == 2:
            time.sleep(20)
        return response

    def commit(self, request):
        self.commits += 1
        if MISTAKE == "slow-commit" and self.commits == 1:
            time.sleep(1)
        if MISTAKE == "hanging-commit":
            time.sleep(3600)
        if MISTAKE == "wrong-commit":
            request["offsets"][0]["offset"] += 1
        return {} if MISTAKE == "dropped-commit" else super().commit(request)


if MISTAKE.startswith("unordered"):
    sound.SUPPORTS = sound.SUPPORTS.replace("ordering", "")
sound.main(Faulty())
