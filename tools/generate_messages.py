"""Generates the C structs of proto/stele.proto and their conversion to and from protobuf-c's types.

Usage: generate_messages.py DESCRIPTOR_SET STRUCTS_HEADER CODEC_HEADER

DESCRIPTOR_SET is protoc's output for --descriptor_set_out with --include_source_info. The comment at the top of
stele.proto defines the annotations. Only the standard library is used, so any Python from 3.9 on runs this.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain
from pathlib import Path

# Field numbers and enum values of google/protobuf/descriptor.proto.
SET_FILE = 1
NAME = 1
FILE_MESSAGE, FILE_ENUM, FILE_SOURCE_INFO = 4, 5, 9
MESSAGE_FIELD = 2
FIELD_NUMBER, FIELD_LABEL, FIELD_TYPE, FIELD_TYPE_NAME, FIELD_DEFAULT, FIELD_ONEOF = 3, 4, 5, 6, 7, 9
ENUM_VALUE, VALUE_NUMBER = 2, 2
INFO_LOCATION = 1
LOCATION_PATH, LOCATION_SPAN, LOCATION_LEADING, LOCATION_TRAILING, LOCATION_DETACHED = 1, 2, 3, 4, 6
OPTIONAL, REPEATED = 1, 3
UINT64, BOOL, STRING, MESSAGE, BYTES, UINT32, SINT32, SINT64 = 4, 8, 9, 11, 12, 13, 17, 18

SCALARS = {BOOL: "bool", SINT32: "int32_t", SINT64: "int64_t", UINT32: "uint32_t", UINT64: "uint64_t"}


class SchemaError(Exception):
    """A declaration that has no C form. The text starts with its file and line."""


def read_varint(data: Iterator[int], first: int) -> int:
    return first if first < 0x80 else first & 0x7F | read_varint(data, next(data)) << 7


def packed_varints(data: bytes) -> tuple[int, ...]:
    rest = iter(data)
    return tuple(read_varint(rest, first) for first in rest)


class Descriptor:
    """A decoded message of descriptor.proto, whose structure uses only varint and length-delimited fields."""

    def __init__(self, data: bytes) -> None:
        self.numbers: dict[int, int] = {}
        self.blobs: dict[int, list[bytes]] = {}
        rest = iter(data)
        for first in rest:
            key = read_varint(rest, first)
            value = read_varint(rest, next(rest))
            if key & 7 == 0:
                self.numbers[key >> 3] = value
            else:
                self.blobs.setdefault(key >> 3, []).append(bytes(next(rest) for _ in range(value)))

    def blob(self, number: int) -> bytes:
        return b"".join(self.blobs.get(number, []))

    def text(self, number: int) -> str:
        return self.blob(number).decode()

    def children(self, number: int) -> list[Descriptor]:
        return [Descriptor(blob) for blob in self.blobs.get(number, [])]


class Annotations:
    """The annotations in the comments of one declaration. The generator takes those that apply and rejects the rest."""

    def __init__(self, file_name: str, name: str, location: Descriptor) -> None:
        self.where = f"{file_name}:{packed_varints(location.blob(LOCATION_SPAN))[0] + 1}: {name}"
        pattern = re.compile(r"(?<!\S)@(\S+)")
        if pattern.search(location.text(LOCATION_DETACHED)):
            raise self.error("a blank line separates an annotation from this declaration")
        self.left = pattern.findall(f"{location.text(LOCATION_LEADING)} {location.text(LOCATION_TRAILING)}")

    def error(self, text: str) -> SchemaError:
        return SchemaError(f"{self.where}: {text}")

    def take(self, pattern: str) -> re.Match[str] | None:
        for word in self.left:
            if match := re.fullmatch(pattern, word):
                self.left.remove(word)
                return match
        return None

    def take_value(self, name: str, default: str = "") -> str:
        match = self.take(rf"{name}\((\w+)\)")
        return match[1] if match else default

    def reject_rest(self) -> None:
        if self.left:
            raise self.error(f"@{self.left[0]} is unknown, repeated or not valid here; see the top of the file")


@dataclass
class Field:
    """C text for one field. In `put` and `get`, `plain` is our struct and `message` is protobuf-c's."""

    members: list[str]
    put: str
    get: str
    element: str = ""  # the message that a repeated field holds


