"""Java, librdkafka and franz-go over TLS and SASL. `check` runs this file as the command of `serve`."""

import base64
import os
import ssl
import subprocess
import sys
import urllib.request

from cluster import Failed
from places import INSTALLED, TRIBUNAL, java

PASSWORD = "correct=horse,battery"
SASL = ["--sasl-users", "users", "--sasl-mechanisms"]
OWN = ["--tls-cert", "server.pem", "--tls-key", "server.key", "--tls-ca", "ca.pem"]
CLUSTERS = [
    ["--tls", *SASL, "PLAIN"],
    ["--tls", "--tls-client-auth", *SASL, "SCRAM-SHA-512"],
    [*SASL, "SCRAM-SHA-256"],
    [*OWN, "--tls-client-auth"],
]


def run(command, refusal=None, **options):
    """Runs a command that succeeds, or fails with the text `refusal`."""
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False, **options)
    if (done.returncode == 0) != (refusal is None) or (refusal or "") not in done.stderr:
        raise Failed(f"{command} ended with {done.returncode}, expected {refusal or 0}:\n{done.stderr[-3000:]}")
    return done


def check(folder):
    folder.mkdir(parents=True)
    (folder / "users").write_text(f"broker=another\napp={PASSWORD}\n")
    for name in ["ca", "server", "client"]:
        command = f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem"
        leaf = (" -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1"
                f" -addext extendedKeyUsage={name}Auth")
        run((command + (" -addext keyUsage=keyCertSign" if name == "ca" else leaf)).split(), cwd=folder)
    (folder / "keystore.pem").write_text((folder / "client.key").read_text() + (folder / "client.pem").read_text())
    # A generated CA replaces these.
    own = {"TRIBUNAL_TLS_CERT": "client.pem", "TRIBUNAL_TLS_KEY": "client.key", "TRIBUNAL_TLS_KEYSTORE": "keystore.pem"}
    serve = [TRIBUNAL.resolve(), "serve", "--brokers=3", "--listen=127.0.0.1:0", "--registry=127.0.0.1:0"]
    env = {**os.environ, **own, "INTEROP_HOME": str(INSTALLED.resolve())}
    for flags in CLUSTERS:
        run([*serve, "--create=orders:1:3", *flags, "--", sys.executable, __file__], cwd=folder, env=env)
        print(f"security: Java, librdkafka and franz-go pass with {' '.join(flags)}", flush=True)


def clients(password):
    env, is_wrong = os.environ, password != PASSWORD
    jvm = {"bootstrap.servers": env["KAFKA_BOOTSTRAP_SERVERS"], "security.protocol": env["TRIBUNAL_SECURITY_PROTOCOL"]}
    native = dict(jvm)
    if ca := env.get("TRIBUNAL_TLS_CA"):
        jvm |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": ca,
                "ssl.keystore.type": "PEM", "ssl.keystore.location": env["TRIBUNAL_TLS_KEYSTORE"]}
        native |= {"ssl.ca.location": ca, "ssl.certificate.location": env["TRIBUNAL_TLS_CERT"],
                   "ssl.key.location": env["TRIBUNAL_TLS_KEY"]}
    if mechanism := env.get("TRIBUNAL_SASL_MECHANISM"):
        module = "plain.Plain" if mechanism == "PLAIN" else "scram.Scram"
        jaas = f'org.apache.kafka.common.security.{module}LoginModule required username="app" password="{password}";'
        jvm |= {"sasl.mechanism": mechanism, "sasl.jaas.config": jaas}
        native |= {"sasl.mechanism": mechanism, "sasl.username": "app", "sasl.password": password}
    else:
        jvm["ssl.enabled.protocols"] = "TLSv1.2"
    refusal = "Invalid username or password" if is_wrong else None
    run(java("Secure", *map("=".join, jvm.items())), refusal)
    user = {"TRIBUNAL_SASL_USERNAME": "app", "TRIBUNAL_SASL_PASSWORD": password}
    run([INSTALLED / "franz", "secure", "--topic=orders"], refusal, env={**env, **user})
    kcat, value = ["kcat", "-torders", *(f"-X{name}={value}" for name, value in native.items())], "kcat" * 200_000 + "\n"
    run([*kcat, "-P"], refusal, input=value)
    if not is_wrong:
        assert run([*kcat, "-C", "-o-1", "-c1"]).stdout == value


def registry():
    context = ssl.create_default_context(cafile=os.environ.get("TRIBUNAL_TLS_CA"))
    context.load_cert_chain(os.environ["TRIBUNAL_TLS_KEYSTORE"])
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    opener.addheaders = [("Authorization", "Basic " + base64.b64encode(f"app:{PASSWORD}".encode()).decode())]
    with opener.open(os.environ["SCHEMA_REGISTRY_URL"] + "/subjects/s/versions", rb'{"schema":"\"int\""}') as response:
        assert b'"id":1' in response.read()


if __name__ == "__main__":
    clients(PASSWORD)
    if os.environ.get("TRIBUNAL_SASL_MECHANISM") == "SCRAM-SHA-256":
        clients("wrong")
    registry()
