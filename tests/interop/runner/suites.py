"""The test suites of librdkafka and rskafka, run against our brokers.

suites.toml lists the tests that are left out and those that are expected to fail, each with its reason. All others must pass,
and a test that is expected to fail and passes fails the judge too.
"""

import concurrent.futures
import os
import re
import subprocess
import tomllib

from cluster import Failed, Tribunal
from places import HERE, INSTALLED
from rotation import todays

# A test of librdkafka, in seconds. The longest one, 0113, waits for more than ten minutes, so it starts first.
LIMIT = 900
# Tests of librdkafka mostly wait, so several run at a time.
AT_ONCE = 4
LIBRDKAFKA = INSTALLED / "librdkafka"


def with_brokers():
    """The numbers of librdkafka's tests that need brokers: those that are neither local nor manual."""
    source = (LIBRDKAFKA / "tests/test.c").read_text()
    listed = source.split("struct test tests[] = {", 1)[1].split("};", 1)[0]
    entries = re.findall(r"_TEST\((\d{4}_\w+),([^)]*(?:\([^)]*\))?)", listed)
    return sorted({name[:4] for name, flags in entries if not re.search("TEST_F_(LOCAL|MANUAL)", flags)})


def in_parts(number):
    """The test itself, or for that of all admin APIs its subtests: the first one that fails would end the others."""
    if number != "0081":
        return [number]
    source = (LIBRDKAFKA / "tests/0081-admin.c").read_text()
    calls = source.split("static void do_test_apis(", 1)[1]
    return sorted({f"{number}-{part}" for part in re.findall(r"do_test_(\w+)\(", calls)} - {f"{number}-apis"})


def run_librdkafka(name, config, folder):
    """Runs the tests of one number, or one subtest, in a process of their own. Returns whether they passed."""
    number, _, part = name.partition("-")
    paths = ":".join(str(LIBRDKAFKA / part) for part in ["src", "src-cpp", "tests/interceptor_test"])
    env = {**os.environ, "LD_LIBRARY_PATH": paths, "TESTS": number, "TEST_KAFKA_VERSION": "4.1.1", "RDKAFKA_TEST_CONF": str(config),
           "KAFKA_VERSION": "4.1.1"}
    if part:
        env["SUBTESTS"] = f"do_test_{part}:"
    with open(folder / f"{name}.log", "wb") as log:
        try:
            done = subprocess.run(["./test-runner", "-p1", "-L"], cwd=LIBRDKAFKA / "tests", env=env, stdout=log, stderr=log,
                                  stdin=subprocess.DEVNULL, timeout=LIMIT, check=False)
        except subprocess.TimeoutExpired:
            return False
    return done.returncode == 0


def librdkafka(folder, wanted, left_out):
    """The results of librdkafka's tests by number."""
    folder.mkdir(parents=True)
    flags = ["--config", "num.partitions=4"]
    with Tribunal(folder / "brokers", brokers=3, flags=flags) as cluster:
        config = folder / "test.conf"
        config.write_text(f"bootstrap.servers={cluster.bootstrap}\ntest.timeout.multiplier=3\ntest.topic.random=true\n")
        names = [name for name in with_brokers() if name not in left_out and (not wanted or name in wanted)]
        names = todays(part for name in names for part in in_parts(name) if part not in left_out)
        names.sort(key=lambda name: name != "0113")
        with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
            return dict(zip(names, pool.map(lambda name: run_librdkafka(name, config, folder), names)))


def compare(suite, run):
    """Compares the results of a suite with its list. `run` gets the tests that are left out, and returns the results."""
    lists = tomllib.loads((HERE / "suites.toml").read_text())[suite]
    left_out, fails = lists["left-out"], lists["fails"]
    results = run(left_out)
    print(f"{suite}: {sum(results.values())} of {len(results)} tests pass, {len(left_out)} are left out", flush=True)
    wrong = [f"{test} fails" for test, passed in results.items() if not passed and test not in fails]
    wrong += [f"{test} passes, and suites.toml says why it fails" for test in fails if results.get(test)]
    if wrong or not results:
        raise Failed(f"{suite}: " + (", ".join(wrong) or "no test ran"))


def judge(folder, wanted=()):
    """Runs the suite of librdkafka."""
    compare("librdkafka", lambda left_out: librdkafka(folder, wanted, left_out))


def rskafka(folder):
    """Runs the integration tests of rskafka, with the setting of its own brokers."""
    def run(left_out):
        with Tribunal(folder, brokers=3, flags=["--config", "auto.create.topics.enable=false"]) as cluster:
            env = {**os.environ, "TEST_INTEGRATION": "1", "TEST_BROKER_IMPL": "kafka", "KAFKA_CONNECT": cluster.bootstrap}
            command = ["cargo", "test", "--tests", "--no-fail-fast", "--", *(f"--skip={test}" for test in left_out)]
            done = subprocess.run(command, cwd=INSTALLED / "rskafka", env=env, capture_output=True, text=True, timeout=LIMIT,
                                  check=False)
        (folder / "tests.log").write_text(done.stdout + done.stderr)
        return {test: word == "ok" for test, word in re.findall(r"^test (\S+) .*\.\.\. (ok|FAILED)", done.stdout, re.MULTILINE)}

    compare("rskafka", run)
