"""Docker's API without Testcontainers: private files, commands, addresses and clusters."""

import io
import os
import socket
import struct
import tarfile
import time
from pathlib import Path
from urllib.parse import urlparse

import docker
import psycopg
import pymysql
import pytest
import redis
from confluent_kafka.admin import AdminClient
from test_images import is_written

KAFKA = "apache/kafka:4.1.1"


@pytest.fixture
def start():
    engine, started = docker.DockerClient(base_url=os.environ["DOCKER_HOST"]), []

    def start(image, port, *command, **more):
        started.append(engine.containers.run(image, *command, detach=True, ports={f"{port}/tcp": None}, **more))
        started[-1].reload()
        return started[-1], int(started[-1].ports.get(f"{port}/tcp", [{"HostPort": 0}])[0]["HostPort"])

    yield start
    for container in started:
        container.remove(force=True)


def postgres(start, **more):
    container, port = start("postgres:16", 5432, environment={"POSTGRES_PASSWORD": "p"}, **more)
    return container, psycopg.connect(host="127.0.0.1", port=port, user="postgres", password="p", autocommit=True)


def test_a_database_has_its_own_files(start):
    folder = Path("import").absolute()
    folder.mkdir(exist_ok=True)
    (folder / "in.csv").write_text("b\nA\na\nB\n")
    container, db = postgres(start, volumes=[f"{folder}:/import:ro"])
    db.execute("CREATE TABLE t (x text); COPY t FROM '/import/in.csv'")
    db.execute("COPY (SELECT x FROM t ORDER BY x) TO '/tmp/tribunal-export.csv'")
    assert not os.path.exists("/tmp/tribunal-export.csv")
    assert container.exec_run("cat /tmp/tribunal-export.csv").output == b"a\nA\nb\nB\n"
    with tarfile.open(fileobj=io.BytesIO(b"".join(container.get_archive("/tmp/tribunal-export.csv")[0]))) as archive:
        assert archive.extractfile("tribunal-export.csv").read() == b"a\nA\nb\nB\n"
    for path in ["/import/out.csv", "/etc/tribunal-export.csv", os.path.abspath("export.csv")]:
        with pytest.raises(psycopg.Error):
            db.execute(f"COPY t TO '{path}'")
    assert db.execute("SHOW wal_level").fetchone() == ("replica",)
    if os.path.exists("/usr/share/i18n/locales/en_US"):
        asked = """SELECT datcollate, upper('äß' COLLATE "en_US.utf8") FROM pg_database WHERE datname = 'postgres'"""
        assert db.execute(asked).fetchone() == ("en_US.utf8", "Äß")


def test_init_scripts_change_the_settings(start):
    folder = Path("scripts").absolute()
    folder.mkdir(exist_ok=True)
    (folder / "1.sql").write_text("ALTER SYSTEM SET wal_level = logical")
    (folder / "2.sh").write_text('echo "max_connections = 37" >> "$PGDATA/postgresql.conf"')
    _, db = postgres(start, volumes=[f"{folder}:/docker-entrypoint-initdb.d:ro"])
    assert [db.execute(f"SHOW {name}").fetchone()[0] for name in ["wal_level", "max_connections"]] == ["logical", "37"]


def test_a_server_that_cannot_start_ends_its_container(start):
    for image, port, command, said in [("postgres:16", 5432, [], b"password"), ("redis:7", 6379, ["--no-such yes"], b"no-such")]:
        container, _ = start(image, port, *command)
        assert container.wait()["StatusCode"] == 1 and said in container.logs()


def test_a_broker_without_a_plain_listener_is_refused(start):
    own = {"KAFKA_LISTENERS": "OUTER://:9092,INNER://:9094", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "OUTER:SASL_SSL,INNER:PLAINTEXT"}
    with pytest.raises(docker.errors.APIError, match="listener OUTER needs TLS or SASL"):
        start(KAFKA, 9092, environment=own)


def test_the_tools_change_a_topic(start):
    kafka, _ = start(KAFKA, 9092)
    topics, configs = "kafka-topics.sh --topic t", "kafka-configs.sh --entity-type topics --entity-name t"
    for command in [
        f"{topics} --create --replication-factor 1 --config segment.ms=60000",
        f"{topics} --alter --partitions 3",
        f"{configs} --alter --add-config cleanup.policy=[compact,delete],retention.ms=5000 --delete-config segment.ms",
    ]:
        assert kafka.exec_run(command).exit_code == 0, command
    assert b"PartitionCount: 3\tReplicationFactor: 1\tConfigs: cleanup.policy=compact,delete,retention.ms=5000\n" in (
        kafka.exec_run(f"{topics} --describe").output
    )
    assert b"retention.ms=5000" in kafka.exec_run(f"{configs} --describe").output
    for command in [f"{topics} --alter --partitions 2", f"{configs} --alter --add-config no.such=1"]:
        assert kafka.exec_run(command).exit_code == 1, command


