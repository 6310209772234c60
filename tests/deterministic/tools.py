#!/usr/bin/env python3
"""Test tools and runtimes pass and repeat with --deterministic, without special flags: tools.py TRIBUNAL WORK [NAME...]

Each needs its tool in PATH, and fetches its packages in a first run outside the simulator.
"""

import json
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/interop/runner"))

from rotation import todays

POM = """<project><modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>a</artifactId><version>1</version>
<properties><maven.compiler.source>25</maven.compiler.source><maven.compiler.target>25</maven.compiler.target></properties>
<dependencies><dependency><groupId>junit</groupId><artifactId>junit</artifactId><version>4.13.2</version></dependency></dependencies>
<build><plugins><plugin><artifactId>maven-surefire-plugin</artifactId><version>3.7.0</version></plugin></plugins></build></project>"""
JAVA = """public class BrokerTest { @org.junit.Test public void connects() throws Exception {
    if (System.getenv("KAFKA_BOOTSTRAP_SERVERS") != null) new java.net.Socket("b1", 9092).close();
    System.out.println(Math.random()); } }"""
GO = """package a
import ("net"; "os"; "testing")
func TestConnects(t *testing.T) {
    if os.Getenv("KAFKA_BOOTSTRAP_SERVERS") == "" { return }
    if _, err := net.Dial("tcp", "b1:9092"); err != nil { t.Fatal(err) }
}"""
VITEST = """import { test } from "vitest"; import net from "node:net";
test("connects", () => new Promise((done) => { const link = net.connect(9092, "b1", () => { console.log(Math.random()); link.end(done); }); }));"""
CSHARP = """using var client = new System.Net.Sockets.TcpClient();
await client.ConnectAsync("b1", 9092);
await Task.WhenAll(Enumerable.Range(0, 9).Select(n => Task.Run(async () => { await Task.Delay(1000); Console.WriteLine($"{n} {Guid.NewGuid()}"); })));"""
PROJECT = """<Project Sdk="Microsoft.NET.Sdk"><PropertyGroup><OutputType>Exe</OutputType><ImplicitUsings>enable</ImplicitUsings>
<TargetFramework>net$(BundledNETCoreAppTargetFrameworkVersion)</TargetFramework><UseAppHost>false</UseAppHost></PropertyGroup></Project>"""
NO_SOURCES = "<configuration><packageSources><clear/></packageSources></configuration>"
# The files, the command that prepares them, and the command under test.
TOOLS = {
    "maven": ({"pom.xml": POM, "src/test/java/BrokerTest.java": JAVA}, "mvn -q test", "mvn -o test"),
    "go": ({"go.mod": "module a\ngo 1.27\n", "a_test.go": GO}, "go test ./...", "go test ./..."),
    "vitest": ({"package.json": "{}", "a.test.js": VITEST}, "npm install --no-audit vitest@5", "npx vitest run"),
    "dotnet": (
        {"a.csproj": PROJECT, "a.cs": CSHARP, "nuget.config": NO_SOURCES},
        "DOTNET_CLI_TELEMETRY_OPTOUT=1 dotnet build --disable-build-servers -o built",
        "dotnet built/a.dll",
    ),
}


def repeats(tribunal, folder):
    files, prepare, command = TOOLS[folder.name]
    shutil.rmtree(folder, ignore_errors=True)
    scenario = f'name = "{folder.name}"\nserve = {{ command = {json.dumps(command.split())} }}\n'
    for name, text in {**files, "s.toml": scenario}.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    subprocess.run(prepare, shell=True, cwd=folder, check=True)
    run = [tribunal, "run", "s.toml", "--deterministic", "--check-determinism", "--seed", "1", "--no-report"]
    return subprocess.run(run, cwd=folder, check=False).returncode == 0


if __name__ == "__main__":
    failed = [name for name in sys.argv[3:] or todays(TOOLS) if not repeats(Path(sys.argv[1]).resolve(), Path(sys.argv[2], name))]
    sys.exit(f"failed: {', '.join(failed)}" if failed else 0)
