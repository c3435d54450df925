#!/usr/bin/env python3
"""Generates the structs and codec tables of Kafka's messages: generate_kafka.py SCHEMA HEADER TABLES

proto/kafka/messages.schema explains the notation, and proto/kafka/kafka_codec.h the structs.
"""

from __future__ import annotations

import re
import sys
from dataclasses import dataclass, field
from pathlib import Path

C_TYPES = {
    "bool": "bool",
    "i8": "int8_t",
    "i16": "int16_t",
    "u16": "uint16_t",
    "i32": "int32_t",
    "i64": "int64_t",
    "f64": "double",
    "uuid": "struct stele_uuid",
    "str": "const char *",
    "bytes": "struct kafka_bytes",
    "records": "struct kafka_records",
}
LAST_VERSION = 127
HEAD = re.compile(r"\s*([a-z0-9_]+):(\[\])?(\{|[a-z0-9]+)")
TAIL = re.compile(r"(\?(?:(\d+)\+)?)?(?:@(\d+)(?:\+|-(\d+)))?(?:#(\d+))?(?:=(null|-?\d+))?(?=[\s}]|$)")
API = re.compile(r"(\d+) ([a-z_]+) (\d+)-(\d+)(?: flexible (\d+))?\s+request(.*?)\nresponse(.*)", re.DOTALL)


class SchemaError(Exception):
    pass


@dataclass
class Field:
    name: str
    kind: str  # a key of C_TYPES, or "struct"
    is_array: bool
    null_from: int | None
    first: int
    last: int
    tag: int | None
    default: str
    fields: list[Field] = field(default_factory=list)
    struct: str = ""


@dataclass
class Api:
    key: int
    name: str
    first: int
    last: int
    flexible_from: int
    request: list[Field]
    response: list[Field]


def parse_fields(text: str, at: int) -> tuple[list[Field], int]:
    """Parses up to a closing brace or the end, and returns that position too."""
    fields = []
    while text[at:].strip() and not text[at:].lstrip().startswith("}"):
        head = HEAD.match(text, at)
        if head is None or (head[3] != "{" and head[3] not in C_TYPES):
            raise SchemaError(f"expected NAME:TYPE at {text[at:].split()[0]!r}")
        inner: list[Field] = []
        at = head.end()
        if head[3] == "{":
            inner, at = parse_fields(text, at)
            if "}" not in text[at:]:
                raise SchemaError(f"{head[1]} has no closing brace")
            at = text.index("}", at) + 1
        tail = TAIL.match(text, at)
        if tail is None:
            raise SchemaError(f"{head[1]} is followed by {text[at:].split()[0]!r}")
        at = tail.end()
        fields.append(
            Field(
                name=head[1],
                kind="struct" if head[3] == "{" else head[3],
                is_array=head[2] is not None,
                null_from=None if tail[1] is None else int(tail[2] or 0),
                first=int(tail[3] or 0),
                last=int(tail[4] or LAST_VERSION),
                tag=None if tail[5] is None else int(tail[5]),
                default=tail[6] or "0",
                fields=inner,
            )
        )
    return fields, at


def parse_message(text: str) -> list[Field]:
    fields, at = parse_fields(text, 0)
    if text[at:].strip():
        raise SchemaError("a closing brace has no opening one")
    return fields


def parse(schema: str) -> list[Api]:
    text = "\n" + "\n".join(line for line in schema.splitlines() if not line.startswith("#"))
    apis = []
    for block in text.split("\napi ")[1:]:
        match = API.fullmatch(block)
        try:
            if match is None:
                raise SchemaError("expected versions, a request and a response")
            flexible_from = int(match[5] or LAST_VERSION)
            messages = parse_message(match[6]), parse_message(match[7])
            apis.append(Api(int(match[1]), match[2], int(match[3]), int(match[4]), flexible_from, *messages))
        except SchemaError as error:
            raise SchemaError(f"api {block.splitlines()[0]}: {error}") from error
    return apis


