"""Requests of the differential test that need a prepared state, so that random ones do not reach them."""

import json


def record(name, *fields):
    return json.dumps({"type": "record", "name": name, "fields": fields})


# For each type: the name of a reference, the schema that it names, and a schema that uses it.
REFERENCES = {
    "AVRO": ("Address", record("Address"), record("User", {"name": "home", "type": "Address"})),
    "JSON": ("address.json", '{"type":"object","properties":{"city":{"type":"string"}}}',
             '{"type":"object","properties":{"home":{"$ref":"address.json"}}}'),
    "PROTOBUF": ("address.proto", 'syntax = "proto3"; message Address { string city = 1; }',
                 'syntax = "proto3"; import "address.proto"; message User { Address home = 1; }'),
}
# For each type: two texts with one normal form.
SPELLINGS = {
    "AVRO": ['{"type":"record","name":"N","fields":[],"a":1,"b":2}', '{"b":2,"a":1,"type":"record","name":"N","fields":[]}'],
    "JSON": ['{"title":"N","type":"object","properties":{}}', '{"properties":{},"type":"object","title":"N"}'],
    "PROTOBUF": ['syntax = "proto3"; message N { int32 a = 1; int32 b = 2; }',
                 'syntax = "proto3"; message N { int32 b = 2; int32 a = 1; }'],
}


def compare(both):
    for part in [references, normal_forms, histories, listings, modes]:
        part(both)


def references(both):
    """A schema with a reference is registered and found, and protects the schema that it refers to."""
    for kind, (name, inner, outer) in REFERENCES.items():
        address, user = f"/subjects/address-{kind}", f"/subjects/user-{kind}"
        reference = {"name": name, "subject": f"address-{kind}", "version": 1}
        body = {"schema": outer, "schemaType": kind, "references": [reference]}
        both.ask(f"dangling {kind} reference", "POST", f"{user}/versions", body)
        both.ask(f"register {kind}", "POST", f"{address}/versions", {"schema": inner, "schemaType": kind})
        both.ask(f"register with {kind} reference", "POST", f"{user}/versions", body)
        both.ask(f"look up with {kind} reference", "POST", user, body)
        both.ask(f"version with {kind} reference", "GET", f"{user}/versions/1")
        both.ask(f"check with {kind} reference", "POST", f"/compatibility{user}/versions/1", body)
        both.ask(f"referenced by {kind}", "GET", f"{address}/versions/1/referencedby",
                 view=lambda ids, our_id: [*map(our_id, ids)])
        both.ask(f"remove referenced {kind} version", "DELETE", f"{address}/versions/1")
        both.ask(f"remove referenced {kind} subject", "DELETE", address)


def normal_forms(both):
    """The second spelling of a schema is found and registered as the first one."""
    for kind, texts in SPELLINGS.items():
        subject = f"/subjects/normal-{kind}"
        first, second = ({"schema": text, "schemaType": kind} for text in texts)
        both.ask(f"register normalized {kind}", "POST", f"{subject}/versions?normalize=true", first)
        both.ask(f"look up respelled {kind}", "POST", f"{subject}?normalize=true", second)
        both.ask(f"register respelled {kind}", "POST", f"{subject}/versions?normalize=true", second)


def histories(both):
    """Schemas that fit both versions of a subject, only the latest one, or none."""
    def body(*fields):
        return {"schema": record("History", *fields)}

    note = {"name": "note", "type": "string"}
    for version in [body(), body({**note, "default": ""})]:
        both.ask("register AVRO", "POST", "/subjects/history/versions", version)
    candidates = {"both": body({**note, "default": "-"}), "the latest": body(note), "none": body({**note, "type": "int"})}
    path = "/compatibility/subjects/history/versions"
    for level in ["NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"]:
        both.ask("set level", "PUT", "/config/history", {"compatibility": level})
        for fits, candidate in candidates.items():
            both.ask(f"all versions at {level}, reads {fits}", "POST", path, candidate)
            both.ask(f"verbose at {level}, reads {fits}", "POST", f"{path}/latest?verbose=true", candidate)
    for fits in ["both", "none"]:
        both.ask(f"reasons, reads {fits}", "POST", f"{path}/latest?verbose=true", candidates[fits],
                 view=lambda answer, _: bool(answer.get("messages")))


def listings(both):
    """Lists of schemas, and of contexts."""
    def texts(schemas, _):
        return [json.dumps(json.loads(each["schema"]), sort_keys=True) for each in schemas]

    def entries(schemas, our_id):
        return [(each.get("subject"), each.get("version"), our_id(each.get("id"))) for each in schemas]

    for query in ["history", "history&latestOnly=true", "history&limit=1", "user-AVRO", "nothing"]:
        both.ask(f"schemas of {query}", "GET", f"/schemas?subjectPrefix={query}", view=texts)
    both.ask("places of schemas", "GET", "/schemas?subjectPrefix=history", view=entries)
    both.ask("contexts", "GET", "/contexts")


def modes(both):
    """Each mode of a subject, and what it lets in. Then the global mode."""
    for mode in ["READWRITE", "READONLY", "IMPORT", "ASLEEP"]:
        path = f"/mode/mode-{mode}"
        both.ask(f"set mode {mode}", "PUT", path, {"mode": mode})
        both.ask(f"mode after {mode}", "GET", path)
        both.ask(f"register in mode {mode}", "POST", f"/subjects/mode-{mode}/versions", {"schema": record(mode)})
        both.ask(f"remove mode {mode}", "DELETE", path)
    for mode in ["IMPORT", "READONLY", "READWRITE"]:
        both.ask(f"set global mode {mode}", "PUT", "/mode", {"mode": mode})
        both.ask(f"global mode after {mode}", "GET", "/mode")
        both.ask(f"register in global mode {mode}", "POST", f"/subjects/global-{mode}/versions",
                 {"schema": record(f"Global{mode}")})
