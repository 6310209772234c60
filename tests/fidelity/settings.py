"""Each setting that a broker reports has Kafka's default, unless the manual lists it: settings.py TRIBUNAL WORK.

The defaults come from Kafka's own ConfigDef. Without arguments, this is the program that asks the broker.
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

from confluent_kafka.admin import AdminClient, ConfigResource

# These say where a broker is and what it is called.
OF_THE_DEPLOYMENT = r".*listener.*|(broker|node)\.id|process\.roles|log\.dirs?|controller\.quorum\.voters"
# What the manual lists under "Defaults that differ", for each world.
LISTED = {
    "sim": {"group.min.session.timeout.ms", "group.coordinator.rebalance.protocols"},
    "kafka:4.1.1": {"group.min.session.timeout.ms", "log.cleaner.dedupe.buffer.size", "num.network.threads"},
}
SCENARIO = """name = "settings"
topic = [{ name = "orders" }]
"""
WORKLOAD = 'workload = [{ kind = "producer", topic = "orders", rate = "1/s", for = "1s" }]\n'


def describe():
    admin = AdminClient({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})
    (asked,) = admin.describe_configs([ConfigResource("broker", "1")]).values()
    Path("reported.json").write_text(json.dumps({name: one.value for name, one in asked.result().items()}))


def defaults(work):
    (work / "Defaults.java").write_text("""class Defaults { public static void main(String[] none) {
        kafka.server.KafkaConfig.configDef().configKeys().values().stream().filter(key -> key.hasDefault() && key.defaultValue != null)
            .forEach(key -> System.out.println(key.name + "=" + org.apache.kafka.common.config.ConfigDef.convertToString(key.defaultValue, key.type)));
    } }""")
    jars = Path(__file__).resolve().parents[2] / "target/interop/kafka/libs/*"
    printed = subprocess.run(["java", "-cp", jars, work / "Defaults.java"], capture_output=True, text=True, check=True).stdout
    return dict(line.split("=", 1) for line in printed.splitlines() if "=" in line)


def main(tribunal, work):
    work.mkdir(parents=True, exist_ok=True)
    kafkas, wrong = defaults(work), []
    for world, listed in LISTED.items():
        flags = [] if world == "sim" else ["--world", world]
        for workload in ("", WORKLOAD):
            (work / "s.toml").write_text(SCENARIO + workload)
            command = [tribunal, "serve", "--deterministic", "--scenario", "s.toml", *flags, "--", sys.executable, Path(__file__).resolve()]
            subprocess.run(command, cwd=work, stdout=subprocess.DEVNULL, check=True)
            reported = json.loads((work / "reported.json").read_text())
            assert len(reported.keys() & kafkas.keys()) > 50
            for name, value in reported.items():
                if value not in (None, kafkas.get(name)) and name not in listed and not re.fullmatch(OF_THE_DEPLOYMENT, name):
                    wrong.append(f"{world} {'with' if workload else 'without'} a workload: {name}={value}, not {kafkas.get(name)}")
    return "\n".join(wrong) or None


sys.exit(main(*(Path(one).resolve() for one in sys.argv[1:])) if sys.argv[1:] else describe())
