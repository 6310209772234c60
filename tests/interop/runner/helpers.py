"""The test helpers as copied files, each in its test framework. .ci/packages.sh tests them as packages."""

import concurrent.futures
import os
import re
import shutil
import subprocess

import helper_mocks
from clients import PYTHON
from cluster import Failed
from places import HERE, INSTALLED, JARS, REPO, SHORT, TRIBUNAL

EXAMPLES = REPO / "packaging/examples"
PAGE = REPO / "docs/test-suites.md"
PATIENCE = 120
LAUNCHER = INSTALLED / "junit/launcher.jar"
# For each framework: the helper, the name of its copy, and the edits that make a test import the copy.
COPIES = {
    "pytest": ("python/tribunal_kafka/tribunal.py", "tribunal.py", {"tribunal_kafka as ": ""}),
    "junit": ("junit/Tribunal.java", "Tribunal.java", {"import tribunal.junit.Tribunal;": ""}),
    "go": ("go/tribunal/tribunal.go", "tribunal/tribunal.go",
           {"tribunal-kafka/": "example.com/orders/", "(require|replace) tribunal-kafka .*": ""}),
    "node": ("npm/tribunal.js", "tribunal.js", {"tribunal-kafka": "./tribunal.js"}),
}


def judge(folder):
    """Runs each example with our brokers, in one process and in several, and each probe with mocks."""
    folder = folder.resolve()

    def judge_one(suite):
        example = project(EXAMPLES, suite, folder / suite)
        for world in ("", "processes"):
            example(True, "", TRIBUNAL=str(TRIBUNAL.resolve()), TRIBUNAL_WORLD=world)
        probe = folder / f"{suite}-probe"
        helper_mocks.check(project(HERE / "probes", suite, probe), probe)

    with concurrent.futures.ThreadPoolExecutor(len(COPIES)) as pool:
        list(pool.map(judge_one, COPIES))
    check_page()
    print(f"helpers: {', '.join(COPIES)} pass their examples, attach, and report errors and timeouts")


def project(tests, suite, folder):
    """Copies a framework's tests and its helper to a folder. Returns a function that runs them."""
    helper, copy, edits = COPIES[suite]
    reports = folder / "reports"
    reports.mkdir(parents=True)
    for path in filter(os.path.isfile, (tests / suite).iterdir()):
        text = path.read_text()
        for pattern, replacement in edits.items():
            text = re.sub(pattern, replacement, text)
        (folder / path.name).write_text(text)
    (folder / copy).parent.mkdir(exist_ok=True)
    shutil.copy(REPO / "packaging" / helper, folder / copy)
    jars = ":".join(map(str, [*JARS.glob("kafka-clients-*.jar"), *JARS.glob("slf4j-api-*.jar")]))
    build = {
        "junit": ["javac", "-Xlint:all,-processing,-path,-classfile", "-Werror", "-cp", f"{LAUNCHER}:{jars}", "-d", "classes",
                  *folder.glob("*.java")],
        "go": ["go", "test", "-c", "-o", "go.test"],
    }.get(suite)
    if build and (code := subprocess.run(build, cwd=folder, check=False).returncode):
        raise Failed(f"{build[0]} ended with {code}")
    command = {
        "pytest": [PYTHON, "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider"],
        "junit": ["java", *SHORT, f"-Djava.io.tmpdir={reports}", "-jar", LAUNCHER, "execute", "--disable-banner",
                  "--fail-if-no-tests", "--details=tree", "--scan-classpath", "classes", "-cp", f"classes:{jars}"],
        "go": [folder / "go.test"],
        "node": ["node", "--test"],
    }[suite]

    def run(passes, says, **variables):
        env = {**os.environ, "TMPDIR": str(reports), "NODE_PATH": str(INSTALLED / "kafkajs/node_modules"), **variables}
        before = set(reports.glob("tribunal-*"))
        try:
            done = subprocess.run(command, cwd=folder, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                  timeout=PATIENCE, check=False)
        except subprocess.TimeoutExpired as late:
            raise Failed(f"{suite} did not end in {PATIENCE} s with {variables}:\n{late.stdout}") from None
        if (done.returncode == 0) != passes or not re.search(says, done.stdout):
            raise Failed(f"{suite} ended with {done.returncode} with {variables}, expected `{says}`:\n{done.stdout[-4_000:]}")
        if passes and (left := set(reports.glob("tribunal-*")) - before):
            raise Failed(f"{suite} has passed and left {left}")

    return run


def check_page():
    """The page shows the examples as they are."""
    section = PAGE.read_text().split("\n## Start brokers from a test\n")[1].split("\n## ")[0]
    shown = re.findall(r"^```(?:python|java|go|js)\n(.*?)^```", section, re.MULTILINE | re.DOTALL)
    texts = [path.read_text() for path in EXAMPLES.rglob("*") if path.suffix in (".py", ".java", ".go", ".js")]
    if len(shown) < 4:
        raise Failed(f"{PAGE.name} shows {len(shown)} examples")
    for example in shown:
        if not any(example in text for text in texts):
            raise Failed(f"{PAGE.name} shows what no example has:\n{example}")
