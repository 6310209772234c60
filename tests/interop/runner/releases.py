"""Runs our clients' test suite against releases of Apache Kafka: releases.py VERSION…"""

import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import Failed, Kafka
from places import DEBUG, INSTALLED, JARS
from rotation import todays

INSTALLED_RELEASE = "4.1.1"
RELEASES = ["3.4.1", "3.8.0", INSTALLED_RELEASE, "4.4.0"]
POM = """<project><modelVersion>4.0.0</modelVersion><groupId>test</groupId><artifactId>kafka</artifactId><version>1</version>
<dependencies><dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>{}</version>
</dependency></dependencies></project>"""


def jars_of(release):
    if release == INSTALLED_RELEASE:
        return JARS
    folder = INSTALLED / f"kafka-{release}"
    if not (folder / "libs").exists():
        folder.mkdir(exist_ok=True)
        (folder / "pom.xml").write_text(POM.format(release))
        subprocess.run(["mvn", "--quiet", "--batch-mode", "dependency:copy-dependencies", "-DoutputDirectory=part"],
                       cwd=folder, check=True)
        (folder / "part").rename(folder / "libs")
    return folder / "libs"


def check(folder, releases):
    for release in todays(releases):
        with Kafka(folder / release, jars=jars_of(release)) as kafka:
            suite = subprocess.run([DEBUG / "examples/client_suite", kafka.bootstrap_of(1)], check=False)
            kafka.kill(1)
        if suite.returncode:
            raise Failed(f"our clients fail against Kafka {release}")
        print(f"our clients pass against Kafka {release}", flush=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        check(Path(scratch), sys.argv[1:] or RELEASES)
