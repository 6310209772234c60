"""Schemas for the differential test of registries: changes that matter for compatibility, and text that is no schema."""

import itertools
import json

TYPES = ["AVRO", "JSON", "PROTOBUF"]
AVRO = {
    "int": "int", "long": "long", "float": "float", "double": "double", "string": "string", "bytes": "bytes",
    "boolean": "boolean", "null": "null", "int?": ["null", "int"], "string?": ["null", "string"],
    "int|string": ["int", "string"], "[int]": {"type": "array", "items": "int"},
    "[long]": {"type": "array", "items": "long"}, "{int}": {"type": "map", "values": "int"},
    "{string}": {"type": "map", "values": "string"},
    "enum AB": {"type": "enum", "name": "E", "symbols": ["A", "B"]},
    "enum ABC": {"type": "enum", "name": "E", "symbols": ["A", "B", "C"]},
    "enum A=A": {"type": "enum", "name": "E", "symbols": ["A"], "default": "A"},
    "enum F": {"type": "enum", "name": "F", "symbols": ["A", "B"]},
    "fixed 4": {"type": "fixed", "name": "X", "size": 4}, "fixed 8": {"type": "fixed", "name": "X", "size": 8},
    "date": {"type": "int", "logicalType": "date"},
    "record a": {"type": "record", "name": "R", "fields": [{"name": "a", "type": "int"}]},
    "record ab": {"type": "record", "name": "R", "fields": [{"name": "a", "type": "int"}, {"name": "b", "type": "int"}]},
    "record ab=": {"type": "record", "name": "R",
                   "fields": [{"name": "a", "type": "int"}, {"name": "b", "type": "int", "default": 0}]},
    "record c(a)": {"type": "record", "name": "R", "fields": [{"name": "c", "type": "int", "aliases": ["a"]}]},
    "record S": {"type": "record", "name": "S", "fields": [{"name": "a", "type": "int"}]},
    "record S(R)": {"type": "record", "name": "S", "aliases": ["R"], "fields": [{"name": "a", "type": "int"}]},
    "record n.R": {"type": "record", "name": "R", "namespace": "n", "fields": [{"name": "a", "type": "int"}]},
}

PROTOBUF = {
    "none": "", "int32": "int32 a = 1;", "int64": "int64 a = 1;", "uint32": "uint32 a = 1;", "sint32": "sint32 a = 1;",
    "fixed32": "fixed32 a = 1;", "bool": "bool a = 1;", "string": "string a = 1;", "bytes": "bytes a = 1;",
    "double": "double a = 1;", "renamed": "int32 b = 1;", "renumbered": "int32 a = 2;", "repeated": "repeated int32 a = 1;",
    "two": "int32 a = 1; int32 b = 2;", "oneof": "oneof o { int32 a = 1; int32 b = 2; }",
    "message": "M a = 1; message M { int32 x = 1; }", "enum": "E a = 1; enum E { Z = 0; }",
    "map": "map<string, int32> a = 1;", "reserved": "reserved 1;",
}

JSON = {
    "string": {"a": {"type": "string"}}, "integer": {"a": {"type": "integer"}}, "number": {"a": {"type": "number"}},
    "boolean": {"a": {"type": "boolean"}}, "string|null": {"a": {"type": ["string", "null"]}},
    "enum xy": {"a": {"type": "string", "enum": ["x", "y"]}}, "enum xyz": {"a": {"type": "string", "enum": ["x", "y", "z"]}},
    "length 5": {"a": {"type": "string", "maxLength": 5}}, "length 9": {"a": {"type": "string", "maxLength": 9}},
    "minimum 1": {"a": {"type": "integer", "minimum": 1}}, "minimum 5": {"a": {"type": "integer", "minimum": 5}},
    "array": {"a": {"type": "array", "items": {"type": "integer"}}},
    "array of text": {"a": {"type": "array", "items": {"type": "string"}}},
}

MALFORMED = [
    "", "{", "[]", "null", "7", '{"schema": 7}', '{"schema": null}', '{"schema": ""}', "{}", '{"schema": "nothing"}',
    '{"schema": "{\\"type\\": \\"record\\"}"}', '{"schema": "{\\"type\\": \\"record\\", \\"name\\": \\"R\\"}"}',
    '{"schema": "\\"int\\"", "schemaType": "XML"}',
    '{"schema": "syntax = 3", "schemaType": "PROTOBUF"}', '{"schema": "{", "schemaType": "JSON"}',
    '{"schema": "{\\"type\\": \\"enum\\", \\"name\\": \\"E\\", \\"symbols\\": [\\"A\\", \\"A\\"]}"}',
    '{"schema": "{\\"type\\": \\"fixed\\", \\"name\\": \\"F\\", \\"size\\": -1}"}',
    '{"schema": "\\"int\\"", "references": [{"name": "R", "subject": "nowhere", "version": 1}]}',
]


def avro(kind):
    return json.dumps({"type": "record", "name": "Top", "fields": [{"name": "f", "type": kind}]})


def protobuf(fields):
    return f'syntax = "proto3"; package p; message Top {{ {fields} }}'


def json_schema(properties, closed=False, required=()):
    schema = {"type": "object", "properties": properties, "required": [*required], "additionalProperties": not closed}
    return json.dumps({key: value for key, value in schema.items() if value != []})


def changes(rng):
    """Type, what changes, old text, new text: some pairs of Avro's types, and all of Protobuf's and JSON Schema's."""
    avros = rng.sample([*itertools.permutations(AVRO, 2)], 300)
    protobufs = itertools.permutations(PROTOBUF, 2)
    found = [("AVRO", f"{old} to {new}", avro(AVRO[old]), avro(AVRO[new])) for old, new in avros]
    found += [("PROTOBUF", f"{old} to {new}", protobuf(PROTOBUF[old]), protobuf(PROTOBUF[new])) for old, new in protobufs]
    found += [("JSON", f"{old} to {new}", json_schema(JSON[old]), json_schema(JSON[new]))
              for old, new in itertools.permutations(JSON, 2)]
    a, both = JSON["string"], {**JSON["string"], "b": {"type": "string"}}
    found += [
        ("JSON", "new property, open", json_schema(a), json_schema(both)),
        ("JSON", "new property, closed", json_schema(a, True), json_schema(both, True)),
        ("JSON", "property removed, open", json_schema(both), json_schema(a)),
        ("JSON", "property removed, closed", json_schema(both, True), json_schema(a, True)),
        ("JSON", "property required", json_schema(a), json_schema(a, required=["a"])),
        ("JSON", "property optional", json_schema(a, required=["a"]), json_schema(a)),
        ("JSON", "content closed", json_schema(a), json_schema(a, True)),
        ("JSON", "content opened", json_schema(a, True), json_schema(a)),
    ]
    return found


def some():
    """Some schemas of each type, which often may follow each other."""
    return {
        "AVRO": [json.dumps(AVRO[name]) for name in ["int", "long", "string", "record a", "record ab", "record ab="]],
        "PROTOBUF": [protobuf(PROTOBUF[name]) for name in ["int32", "string"]],
        "JSON": [json_schema(JSON[name]) for name in ["integer", "number", "string"]],
    }
