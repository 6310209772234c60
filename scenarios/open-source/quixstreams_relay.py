"""Copies the topic `in` to the topic `out` with Quix Streams."""

import os

from quixstreams import Application

app = Application(os.environ["KAFKA_BOOTSTRAP_SERVERS"], auto_offset_reset="earliest", commit_interval=0.5, state_dir=os.environ["TMPDIR"])
app.dataframe(app.topic("in")).to_topic(app.topic("out"))
app.run()
