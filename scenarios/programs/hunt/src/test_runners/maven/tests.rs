use std::fs;

const CLASSES: [&str; 4] = ["OrdersIT", "OrdersTest", "SlowTest", "Smoke"];

fn pom(artifact: &str, body: &str) -> String {
    format!(r#"<project xmlns="http://maven.apache.org/POM/4.0.0"><artifactId>{artifact}</artifactId>{body}</project>"#)
}

fn build(plugin: &str, body: &str) -> String {
    format!("<build><plugins><plugin><artifactId>maven-{plugin}-plugin</artifactId>{body}</plugin></plugins></build>")
}

fn surefire(configuration: &str) -> String {
    build("surefire", &format!("<configuration>{configuration}</configuration>"))
}

/// The sorted names of the classes that a command runs in a folder with these files.
fn run_in(files: &[(String, String)], command: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let file = folder.path().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    let words = Vec::from_iter(command.split(' ').map(String::from));
    let names = super::classes(folder.path(), &words).into_iter().map(|test| test.name.replace("shop.", ""));
    Vec::from_iter(tribunal_contract::SortedSet::from_iter(names)).join(" ")
}

fn source(module: &str, class: &str) -> (String, String) {
    (format!("{module}/src/test/java/shop/{class}.java"), format!("class {class} {{ @Test void works() {{}} }}"))
}

fn run(body: &str, command: &str) -> String {
    let mut files = CLASSES.map(|class| source(".", class)).to_vec();
    files.push(("pom.xml".to_owned(), pom("shop", body)));
    files.push(("slow.txt".to_owned(), "# Takes minutes.\n**/Slow*\n".to_owned()));
    run_in(&files, command)
}

#[test]
fn the_patterns_of_the_pom_select_the_classes() {
    for (configuration, expected) in [
        ("", "OrdersTest SlowTest"),
        ("<excludes><exclude>**/*SlowTest*</exclude></excludes>", "OrdersTest"),
        ("<excludes><exclude>%regex[.*Slow.*]</exclude></excludes>", "OrdersTest"),
        ("<!-- <excludes><exclude>**/Slow*</exclude></excludes> -->", "OrdersTest SlowTest"),
        ("<excludesFile>slow.txt</excludesFile>", "OrdersTest"),
        ("<includes><include>shop/Smoke.java</include><include>shop.*IT</include></includes>", "OrdersIT Smoke"),
        ("<includes><include>shop/**, !Orders*</include></includes>", "SlowTest Smoke"),
        ("<skipTests>true</skipTests>", ""),
    ] {
        assert_eq!(run(&surefire(configuration), "-o test"), expected, "{configuration}");
    }
}

#[test]
fn the_command_line_overrides_the_patterns() {
    let body = surefire("<excludes><exclude>**/Slow*</exclude></excludes>");
    assert_eq!(run(&body, "test -Dtest=S*"), "SlowTest Smoke");
    assert_eq!(run(&body, "test -D test=Orders*,!*IT"), "OrdersTest");
    assert_eq!(run("", "test -Dsurefire.excludes=**/Orders*"), "SlowTest");
}

#[test]
fn failsafe_runs_only_where_the_pom_has_its_execution() {
    let failsafe = build(
        "failsafe",
        "<executions><execution><goals><goal>integration-test</goal></goals></execution></executions>",
    );
    assert_eq!(run("", "verify"), "OrdersTest SlowTest");
    assert_eq!(run(&failsafe, "test"), "OrdersTest SlowTest");
    assert_eq!(run(&failsafe, "verify -DskipITs"), "OrdersTest SlowTest");
    assert_eq!(run(&failsafe, "verify -Dtest=none"), "OrdersIT");
}

#[test]
fn a_profile_counts_while_it_is_active() {
    let body = surefire("<excludes><exclude>${left.out}</exclude></excludes>")
        + "<profiles>
             <profile><id>quick</id><activation><activeByDefault>true</activeByDefault></activation>
               <properties><left.out>**/Slow*</left.out></properties></profile>
             <profile><id>slow</id><activation><property><name>nightly</name></property></activation>
               <properties><left.out>**/Orders*</left.out></properties></profile>
           </profiles>";
    for (command, expected) in [
        ("test", "OrdersTest"),
        ("test -Pslow", "SlowTest"),
        ("test -Dnightly", "SlowTest"),
        ("test -P !quick", "OrdersTest SlowTest"),
    ] {
        assert_eq!(run(&body, command), expected, "{command}");
    }
}

#[test]
fn only_the_modules_of_the_build_count_with_what_they_inherit() {
    let parent = "<parent><artifactId>root</artifactId></parent>";
    let modules = "<modules><module>a</module><module>services/b</module></modules>";
    let appended = surefire(r#"<excludes combine.children="append"><exclude>OtherTest</exclude></excludes>"#);
    let files = [
        ("pom.xml".to_owned(), pom("root", &(surefire("<excludes><exclude>Slow*</exclude></excludes>") + modules))),
        ("a/pom.xml".to_owned(), pom("a", &(appended + parent))),
        ("services/b/pom.xml".to_owned(), pom("b", "")),
        ("example/pom.xml".to_owned(), pom("example", "")),
        source("a", "ATest"),
        source("a", "OtherTest"),
        source("a", "SlowTest"),
        source("services/b", "BTest"),
        source("example", "ExampleTest"),
    ];
    for (command, expected) in [
        ("test -fae", "ATest BTest"),
        ("test -pl services/b", "BTest"),
        ("test -pl !:b", "ATest"),
        ("test -f example", "ExampleTest"),
        ("test -N", ""),
    ] {
        assert_eq!(run_in(&files, command), expected, "{command}");
    }
}

/// Without classes, the hunt runs the whole command.
#[test]
fn no_class_is_named_if_the_files_do_not_tell() {
    let by_jdk = format!(
        "<profiles><profile><activation><jdk>[25,)</jdk></activation>{}</profile></profiles>",
        surefire("<excludes><exclude>Slow*</exclude></excludes>")
    );
    assert_eq!(run(&by_jdk, "test"), "");
    assert_eq!(run(&surefire("<test>OrdersTest</test>"), "test"), "");
    for command in ["test -Dtest=OrdersTest#works", "test -Dgroups=quick", "test -pl :shop -am"] {
        assert_eq!(run("", command), "", "{command}");
    }
}

#[test]
fn the_classes_that_reach_a_broker_come_first() {
    let sources = [
        ("a.AbstractTest", "@EmbeddedKafka abstract class AbstractTest {}"),
        ("a.MapperTest", "class MapperTest { @Test void maps() {} }"),
        ("a.OrdersTest", "class OrdersTest extends AbstractTest { @Test void sends() {} }"),
        ("a.TestData", "class TestData {}"),
    ];
    let sources = sources.map(|(name, text)| super::Source {
        name: name.to_owned(),
        text: text.to_owned(),
        is_of_surefire: true,
        is_of_failsafe: false,
    });
    let names = Vec::from_iter(super::of_sources(&sources).into_iter().map(|test| test.name));
    assert_eq!(names, ["a.OrdersTest", "a.MapperTest"]);
}
