use super::{Imported, import, import_from, stops};

const HEAD: &str = "apiVersion: kafka.strimzi.io/v1beta2\n";

fn resource(kind: &str, name: &str, spec: &str) -> String {
    format!("---\n{HEAD}kind: {kind}\nmetadata: {{name: {name}}}\nspec: {spec}\n")
}

fn base() -> String {
    let kafka = "{version: 3.8.0, replicas: 3, config: {default.replication.factor: 3, min.insync.replicas: 2}}";
    let topic = |name, tier| {
        resource(
            "KafkaTopic",
            &format!("{name}, labels: {{strimzi.io/cluster: events, tier: {tier}}}"),
            "{partitions: 2, replicas: 3}",
        )
    };
    resource("Kafka", "events", &format!("{{kafka: {kafka}, zookeeper: {{replicas: 3}}}}"))
        + &topic("a", "hot")
        + &topic("b", "cold")
}

fn larger() -> String {
    resource("Kafka", "events", "{kafka: {replicas: 6}}")
}

fn build(given: &[&str], overlay: &str, more: &[(&str, &str)]) -> Result<Imported, String> {
    let tree = [
        ("k/base/kafka.yaml", &*base()),
        ("k/base/kustomization.yaml", "resources: [kafka.yaml]"),
        ("k/live/larger.yaml", &larger()),
        ("k/live/kustomization.yaml", &format!("bases: [../base]\n{overlay}")),
    ];
    import_from(given, &[&tree, more].concat())
}

fn overlay(text: &str) -> Imported {
    build(&["k"], text, &[]).unwrap()
}

#[test]
fn an_overlay_is_built_however_it_is_named() {
    for given in [
        &["k"][..],
        &["k/live"],
        &["k/live/kustomization.yaml"],
        &["k/live", "k/base"],
        &["k/base/kafka.yaml", "k/live/kustomization.yaml", "k/live/larger.yaml"],
    ] {
        let imported = build(given, "patches: [{path: larger.yaml}]", &[]).unwrap();
        imported.shape(6, 3, "").topics("a:2:3:2 b:2:3:2").omits("not taken");
    }
    overlay("patchesStrategicMerge: [larger.yaml]").shape(6, 3, "");
    overlay("replicas: [{name: events, count: 5}]").shape(5, 3, "").says("from the folder: live/larger.yaml");
}

#[test]
fn targets_select_resources() {
    for (target, topics) in [
        ("kind: KafkaTopic", "a:2:1:1 b:2:1:1"),
        ("kind: KafkaTopic, name: 'a|c'", "a:2:1:1 b:2:3:2"),
        ("labelSelector: 'tier in (cold, warm),!old'", "a:2:3:2 b:2:1:1"),
        ("group: kafka.strimzi.io, labelSelector: tier=hot", "a:2:1:1 b:2:3:2"),
        ("kind: KafkaTopic, namespace: other", "a:2:3:2 b:2:3:2"),
    ] {
        for patch in
            ["[{op: replace, path: /spec/replicas, value: 1}]", "{kind: X, metadata: {name: x}, spec: {replicas: 1}}"]
        {
            overlay(&format!("patches: [{{target: {{{target}}}, patch: '{patch}'}}]")).topics(topics);
        }
    }
    overlay("patches: [{target: {kind: kafka}, path: larger.yaml}]").says("selects no resource: kafka in");
    overlay("patches: [{target: {kind: Kafka, name: x}, path: larger.yaml}]").says("selects no resource");
}

#[test]
fn patches_delete_and_replace() {
    let patched = |patch: &str| overlay(&format!("patches: [{{patch: {patch:?}}}]"));
    let config = |config: &str| patched(&resource("Kafka", "events", &format!("{{kafka: {{config: {config}}}}}")));
    config("{min.insync.replicas: null}").topics("a:2:3:1 b:2:3:1").writes("factor\" = 3");
    assert!(!config("{$patch: replace, min.insync.replicas: 3}").topics("a:2:3:3 b:2:3:3").text.contains("factor"));
    patched(&(resource("KafkaTopic", "a", "{}") + "$patch: delete")).topics("b:2:3:2");
    let json = |operations| {
        build(
            &["k"],
            &format!("patchesJson6902: [{{target: {{kind: Kafka, name: events}}, patch: '[{operations}]'}}]"),
            &[],
        )
    };
    let copy = "{op: copy, from: /spec/kafka/replicas, path: /spec/kafka/config/min.insync.replicas}";
    json(copy).unwrap().topics("a:2:3:3 b:2:3:3");
    stops(
        json("{op: remove, path: /spec/rack}"),
        "`remove` of /spec/rack names a path that does not exist in Kafka events",
    );
    stops(
        json(&"{op: copy, from: /spec, path: /spec/a}, {op: copy, from: /spec, path: /spec/b},".repeat(40)),
        "64 MiB",
    );
}

#[test]
fn names_labels_and_components_apply() {
    overlay("namePrefix: x-\nnamespace: n\ncommonLabels: {strimzi.io/cluster: x-events}").topics("x-a:2:3:2 x-b:2:3:2");
    overlay("nameSuffix: -x").says("fit no single Kafka resource: a-x, b-x");
    let references = [("k/live/c.yaml", "nameReference: [{kind: Kafka}]")];
    build(&["k"], "nameSuffix: -x\nconfigurations: [c.yaml]", &references).unwrap().topics("a-x:2:3:2 b-x:2:3:2");
    let component =
        [("k/big/kustomization.yaml", "kind: Component\npatches: [{path: p.yaml}]"), ("k/big/p.yaml", &larger())];
    build(&["k"], "components: [../big]", &component).unwrap().shape(6, 3, "");
    build(&["k"], "", &component).unwrap().shape(3, 3, "").says("big/kustomization.yaml, big/p.yaml");
}

#[test]
fn what_cannot_be_built_is_refused_or_named() {
    let second = [("k/test/kustomization.yml", "resources: [../base]\nnamespace: test")];
    stops(build(&["k"], "", &second), "overlays of the same resources: k/live, k/test; give --from the folder of one");
    stops(build(&["k"], "resources: [.]", &[]), "cycle");
    stops(build(&["k"], "resources: [gone.yaml]", &[]), "gone.yaml is named by a kustomization");
    let replacement = "replacements: [{targets: [{select: {kind: Kafka}, fieldPaths: [spec.kafka.replicas]}]}]";
    stops(build(&["k"], replacement, &[]), "`replacements` may change Kafka's resources");
    let named = overlay("resources: ['https://u:hunter2@example.com/operator.yaml']\nhelmCharts: [{name: a}]");
    named.says("helmCharts in k/live/kustomization.yaml").says("the remote example.com/operator.yaml").omits("hunter2");
    build(&["k"], "", &[("k/web/kustomization.yaml", "resources: [gone.yaml]")]).unwrap().shape(3, 3, "");
}

#[test]
fn a_plain_patch_never_erases_its_base() {
    let patches = larger() + &resource("KafkaTopic", "a", "{partitions: 9}");
    let (base, patch) = (("z.yaml", &*base()), ("patch.yaml", &*patches));
    for given in [[base, patch], [patch, base]] {
        import(&given).shape(6, 3, "").topics("a:9:3:2 b:2:3:2").says("merged from a base and its patches");
    }
}