@dataclass
class Message:
    name: str
    struct: str
    fields: list[Field]


def snake_case(name: str) -> str:
    return re.sub(r"(?<=[^A-Z])(?=[A-Z])", "_", name).lower()


def unless_failed(call: str) -> str:
    return f"if (status == STELE_OK)\n        status = {call};"


def repeated_field(field: Descriptor, notes: Annotations, structs: dict[str, str]) -> Field:
    name, kind = field.text(NAME), field.numbers[FIELD_TYPE]
    count = notes.take_value("count", re.sub("ies$", "y", name).removesuffix("s") + "_count")
    ours, our_count, theirs, their_count = f"plain->{name}", f"plain->{count}", f"message->{name}", f"message->n_{name}"
    if kind == MESSAGE:
        element = field.text(FIELD_TYPE_NAME).rpartition(".")[2]
        if element not in structs:
            raise notes.error(f"{element} has no generated struct")
        stem = snake_case(element)
        return Field(
            [f"const {structs[element]} *{name}", f"size_t {count}"],
            unless_failed(f"{stem}_put_all(arena, {ours}, {our_count}, &{theirs}, &{their_count})"),
            unless_failed(f"{stem}_get_all(arena, {theirs}, {their_count}, &{ours}, &{our_count})"),
            element,
        )
    if kind not in (STRING, SINT32, SINT64):
        raise notes.error("a repeated field must hold messages, string, sint32 or sint64")
    pointer = "const char *const *" if kind == STRING else f"const {SCALARS[kind]} *"
    return Field(
        [pointer + name, f"size_t {count}"],
        f"{theirs} = stele_codec_borrow({ours}), {their_count} = {our_count};",
        f"{ours} = ({pointer}){theirs}, {our_count} = {their_count};",
    )


def nested_field(field: Descriptor, notes: Annotations, earlier: dict[str, Message]) -> Field:
    """A message inside a message. The struct holds it by value, and an absent one is read as an empty one."""
    name, nested = field.text(NAME), field.text(FIELD_TYPE_NAME).rpartition(".")[2]
    if nested not in earlier:
        raise notes.error(f"{nested} must have a generated struct and be declared before this message")
    stem, ours, theirs = snake_case(nested), f"&plain->{name}", f"message->{name}"
    empty = f"&(Stele__Wire__{nested})STELE__WIRE__{stem.upper()}__INIT"
    put = f"{theirs} = stele_arena_alloc(arena, sizeof *{theirs});\n    " + unless_failed(
        f"{theirs} == NULL ? STELE_NO_MEMORY : {stem}_put(arena, {ours}, {theirs})"
    )
    if member := notes.take_value("omit_without"):
        put = f"if (plain->{name}.{member} != 0) {{\n    {put}\n    }}"
    return Field(
        [f"{earlier[nested].struct} {name}"],
        put,
        unless_failed(f"{stem}_get(arena, {theirs} != NULL ? {theirs} : {empty}, {ours})"),
    )


