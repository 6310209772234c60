"""Runs the client snippets of the guide's page on serving, and README's test that a scenario breaks."""

import os
import re
import subprocess

from clients import PYTHON
from cluster import Failed
from places import HERE, INSTALLED, REPO, TRIBUNAL

# The page, and the address of the brokers in it.
PAGE = REPO / "docs/local-brokers.md"
ADDRESS = "127.0.0.1:9092"
# By the language of a snippet: how it is run, and what it must print.
RUN = {
    "python": ("py", lambda path: [PYTHON, path], "from Python"),
    "js": ("js", lambda path: ["node", path], "from JavaScript"),
    "go": ("go", lambda path: ["go", "run", path], "from Go"),
}
PATIENCE = 120
# The seconds that a snippet may take, unless it is compiled first. A `close()` that waits for a coordinator takes 45.
SNIPPET = 30


def snippets():
    """The language and the text of each snippet."""
    section = PAGE.read_text().split("\n## With a client\n", 1)
    if len(section) < 2:
        raise Failed(f"{PAGE.name} has no section `With a client`")
    return re.findall(r"^```(python|js|go)\n(.*?)^```", section[1].split("\n##", 1)[0], re.MULTILINE | re.DOTALL)


def judge(bootstrap, folder):
    folder.mkdir(parents=True)
    found = snippets()
    if sorted(language for language, _ in found) != sorted(RUN):
        raise Failed(f"{PAGE.name} has snippets in {[language for language, _ in found]}, not in {list(RUN)}")
    for language, text in found:
        if ADDRESS not in text:
            raise Failed(f"{PAGE.name}'s {language} does not connect to {ADDRESS}")
        ending, command, says = RUN[language]
        path = folder / f"main.{ending}"
        path.write_text(text.replace(ADDRESS, bootstrap.split(",")[0]))
        env = {**os.environ, "NODE_PATH": str(INSTALLED / "kafkajs/node_modules")}
        done = subprocess.run(command(path), cwd=HERE / "clients/franz", env=env, capture_output=True, text=True,
                              timeout=PATIENCE if language == "go" else SNIPPET, check=False)
        if done.returncode or says not in done.stdout:
            raise Failed(f"{PAGE.name}'s {language} ended with {done.returncode}:\n{done.stdout}{done.stderr[-2_000:]}")
        print(f"{PAGE.name}'s {language}: {done.stdout.strip()}", flush=True)


def minute(folder):
    """README's hunt breaks its test as shown. The finding is replayed, and passes with README's remedy."""
    section = (REPO / "README.md").read_text().split("\n## Fault-test your application\n")[1].split("\n## ")[0]
    [example] = re.findall(r"^```text\n(.*?)^```", section, re.MULTILINE | re.DOTALL)
    test = (REPO / "docs/examples/test_orders.py").read_text()
    folder.mkdir(parents=True)
    (folder / "test_orders.py").write_text(test)

    def run(line, code, shown=""):
        words = line.replace("serve", "serve --listen 127.0.0.1:0").replace("pytest", f"{PYTHON} -m pytest").split()
        done = subprocess.run([TRIBUNAL, *words], cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=PATIENCE, check=False)
        if done.returncode != code or not all(piece in done.stdout for piece in re.split("[…\n]", shown)):
            raise Failed(f"README's `{line}` ended with {done.returncode}:\n{done.stdout[-3_000:]}")

    hunt, shown = example.removeprefix("$ tribunal ").split("\n", 1)
    run(hunt.replace("hunt", "hunt --real-time --budget 3m"), 100, shown.split("\n", 1)[1])
    [saved] = folder.glob("scenarios/regressions/*.toml")
    serve = f"serve --scenario {saved.relative_to(folder)} --record recording -- pytest -q test_orders.py"
    run(serve, 110, "FAIL 1 fault")
    run("replay recording", 0, "report.html")
    run(hunt, 100, shown)
    run("replay target/tribunal/latest", 100, "AssertionError: assert b'aab' == b'abc'… · identical")
    remedy = 'Producer({**cluster, "enable.idempotence": True})'
    (folder / "test_orders.py").write_text(test.replace("Producer(cluster)", remedy))
    run(serve.replace("recording", "second"), 0, "is injected")
    print("README's test fails under its scenario, is replayed, and passes with idempotence", flush=True)
