"""Paths of the checkout and of the installed programs."""

import os
from pathlib import Path

HERE = Path(__file__).resolve().parent.parent
REPO = HERE.parent.parent
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", REPO / "target"))
INSTALLED = Path(os.environ.get("INTEROP_HOME", REPO / "target/interop"))
JARS = INSTALLED / "kafka/libs"
TRIBUNAL = Path(os.environ.get("TRIBUNAL", TARGET / "release/tribunal"))
# The judges' own programs, and the debug build of the command line.
DEBUG = TARGET / "debug"


# Serial collection and one compiler, because a short program on two cores starts faster with these.
SHORT = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")
# What Kafka's own kafka-server-start.sh gives a broker, beside its heap.
SERVER = ("-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
          "-XX:+ExplicitGCInvokesConcurrent")


def java(main, *arguments, heap="512m", jvm=SHORT, jars=JARS):
    """The command that runs a class of Apache Kafka, or our Java client."""
    classpath = f"{INSTALLED / 'kafka/classes'}:{jars}/*"
    logging = f"-Dlog4j2.configurationFile={HERE / 'clients/java/log4j2.properties'}"
    return ["java", f"-Xmx{heap}", *jvm, logging, "-cp", classpath, main, *map(str, arguments)]