def optional_field(field: Descriptor, notes: Annotations, enums: dict[str, list[str]]) -> Field:
    name, kind = field.text(NAME), field.numbers[FIELD_TYPE]
    ours, theirs, has = f"plain->{name}", f"message->{name}", f"message->has_{name}"
    if kind == STRING:
        absent = "NULL" if notes.take("nullable") else '""'
        return Field(
            [f"const char *{name}"],
            f"{theirs} = stele_codec_borrow({ours} != NULL ? {ours} : {absent});",
            f"{ours} = {theirs} != NULL ? {theirs} : {absent};",
        )
    if kind == BYTES and notes.take("uuid"):
        return Field(
            [f"struct stele_uuid {name}"],
            f"stele_codec_uuid_put(&{theirs}, &{has}, &{ours});",
            unless_failed(f"stele_codec_uuid_get(&{theirs}, {has}, &{ours})"),
        )
    if kind == BYTES:
        return Field(
            [f"const uint8_t *{name}", f"size_t {name}_bytes"],
            f"{has} = {ours}_bytes > 0, {theirs}.data = stele_codec_borrow({ours}), {theirs}.len = {ours}_bytes;",
            f"{ours} = {theirs}.data, {ours}_bytes = {theirs}.len;",
        )
    if kind == SINT32 and (name == "err" or name.endswith("_err")):
        return Field(
            [f"enum stele_err {name}"],
            f"{has} = 1, {theirs} = stele_err_wire({ours});",
            f"{ours} = stele_codec_err_get({theirs});",
        )
    if kind == SINT32 and (enum := notes.take_value("enum")):
        if enum not in enums:
            raise notes.error(f"@enum({enum}) names no enum of this file")
        c_type = f"enum stele_{snake_case(enum)}"
        is_present = f"{ours} != 0" if notes.take("omit_zero") else "1"
        return Field(
            [f"{c_type} {name}"],
            f"{has} = {is_present}, {theirs} = (int32_t){ours};",
            f"if ({theirs} < 0 || {theirs} > {enums[enum][-1]})\n        status = STELE_MALFORMED;\n"
            f"    {ours} = ({c_type}){theirs};",
        )
    if kind not in SCALARS:
        raise notes.error("the type must be bool, sint32, sint64, uint32, uint64, string or bytes")
    # An omitted zero would be read as the default.
    is_present = f"{ours} != 0" if FIELD_DEFAULT not in field.blobs and notes.take("omit_zero") else "1"
    return Field([f"{SCALARS[kind]} {name}"], f"{has} = {is_present}, {theirs} = {ours};", f"{ours} = {theirs};")


def read_schema(file: Descriptor) -> tuple[dict[str, list[str]], dict[str, Message]]:
    """Returns the C names of each enum's values, and the messages that get a struct."""
    locations = {
        packed_varints(location.blob(LOCATION_PATH)): location
        for location in Descriptor(file.blob(FILE_SOURCE_INFO)).children(INFO_LOCATION)
    }

    def annotations(name: str, *path: int) -> Annotations:
        return Annotations(file.text(NAME), name, locations[path])

    enums: dict[str, list[str]] = {}
    for index, enum in enumerate(file.children(FILE_ENUM)):
        notes, values = annotations(enum.text(NAME), FILE_ENUM, index), enum.children(ENUM_VALUE)
        is_generated = notes.take("generated")
        notes.reject_rest()
        if is_generated:
            continue
        if [value.numbers[VALUE_NUMBER] for value in values] != list(range(len(values))):
            raise notes.error("the values must count up from 0 without gaps")
        enums[enum.text(NAME)] = [f"STELE_{value.text(NAME)}" for value in values]

    declared = file.children(FILE_MESSAGE)
    structs: dict[str, str] = {}
    for index, message in enumerate(declared):
        name = message.text(NAME)
        notes = annotations(name, FILE_MESSAGE, index)
        if not notes.take("envelope"):
            structs[name] = "struct stele_" + notes.take_value("struct", snake_case(name))
        notes.reject_rest()

    messages: dict[str, Message] = {}
    for index, message in enumerate(declared):
        name = message.text(NAME)
        if name not in structs:
            continue
        messages[name] = Message(name, structs[name], [])
        for position, field in enumerate(message.children(MESSAGE_FIELD)):
            notes = annotations(f"{name}.{field.text(NAME)}", FILE_MESSAGE, index, MESSAGE_FIELD, position)
            if field.numbers[FIELD_LABEL] == REPEATED:
                messages[name].fields.append(repeated_field(field, notes, structs))
            elif field.numbers[FIELD_LABEL] != OPTIONAL or FIELD_ONEOF in field.numbers:
                raise notes.error("a field must be optional or repeated, and not in a oneof")
            elif field.numbers[FIELD_TYPE] == MESSAGE:
                messages[name].fields.append(nested_field(field, notes, messages))
            else:
                messages[name].fields.append(optional_field(field, notes, enums))
            notes.reject_rest()
    return enums, messages