def test_a_volume_outlasts_its_container(start):
    for count in [1, 2]:
        container, port = start("redis:7", 6379, "redis-server --appendonly yes", volumes=["cache:/data"])
        assert redis.Redis(port=port).incr("starts") == count
        container.stop()
        container, db = postgres(start, volumes=["rows:/var/lib/postgresql/data"])
        db.execute("CREATE TABLE IF NOT EXISTS t (x int); INSERT INTO t VALUES (1)")
        assert db.execute("SELECT count(*) FROM t").fetchone() == (count,)
        db.close()
        container.stop()


def test_a_container_answers_at_its_own_address(start):
    container, _ = start("redis:7", 6379, ["sh", "-c", "exec redis-server --requirepass $WORD"], environment={"WORD": "w"})
    assert redis.Redis(container.attrs["NetworkSettings"]["IPAddress"], password="w").ping()


def test_mapped_ports_answer_at_a_gateway_that_is_not_the_engine(start):
    for image, own in [("redis:7", 6379), (KAFKA, 9092)]:
        container, port = start(image, own)
        gateway = container.attrs["NetworkSettings"]["Networks"]["bridge"]["Gateway"]
        assert gateway not in [urlparse(os.environ["DOCKER_HOST"]).hostname, os.environ["TC_HOST"]]
        socket.create_connection((gateway, port)).close()


def test_a_database_has_the_accounts_of_its_image(start):
    for image, superuser in [("postgres:16", "app"), ("bitnami/postgresql:16", "postgres")]:
        _, port = start(image, 5432, environment={"POSTGRES_USER": "app", "POSTGRES_PASSWORD": "p"})
        db = psycopg.connect(host="127.0.0.1", port=port, user="app", password="p")
        assert db.execute("SELECT rolname FROM pg_roles WHERE rolsuper").fetchall() == [(superuser,)]
    _, port = start("mariadb:11", 3306, environment={"MARIADB_ROOT_PASSWORD": "p"})
    with pymysql.connect(host="127.0.0.1", port=port, user="root", password="p") as db, db.cursor() as cursor:
        cursor.execute("SELECT user, host FROM mysql.user WHERE super_priv = 'Y' ORDER BY host")
        assert cursor.fetchall() == (("root", "%"), ("root", "localhost"))


def test_the_list_of_containers_obeys_each_filter(start):
    network = docker.from_env().networks.create("back")
    cache, port = start("redis:7", 6379, name="cache", labels={"role": "cache"}, volumes=["kept:/data"], healthcheck={"test": "true"})
    other, _ = start("docker.io/valkey/valkey", 7000, "valkey-server --port 7000", name="other")
    ended, _ = start("redis:8", 6379, "--no-such yes", name="ended")
    network.connect(other)

    def names(**options):
        return [container.name for container in cache.client.containers.list(**options)]

    for filters, expected in [
        ({}, ["other", "cache"]),
        ({"ancestor": "docker.io/library/redis:7"}, ["cache"]),
        ({"ancestor": ["valkey/valkey:latest", cache.image.id]}, ["other", "cache"]),
        ({"ancestor": "redis"}, []),
        ({"before": "other"}, ["cache"]),
        ({"expose": "6999-7001/tcp"}, ["other"]),
        ({"health": "healthy"}, ["cache"]),
        ({"id": other.short_id}, ["other"]),
        ({"label": ["role", "role=cache"]}, ["cache"]),
        ({"label": ["role", "tier"]}, []),
        ({"name": "^/ca.he$"}, ["cache"]),
        ({"name": "^ache"}, []),
        ({"network": "back"}, ["other"]),
        ({"publish": str(port)}, ["cache"]),
        ({"since": "cache"}, ["other"]),
        ({"status": "exited", "ancestor": ["redis:7", "redis:8"]}, ["ended"]),
        ({"volume": "kept", "name": "other"}, []),
        ({"volume": "/data"}, ["cache"]),
    ]:
        assert names(filters=filters) == expected, filters
    assert names(all=True, filters={"exited": 1, "since": "cache"}) == names(limit=1) == [ended.name]
    with pytest.raises(docker.errors.APIError, match="invalid filter 'colour'"):
        names(filters={"colour": "red"})
    network.remove()


def test_the_other_lists_obey_their_filters(start):
    engine = docker.from_env()
    for kind in [engine.networks, engine.volumes]:
        kind.create("used", labels={"of": "lists"})
        kind.create("spare", labels={"of": "lists"})
    start("redis:6", 6379, network="used", volumes=["used:/data"])
    for kind in [engine.networks, engine.volumes]:
        for filters, expected in [({}, ["spare", "used"]), ({"dangling": True}, ["spare"]), ({"name": "^us"}, ["used"]), ({"driver": "no"}, [])]:
            assert [one.name for one in kind.list(filters={"label": "of=lists", **filters})] == expected, filters
        kind.get("spare").remove()
        assert kind.list(filters={"name": "spare"}) == []
    assert [network.name for network in engine.networks.list(filters={"type": "builtin"})] == ["bridge", "host", "none"]
    engine.images.pull("redis", "5")
    assert [image.tags for image in engine.images.list(filters={"reference": "red*:6"})] == [["redis:6"]]
    assert [image.tags for image in engine.images.list(filters={"since": "redis:6"})] == [["redis:5"]]


