#!/usr/bin/env bash
# Installs the foreign judges at pinned versions into target/interop: Apache Kafka, ten clients, Spring, and Apicurio Registry.
# It skips installed parts. It needs Debian's packages, PyPI, npm, Maven Central, Go modules and conda-forge.
# Usage: install.sh [PART…], of the functions below: all parts unless some are named.
# INTEROP_CLIENTS_ONLY=1 leaves out Apicurio and kaskade. Only `registries` and `screens` need them.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
readonly here
readonly to=${INTEROP_HOME:-$here/../../target/interop}
readonly KCAT=1.7.1 KAFKA_JARS=96 JUNIT=6.1.3 APICURIO=3.3.3 KASKADE=5.1.0

fail() {
    printf 'tests/interop/install.sh: %s\n' "$*" >&2
    exit 1
}

need() {
    command -v "$1" >/dev/null || fail "there is no $1: $2"
}

# Two Maven processes that download the same file into ~/.m2 remove each other's partial copy, so one runs at a time.
maven() {
    need mvn "install Maven 3.10 or later"
    flock "$to/maven.lock" mvn --quiet --batch-mode "$@"
}

# `is_done` says whether a part was installed from these files; `done_with` records that it was.
stamp_of() {
    cat "$@" | sha256sum | cut -d' ' -f1
}
is_done() {
    local part=$1
    shift
    [[ -f $to/$part.stamp && $(<"$to/$part.stamp") == "$(stamp_of "$@")" ]]
}
done_with() {
    local part=$1
    shift
    stamp_of "$@" >"$to/$part.stamp"
}

# kcat, tmux, and the librdkafka that kafka-avro is linked with.
debian_packages() {
    if ! dpkg-query -s kcat librdkafka-dev tmux &>/dev/null; then
        need apt-get "install kcat $KCAT, tmux and librdkafka-dev by hand"
        apt-get -qq -o DPkg::Lock::Timeout=120 update
        DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120 install -y --no-install-recommends \
            "kcat=$KCAT-*" librdkafka-dev tmux >/dev/null || fail "apt-get could not install kcat $KCAT, tmux and librdkafka-dev"
    fi
    [[ $(dpkg-query -W -f '${Version}' kcat) == "$KCAT"-* ]] || fail "kcat is not $KCAT"
}

python_environment() {
    local name=$1 pins=$2
    is_done "$name" "$pins" && return
    need python3 "install Python 3.15 or later with venv"
    rm -rf "${to:?}/$name"
    python3 -m venv "$to/$name"
    # lz4 has no wheel for Python 3.15, and compiles in seconds.
    "$to/$name/bin/pip" --quiet --disable-pip-version-check install --only-binary :all: --no-binary lz4 -r "$pins"
    done_with "$name" "$pins"
}

python_clients() {
    python_environment python "$here/clients/python/requirements.txt"
}

suite_clients() {
    python_environment suites "$here/../suites/requirements.txt"
}

kaskade_interface() {
    [[ -f $to/kaskade/$KASKADE.stamp ]] && return
    # This program does not install on Python 3.15.
    need micromamba "install it, for Python 3.14"
    rm -rf "$to/kaskade"
    micromamba create --quiet --yes --prefix "$(cd "$to" && pwd)/kaskade" --channel conda-forge python=3.14 pip >/dev/null
    "$to/kaskade/bin/pip" --quiet --disable-pip-version-check install "kaskade==$KASKADE"
    touch "$to/kaskade/$KASKADE.stamp"
}

kafkajs_client() {
    local from=$here/clients/kafkajs
    is_done kafkajs "$from/package-lock.json" && return
    need npm "install Node.js 26 or later"
    mkdir -p "$to/kafkajs"
    cp "$from/package.json" "$from/package-lock.json" "$to/kafkajs"
    (cd "$to/kafkajs" && npm ci --silent --ignore-scripts --no-audit --no-fund)
    done_with kafkajs "$from/package-lock.json"
}