def structs_text(enums: dict[str, list[str]], messages: dict[str, Message]) -> Iterator[str]:
    yield '#include "base/err.h"\n#include "base/uuid.h"\n\n#include <stdbool.h>\n'
    for name, values in enums.items():
        body = "".join(f"    {value} = {number},\n" for number, value in enumerate(values))
        yield f"enum stele_{snake_case(name)} {{\n{body}}};\n"
    for message in messages.values():
        body = "".join(f"    {member};\n" for field in message.fields for member in field.members)
        yield f"{message.struct} {{\n{body}}};\n"


def codec_text(messages: dict[str, Message]) -> Iterator[str]:
    def function(signature: str, statements: list[str]) -> str:
        unused = ["(void)arena;", "(void)plain;", "(void)message;"]
        lines = ["enum stele_err status = STELE_OK;", *unused, *statements, "return status;"]
        return signature + "\n{\n" + "".join(f"    {line}\n" for line in lines) + "}\n"

    yield '#include "proto/api.h"\n#include "proto/codec_fields.h"\n#include "stele.pb-c.h"\n'
    elements = {field.element for message in messages.values() for field in message.fields}
    definitions = []
    for message in messages.values():
        stem, ours, theirs = snake_case(message.name), message.struct, f"Stele__Wire__{message.name}"
        start = f"static inline enum stele_err {stem}"
        put = f"{start}_put(struct stele_arena *arena, const {ours} *plain, {theirs} *message)"
        get = f"{start}_get(struct stele_arena *arena, const {theirs} *message, {ours} *plain)"
        yield f"{put};\n{get};"
        if message.name in elements:
            yield f"STELE_CODEC_ARRAY({stem}, {ours}, {theirs})"
        initialize = f"stele__wire__{stem}__init(message);"
        definitions.append(function(put, [initialize, *(field.put for field in message.fields)]))
        definitions.append(function(get, [field.get for field in message.fields]))
    yield ""
    yield from definitions


def envelopes_text(file: Descriptor, messages: dict[str, Message]) -> Iterator[str]:
    """The field numbers of the messages that have no struct, such as REQUEST_FIELD_produce."""
    for message in file.children(FILE_MESSAGE):
        if message.text(NAME) not in messages:
            prefix = snake_case(message.text(NAME)).upper()
            for field in message.children(MESSAGE_FIELD):
                yield f"enum {{ {prefix}_FIELD_{field.text(NAME)} = {field.numbers[FIELD_NUMBER]} }};"


def write_header(path: Path, parts: Iterator[str]) -> None:
    guard = "STELE_GENERATED_" + path.stem.upper() + "_H"
    notice = "/* Generated from proto/stele.proto, which documents the fields, by tools/generate_messages.py. */"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("\n".join([notice, f"#ifndef {guard}\n#define {guard}\n", *parts, "#endif\n"]))


def main() -> None:
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    descriptor_set, structs_header, codec_header = map(Path, sys.argv[1:])
    file = Descriptor(descriptor_set.read_bytes()).children(SET_FILE)[0]
    try:
        enums, messages = read_schema(file)
    except SchemaError as error:
        sys.exit(str(error))
    write_header(structs_header, structs_text(enums, messages))
    write_header(codec_header, chain(codec_text(messages), envelopes_text(file, messages)))


if __name__ == "__main__":
    main()
