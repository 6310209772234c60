"""Runs the shell steps of the CI templates and the GitHub action in a user's repository. TARBALL names the package."""

import os
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml

REPO = Path(__file__).resolve().parents[2]
TARBALL = Path(os.environ["TARBALL"])
SCENARIO = """
name = "orders"
topic = [{ name = "orders", partitions = 1, replication = 3, min_insync = 2 }]
workload = [
    { kind = "producer", topic = "orders", acks = "%s", rate = "50/s", for = "8s" },
    { kind = "consumer", topic = "orders" },
]
fault = [{ at = "1s", partition = { isolate = "leader:orders/0" }, heal_after = "15s" }]
expect = { never = ["lost-write"] }
"""
SAFE, LOSSY = SCENARIO % "all", SCENARIO % "1"
# What the CI services set for the second of four shards.
VARIABLES = {
    "GITHUB_RUN_NUMBER": "7", "SHARD": "2", "SHARDS": "4", "CI_PIPELINE_IID": "7", "CI_NODE_INDEX": "2", "CI_NODE_TOTAL": "4",
    "BUDGET": "2s", "TRIBUNAL_TARBALL": str(TARBALL), "TRIBUNAL_GIT": "", "TRIBUNAL_REV": "", "GITHUB_STEP_SUMMARY": "summary.md",
}


def github(job):
    jobs = yaml.safe_load((REPO / "scenarios/cli/templates/github-actions.yml").read_text())["jobs"]
    install, steps = ([step["run"] for step in jobs[name]["steps"] if "run" in step] for name in ("install", job))
    # Only the artifact reaches the second job.
    return [*install, "rm -r .tribunal", *steps]


def gitlab(job):
    jobs = yaml.safe_load((REPO / "scenarios/cli/templates/gitlab-ci.yml").read_text())
    return jobs[".tribunal"]["before_script"] + jobs[f"tribunal-{job}"]["script"]


def run(steps, folder, scenario, **variables):
    (folder / "tribunal").mkdir(exist_ok=True)
    (folder / "tribunal/my orders.toml").write_text(scenario)
    command = ["bash", "-eo", "pipefail", "-c", "\n".join(steps)]
    return subprocess.run(command, cwd=folder, env=os.environ | VARIABLES | variables, timeout=600).returncode


def failures(path):
    tree = ElementTree.parse(path)
    assert tree.findall(".//testcase")
    return len(tree.findall(".//failure"))


@pytest.mark.parametrize("service", [github, gitlab])
class TestTemplate:
    def test_missing_variable_is_named(self, service, tmp_path, capfd):
        assert run(service("scenarios"), tmp_path, SAFE, TRIBUNAL_TARBALL="") == 1
        assert "variable TRIBUNAL_TARBALL" in "".join(capfd.readouterr())

    def test_safe_scenario_passes(self, service, tmp_path):
        assert run(service("scenarios"), tmp_path, SAFE, TRIBUNAL_TARBALL=TARBALL.as_uri()) == 0
        assert failures(tmp_path / "target/tribunal/junit.xml") == 0

    def test_untested_service_fails(self, service, tmp_path):
        (tmp_path / "tribunal/services").mkdir(parents=True)
        (tmp_path / "tribunal/services/my shop.toml").write_text('name = "shop"\nserve = { command = ["true"] }')
        assert run(service("scenarios"), tmp_path, SAFE) == 4
        assert failures(tmp_path / "target/tribunal/service-my shop.xml") == 1

    def test_shard_reports_findings_alone(self, service, tmp_path):
        assert run(service("hunt"), tmp_path, LOSSY) == 100
        assert failures(tmp_path / "target/tribunal/part-2.xml") > 0
        # The saved regression runs with the next change, and fails until its scenario is fixed.
        assert run(service("scenarios"), tmp_path, LOSSY) == 100
        assert failures(tmp_path / "target/tribunal/junit.xml") == 2
        assert run(service("scenarios"), tmp_path, SAFE) == 0


@pytest.mark.parametrize(("scenario", "status"), [(SAFE, 0), (LOSSY, 100)], ids=["safe", "lossy"])
def test_action_reports_the_verdict(scenario, status, tmp_path):
    action = REPO / "packaging/github-action"
    steps = [step["run"] for step in yaml.safe_load((action / "action.yml").read_text())["runs"]["steps"]]
    runner = {"GITHUB_ACTION_PATH": str(action), "RUNNER_TEMP": str(tmp_path / "temp"), "GITHUB_PATH": "path"}
    assert run(steps, tmp_path, scenario, SCENARIOS="tribunal/my orders.toml\n", JUNIT="out.xml", **runner) == status
    assert bool(failures(tmp_path / "out.xml")) == bool(status)
    assert Path((tmp_path / "path").read_text().strip(), "tribunal").is_file()