# The broker, its tools and the Java client.
apache_kafka() {
    local pom=$here/clients/java/pom.xml sources=("$here"/clients/java/*.java)
    is_done kafka "$pom" "${sources[@]}" && return
    need javac "install a JDK, 25 or later"
    rm -rf "$to/kafka"
    mkdir -p "$to/kafka"
    maven -f "$pom" dependency:copy-dependencies -DoutputDirectory="$(cd "$to" && pwd)/kafka/libs"
    [[ $(find "$to/kafka/libs" -name '*.jar' | wc -l) -eq $KAFKA_JARS ]] || fail "Maven did not bring $KAFKA_JARS jars"
    javac -Xlint:all,-processing,-path,-classfile -cp "$to/kafka/libs/*" -d "$to/kafka/classes" "${sources[@]}"
    done_with kafka "$pom" "${sources[@]}"
}

# Applications with Spring for Apache Kafka.
spring_application() {
    local from=$here/clients/spring
    is_done spring "$from/pom.xml" "$from"/*.java && return
    need javac "install a JDK, 25 or later"
    rm -rf "$to/spring"
    mkdir -p "$to/spring"
    maven -f "$from/pom.xml" dependency:copy-dependencies -DoutputDirectory="$(cd "$to" && pwd)/spring/libs"
    javac -cp "$to/spring/libs/*" -d "$to/spring/classes" "$from"/*.java
    done_with spring "$from/pom.xml" "$from"/*.java
}

# JUnit with its console launcher, in one jar.
junit_launcher() {
    [[ -f $to/junit/$JUNIT.stamp ]] && return
    rm -rf "$to/junit"
    mkdir -p "$to/junit"
    maven org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -Dmdep.stripVersion \
        -Dartifact="org.junit.platform:junit-platform-console-standalone:$JUNIT" -DoutputDirectory="$(cd "$to" && pwd)/junit"
    mv "$to/junit/junit-platform-console-standalone.jar" "$to/junit/launcher.jar"
    touch "$to/junit/$JUNIT.stamp"
}

# Builds the program of Go in a folder of `clients`.
go_program() {
    local name=$1 from=$here/clients/$1
    is_done "$name" "$from"/go.mod "$from"/go.sum "$from"/*.go && return
    need go "install Go 1.27 or later"
    (cd "$from" && go build -o "$(cd "$to" && pwd)/$name" .)
    done_with "$name" "$from"/go.mod "$from"/go.sum "$from"/*.go
}

franz_client() {
    go_program franz
}

# sarama and kafka-go.
other_clients() {
    go_program others
}

# The Java and Go programs of scenarios/examples.
example_programs() {
    local from=$here/../../scenarios/examples out
    local sources=("$from/java/pom.xml" "$from"/java/*.java "$from"/go/go.* "$from"/go/*/*.go)
    is_done examples "${sources[@]}" && return
    need go "install Go 1.27 or later"
    need javac "install a JDK, 25 or later"
    out=$(cd "$to" && pwd)/examples
    rm -rf "$out"
    maven -f "$from/java/pom.xml" dependency:copy-dependencies -DoutputDirectory="$out/libs"
    javac -cp "$out/libs/*" -d "$out" "$from"/java/*.java
    (cd "$from/go" && go build -o "$out/" ./...)
    done_with examples "${sources[@]}"
}

# For the example `archive`, which only the long run hunts.
postgresql() {
    if ! command -v initdb >/dev/null && ! compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null; then
        need apt-get "install PostgreSQL by hand"
        apt-get -qq -o DPkg::Lock::Timeout=120 update
        DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120 install -y --no-install-recommends postgresql >/dev/null
    fi
    python3 -m pip --quiet --disable-pip-version-check install --upgrade --no-deps --target "$to/psycopg" psycopg==3.3.11
}

slurm() {
    command -v sbatch slurmctld slurmd munged ip | wc -l | grep -qx 5 && return
    need apt-get "install Slurm and MUNGE by hand"
    apt-get -qq -o DPkg::Lock::Timeout=120 update
    DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120 install -y --no-install-recommends \
        iproute2 munge slurm-client slurmctld slurmd >/dev/null
}

# One of the open-source programs.
rsyslog() {
    dpkg-query -s rsyslog-kafka &>/dev/null && return
    need apt-get "install rsyslog with its Kafka module by hand"
    apt-get -qq -o DPkg::Lock::Timeout=120 update
    DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120 install -y --no-install-recommends rsyslog-kafka >/dev/null
}

# For comparing the simulated disk and TCP with those of Linux.
linux_tools() {
    command -v ip nft mkfs.ext4 mkfs.xfs | wc -l | grep -qx 4 && return
    need apt-get "install iproute2, nftables, e2fsprogs and xfsprogs by hand"
    apt-get -qq -o DPkg::Lock::Timeout=120 update
    DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120 install -y --no-install-recommends \
        e2fsprogs iproute2 nftables xfsprogs >/dev/null
}

# CPython's own tests, which most builds of Python leave out.
cpython_tests() {
    dpkg-query -s libpython3.11-testsuite &>/dev/null && return
    need apt-get "install Debian's libpython3.11-testsuite by hand"
    apt-get -qq -o DPkg::Lock::Timeout=120 update
    DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120 install -y --no-install-recommends libpython3.11-testsuite >/dev/null
}

# MariaDB and Redis, which simulated runs start themselves.
other_databases() {
    [[ -x /usr/sbin/mariadbd ]] && command -v redis-server >/dev/null && return
    need apt-get "install MariaDB and Redis by hand"
    apt-get -qq -o DPkg::Lock::Timeout=120 update
    DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=120 install -y --no-install-recommends mariadb-server redis-server >/dev/null
}

# Kafka Connect with Debezium's connector for PostgreSQL.
debezium() {
    local pom=$here/../../scenarios/examples/shop/pom.xml
    is_done debezium "$pom" && return
    rm -rf "$to/debezium"
    maven -f "$pom" dependency:copy-dependencies -DoutputDirectory="$(cd "$to" && pwd)/debezium"
    done_with debezium "$pom"
}

# Another schema registry, to compare answers with.
apicurio_registry() {
    [[ -f $to/apicurio/$APICURIO.stamp ]] && return
    rm -rf "$to/apicurio"
    mkdir -p "$to/apicurio/app"
    maven org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy \
        -Dartifact="io.apicurio:apicurio-registry-app:$APICURIO:tar.gz:all" -DoutputDirectory="$(cd "$to" && pwd)/apicurio"
    tar -xzf "$to/apicurio/apicurio-registry-app-$APICURIO-all.tar.gz" -C "$to/apicurio/app"
    rm "$to/apicurio/apicurio-registry-app-$APICURIO-all.tar.gz"
    touch "$to/apicurio/$APICURIO.stamp"
}

# Clients of Confluent's schema registry.
registry_clients() {
    local from=$here/clients/registry
    local pins=("$from/requirements.txt" "$from/package-lock.json" "$from"/franz/* "$from"/java/*)
    is_done registry "${pins[@]}" && return
    need python3 "install Python 3.15 or later with venv"
    need npm "install Node.js 26 or later"
    need go "install Go 1.27 or later"
    rm -rf "$to/registry"
    mkdir -p "$to/registry/js"
    python3 -m venv "$to/registry/python"
    "$to/registry/python/bin/pip" --quiet --disable-pip-version-check install --only-binary :all: -r "$from/requirements.txt"
    cp "$from/package.json" "$from/package-lock.json" "$to/registry/js"
    (cd "$to/registry/js" && npm ci --silent --ignore-scripts --no-audit --no-fund)
    (cd "$from/franz" && go build -o "$(cd "$to" && pwd)/registry/franz" .)
    maven -f "$from/java/pom.xml" dependency:copy-dependencies -DoutputDirectory="$(cd "$to" && pwd)/registry/java"
    javac -cp "$to/registry/java/*" -d "$to/registry/java" "$from"/java/*.java
    done_with registry "${pins[@]}"
}

# kafka-avro, whose node-rdkafka is compiled. Its own copy of librdkafka would take four minutes more.
kafka_avro_client() {
    local from=$here/clients/registry/kafka-avro prefix
    is_done kafka-avro "$from/package-lock.json" && return
    need npm "install Node.js 26 or later"
    rm -rf "$to/registry-avro"
    mkdir -p "$to/registry-avro"
    cp "$from/package.json" "$from/package-lock.json" "$to/registry-avro"
    # Headers that are installed with Node.js need no download.
    prefix=$(dirname "$(dirname "$(readlink -f "$(command -v node)")")")
    if [[ -f $prefix/include/node/node.h ]]; then export npm_config_nodedir=$prefix; fi
    (
        cd "$to/registry-avro"
        npm ci --silent --ignore-scripts --no-audit --no-fund
        BUILD_LIBRDKAFKA=0 npm rebuild --silent node-rdkafka >/dev/null
    )
    done_with kafka-avro "$from/package-lock.json"
}

mkdir -p "$to"
# Two parts of .ci/nightly may need the same program at once.
exec 9>"$to/install.lock"
flock 9
debian_packages 9>&-
# All parts run at the same time: some wait for the network while others compile.
parts=("$@")
if [[ $# -eq 0 ]]; then
    parts=(
        python_clients kafkajs_client apache_kafka spring_application example_programs junit_launcher franz_client
        other_clients registry_clients kafka_avro_client
    )
    [[ -n ${INTEROP_CLIENTS_ONLY:-} ]] || parts+=(apicurio_registry kaskade_interface)
fi
pids=()
for part in "${parts[@]}"; do
    (set -e; "$part") 9>&- &
    pids+=($!)
done
missing=()
for i in "${!parts[@]}"; do
    wait "${pids[i]}" || missing+=("${parts[i]}")
done
[[ ${#missing[@]} -eq 0 ]] || fail "not installed: ${missing[*]}"
echo "in $to: ${parts[*]}"