def collect(structs: dict[str, list[Field]], message: str, name: str, fields: list[Field]) -> None:
    """Adds a struct after those that it contains. A nested struct is named after its message and its field, or after
    its parent and its field if that name is taken."""
    for one in fields:
        if one.kind == "struct":
            short = f"{message}_{one.name}"
            one.struct = f"{name}_{one.name}" if short in structs or short == name else short
            collect(structs, message, one.struct, one.fields)
    if name in structs:
        raise SchemaError(f"two structs are named {name}")
    structs[name] = fields


def declare(one: Field) -> str:
    c_type = f"struct kafka_{one.struct}" if one.kind == "struct" else C_TYPES[one.kind]
    if one.is_array:
        qualifier = "" if one.kind == "struct" else " const"
        return f"    {c_type}{qualifier} *{one.name};\n    size_t {one.name}_count;"
    is_pointer = one.kind == "struct" and one.null_from is not None
    return f"    {c_type} {'*' if is_pointer else ''}{one.name};"


def header(apis: list[Api], structs: dict[str, list[Field]]) -> str:
    lines = ["/* Generated from proto/kafka/messages.schema. Include proto/kafka/kafka_codec.h instead. */"]
    lines += ["enum kafka_api_key {", *(f"    KAFKA_{api.name.upper()} = {api.key}," for api in apis), "};"]
    lines += ["enum kafka_type {", *(f"    KAFKA_TYPE_{name.upper()}," for name in structs), "};"]
    for name, fields in structs.items():
        lines += [f"struct kafka_{name} {{", *map(declare, fields), "};"]
    for side in ("request", "response"):
        lines += [f"union kafka_{side} {{", *(f"    struct kafka_{a.name}_{side} {a.name};" for a in apis), "};"]
    cases = ", \\\n".join(f"    struct kafka_{name} *: KAFKA_TYPE_{name.upper()}" for name in structs)
    lines.append(f"#define KAFKA_TYPE_OF(pointer) _Generic((pointer), \\\n{cases})")
    return "\n".join(lines) + "\n"


def field_row(owner: str, one: Field) -> str:
    cells = [
        f"KIND_{one.kind.upper()}",
        str(int(one.is_array)),
        str(int(one.default == "null")),
        str(one.first),
        str(one.last),
        str(LAST_VERSION if one.null_from is None else one.null_from),
        str(-1 if one.tag is None else one.tag),
        f"offsetof(struct kafka_{owner}, {one.name})",
        f"KAFKA_TYPE_{one.struct.upper()}" if one.struct else "0",
        "0" if one.default == "null" else one.default,
    ]
    return f"    {{{', '.join(cells)}}},"


def tables(apis: list[Api], structs: dict[str, list[Field]]) -> str:
    rows: list[str] = []
    types = []
    for name, fields in structs.items():
        types.append(f"    {{{len(rows)}, {len(fields)}, sizeof(struct kafka_{name})}},")
        rows += [field_row(name, one) for one in fields]
    lines = ["/* Generated from proto/kafka/messages.schema, for proto/kafka/kafka_codec.c. */"]
    lines += ["static const struct field all_fields[] = {", *rows, "};"]
    lines += ["static const struct type all_types[] = {", *types, "};"]
    lines.append("static const struct kafka_api all_apis[] = {")
    for api in apis:
        prefix = f"KAFKA_TYPE_{api.name.upper()}"
        lines.append(f"    {{{api.key}, {api.first}, {api.last}, {api.flexible_from}, {prefix}_REQUEST, {prefix}_RESPONSE}},")
    return "\n".join([*lines, "};"]) + "\n"


def main() -> int:
    schema, header_path, tables_path = map(Path, sys.argv[1:])
    structs: dict[str, list[Field]] = {}
    try:
        apis = parse(schema.read_text())
        for api in apis:
            for side, fields in (("request", api.request), ("response", api.response)):
                collect(structs, f"{api.name}_{side}", f"{api.name}_{side}", fields)
    except SchemaError as error:
        print(f"{schema}: {error}", file=sys.stderr)
        return 1
    for path, text in ((header_path, header(apis, structs)), (tables_path, tables(apis, structs))):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return 0


if __name__ == "__main__":
    sys.exit(main())
