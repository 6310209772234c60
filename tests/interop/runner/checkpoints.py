"""Checks that a hunt's trial is the same from a checkpoint of its start."""

import json
from collections.abc import Mapping
from pathlib import Path

from measured import run_command


def require_same_trial(tribunal: Path, folder: Path, scenario: str, env: Mapping[str, str], *flags: str) -> None:
    """Runs the scenario in the folder once, and then twice in one process, of which the second run must use a checkpoint."""
    (own := folder / "trials").mkdir(exist_ok=True)
    command = [tribunal, "serve", "--deterministic", "--scenario", scenario, "--orders", own / "orders.json", *flags]
    order = json.dumps({"result": str(own / "observed.json"), "shares_start": True})
    results = []
    for trials in [1, 2]:
        (own / "orders.json").write_text(f"{order}\n" * trials)
        ran = run_command(command, folder, env)
        assert ran.code == 0, ran.text
        results.append(json.loads((own / "observed.json").read_text()))
    assert [one.pop("has_resumed") for one in results] == [False, True], f"{scenario} has no checkpoint: {results[0]['ending']}"
    different = [key for key, value in results[0].items() if results[1][key] != value]
    assert not different, f"{scenario} has another {different} from its checkpoint"