def first_error(port, topic):
    """The topic's error code in the response to a Metadata request of version 4, which may create it."""
    name = struct.pack(">h", len(topic)) + topic
    request = struct.pack(">hhihi", 3, 4, 1, 0, 1) + name + b"\1"
    with socket.create_connection(("127.0.0.1", port)) as link, link.makefile("rb") as reader:
        link.sendall(struct.pack(">i", len(request)) + request)
        response = reader.read(struct.unpack(">i", reader.read(4))[0])
    return struct.unpack_from(">h", response, response.rindex(name) - 2)[0]


def test_redpanda_answers_with_the_topic_that_it_creates(start):
    _, kafka = start(KAFKA, 9092)
    redpanda = "redpanda start --mode dev-container --set redpanda."
    _, creating = start("redpandadata/redpanda", 9092, redpanda + "default_topic_partitions=2")
    _, refusing = start("redpandadata/redpanda", 9092, redpanda + "auto_create_topics_enabled=false")
    assert [first_error(port, b"new") for port in (kafka, creating, refusing)] == [3, 0, 3]
    assert len(AdminClient({"bootstrap.servers": f"localhost:{creating}"}).list_topics(timeout=10).topics["new"].partitions) == 2


def test_databases_report_their_own_ports(start):
    for container, db in [postgres(start), postgres(start)]:
        address = container.attrs["NetworkSettings"]["IPAddress"]
        assert db.execute("SELECT current_setting('port'), inet_server_port(), host(inet_server_addr())").fetchone() == ("5432", 5432, address)
        for options in ["", "-h localhost", "-h 127.0.0.1 -p 5432"]:
            assert container.exec_run(f"psql -U postgres {options} -Atc 'SHOW port'").output == b"5432\n"
    cache, port = start("redis:7", 7000, "redis-server --port 7000")
    cache.restart()
    assert redis.Redis(port=port).info()["tcp_port"] == 7000


def test_a_broker_of_its_own_has_its_node_id(start):
    start(KAFKA, 9092)
    _, port = start(KAFKA, 9092, environment={"KAFKA_NODE_ID": "0"})
    assert list(AdminClient({"bootstrap.servers": f"localhost:{port}"}).list_topics(timeout=10).brokers) == [0]
    assert is_written(f"localhost:{port}", "own")


def test_a_command_runs_and_ends(start):
    _, port = start(KAFKA, 9092, name="kafka")
    create = "/opt/kafka/bin/kafka-topics.sh --bootstrap-server kafka:9092 --create --partitions 2 --topic"
    helper, _ = start(KAFKA, 9092, ["sh", "-c", f"for t in a b; do {create} $t; done && {create} a || exit 3"])
    assert helper.wait()["StatusCode"] == 3
    assert b"Created topic b" in helper.logs()
    topics = AdminClient({"bootstrap.servers": f"localhost:{port}"}).list_topics(timeout=10).topics
    assert {name: len(topic.partitions) for name, topic in topics.items()} == {"a": 2, "b": 2}
    _, db = postgres(start, name="db")
    helper, _ = start("postgres:16", 5432, "psql -h db -U postgres -c 'CREATE TABLE made ()'", environment={"PGPASSWORD": "p"})
    assert helper.wait()["StatusCode"] == 0, helper.logs()
    db.execute("SELECT FROM made")


def test_each_kafka_has_its_own_settings_and_state(start):
    (_, first), (other, second) = start(KAFKA, 9092), start(KAFKA, 9092, environment={"KAFKA_NUM_PARTITIONS": "4"})
    assert is_written(f"localhost:{second}", "own")
    topics = [AdminClient({"bootstrap.servers": f"localhost:{port}"}).list_topics(timeout=10).topics for port in (first, second)]
    assert "own" not in topics[0] and len(topics[1]["own"].partitions) == 4
    other.pause()
    assert is_written(f"localhost:{first}", "own") and not is_written(f"localhost:{second}", "own")
    other.unpause()
    other.stop()
    with pytest.raises(ConnectionError):
        socket.create_connection(("127.0.0.1", second))


def test_the_members_of_a_quorum_are_one_cluster(start):
    own = {"KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@a:9093,2@b:9093,3@c:9093"}
    members = [start(KAFKA, 9092, environment={**own, "KAFKA_NODE_ID": number}) for number in "123"]
    create = "kafka-topics.sh --create --topic kept --replication-factor 3 --bootstrap-server localhost:9092"
    # As with the image, a member listens before the quorum has registered it.
    for _ in range(30):
        if members[0][0].exec_run(create).exit_code == 0:
            break
        time.sleep(0.5)
    else:
        pytest.fail(f"the members form no cluster: {[member.logs() for member, _ in members]}")
    members[0][0].kill()
    admin = AdminClient({"bootstrap.servers": f"localhost:{members[1][1]}"})
    for _ in range(60):
        if len(admin.list_topics(timeout=10).topics["kept"].partitions[0].isrs) == 2:
            break
        time.sleep(0.5)
    else:
        pytest.fail("the killed broker stays in the ISR")
    assert is_written(f"localhost:{members[1][1]}", "kept")
