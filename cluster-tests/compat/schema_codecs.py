"""For each seed, a library writes values that stele decodes, and reads what stele encodes from their JSON."""

import base64
import datetime
import decimal
import io
import json
import math
import os
import random
import struct
import uuid

import avro.io
import avro.schema
from google.protobuf import (
    any_pb2,
    descriptor_pb2,
    descriptor_pool,
    duration_pb2,
    empty_pb2,
    field_mask_pb2,
    json_format,
    message_factory,
    struct_pb2,
    timestamp_pb2,
    wrappers_pb2,
)
from google.type import color_pb2, datetime_pb2, money_pb2, phone_number_pb2, postal_address_pb2
from harness import run_test
from harness.registry import Registry, avro_record, bytes_of, read_rows, write_bytes

SEEDS, VALUES = int(os.environ.get("SEEDS", "200")), 10
Field = descriptor_pb2.FieldDescriptorProto
decimal.getcontext().prec = 100


def integer(rng, bits, signed=True):
    low = -(2 ** (bits - 1)) if signed else 0
    return rng.choice([0, low, low + 2**bits - 1, *[rng.randrange(low, low + 2**bits) >> rng.randrange(bits)] * 4])


def real(rng, code):
    drawn = struct.unpack(code, rng.randbytes(struct.calcsize(code)))[0]
    return math.nan if math.isnan(drawn) else rng.choice([drawn, drawn, drawn, 0.0, -0.0, 1.5, math.nan, -math.inf])


def text(rng):
    return "".join(rng.choices('ab "\\/\0\n\x7f\x85ü€\u2028😀{[', k=rng.choice([0, 1, 5, 5, 90])))


def iso(moment):
    micros = moment.microsecond
    return moment.isoformat(timespec="microseconds" if micros % 1000 else "milliseconds" if micros else "seconds")


class Writer(avro.io.DatumWriter):
    """A union's value is its branch and datum."""

    def write_union(self, schema, datum, encoder):
        encoder.write_long(datum[0])
        self.write_data(schema.schemas[datum[0]], datum[1], encoder)


class Reader(avro.io.DatumReader):
    def read_union(self, schema, _, decoder):
        branch = decoder.read_long()
        return branch, self.read_data(schema.schemas[branch], schema.schemas[branch], decoder)


class Avro:
    indexes = b""

    def __init__(self, rng, registry, subject):
        self.rng, self.names = rng, []
        source = self.draw_type("record", 0)
        self.id, self.schema = registry.add(subject, source), avro.schema.parse(json.dumps(source))

    def draw_type(self, kind, depth):
        rng = self.rng
        kinds = ["null", "boolean", "int", "long", "float", "double", "bytes", "string", "enum", "fixed"] + ["array", "map", "record"] * (
            depth < 3
        )
        name = f"{rng.choice(['a', 'a.b'])}.T{rng.getrandbits(40)}"
        as_decimal = rng.choice([{}, {"logicalType": "decimal", "precision": 38, "scale": rng.randrange(39)}])

        def child():
            return self.draw_type(rng.choice([*kinds, "union", "union", "union", "reference"]), depth + 1)

        if kind == "union":
            return [self.draw_type(branch, depth + 1) for branch in rng.sample(kinds, rng.randint(1, 4))]
        if kind == "reference":
            return ["null", rng.choice(self.names)]
        if kind == "record":
            self.names.append(name)
            return avro_record(name, **{f"f{n}": child() for n in range(rng.randrange(4) if depth else 8)})
        if kind in ("array", "map"):
            return {"type": kind, "items" if kind == "array" else "values": child()}
        if kind == "enum":
            return {"type": kind, "name": name, "symbols": ["A", "B", "null"]}
        if kind == "fixed":
            return {"type": kind, "name": name, "size": rng.randint(16, 20), **as_decimal}
        if kind == "bytes":
            return {"type": kind, **as_decimal}
        logical = {
            "int": ["date", "time-millis"],
            "long": ["time-micros", "timestamp-millis", "timestamp-micros"],
            "string": ["uuid"],
        }
        return rng.choice([kind, *[{"type": kind, "logicalType": one} for one in logical.get(kind, [])]])

    @staticmethod
    def json_kinds(schema):
        if schema.type in ("float", "double") or schema.props.get("logicalType", "uuid") != "uuid":
            return ["long", "string"]
        return [
            {"int": "long", "bytes": "string", "fixed": "string", "enum": "string", "map": "record"}.get(
                schema.type, schema.type
            )
        ]

    def draw_logical(self, schema, logical):
        rng = self.rng
        if logical == "decimal":
            number = decimal.Decimal(integer(rng, 120)).scaleb(-schema.props["scale"])
            return number, f"{number:f}"
        if logical == "uuid":
            return (str(uuid.UUID(int=rng.getrandbits(128))),) * 2
        micros = rng.randrange(0, 86400 * 10**6, 1000 if "millis" in logical else rng.choice([1, 10**6]))
        moment = datetime.datetime.min + datetime.timedelta(rng.randrange(3652059), microseconds=micros)
        if logical == "date":
            return moment.date(), moment.date().isoformat()
        if "timestamp" in logical:
            return moment.replace(tzinfo=datetime.UTC), iso(moment) + "Z"
        return moment.time(), iso(moment.time())

    def draw_datum(self, schema, depth):
        """Returns it with its JSON."""
        rng, kind = self.rng, schema.type
        if "logicalType" in schema.props:
            return self.draw_logical(schema, schema.props["logicalType"])
        if kind == "union":
            index = rng.randrange(len(schema.schemas)) if depth < 5 else 0
            branch = schema.schemas[index]
            kinds = [kind for each in schema.schemas for kind in self.json_kinds(each)]
            datum, shown = self.draw_datum(branch, depth + 1)
            is_bare = shown is None or len(set(kinds)) == len(kinds)
            return (index, datum), shown if is_bare else {getattr(branch, "fullname", branch.type): shown}
        if kind == "array":
            items = [self.draw_datum(schema.items, depth + 1) for _ in range(rng.randrange(4))]
            return [[item[side] for item in items] for side in (0, 1)]
        if kind in ("map", "record"):
            types = (
                [(text(rng), schema.values) for _ in range(rng.randrange(4))]
                if kind == "map"
                else [(f.name, f.type) for f in schema.fields]
            )
            members = {name: self.draw_datum(one, depth + 1) for name, one in types}
            return [{name: member[side] for name, member in members.items()} for side in (0, 1)]
        if kind in ("bytes", "fixed"):
            datum = rng.randbytes(schema.props.get("size", rng.randrange(80)))
            return datum, base64.b64encode(datum).decode()
        if kind in ("float", "double"):  # the JSON is that of Protobuf's numbers
            datum, wrapper = real(rng, kind[0]), getattr(wrappers_pb2, f"{kind.title()}Value")
            return datum, json_format.MessageToDict(wrapper(value=datum))
        plain = {
            "null": None,
            "boolean": rng.random() < 0.5,
            "int": integer(rng, 32),
            "long": integer(rng, 64),
            "string": text(rng),
        }
        return (rng.choice(schema.symbols) if kind == "enum" else plain[kind],) * 2

    def draw(self):
        (datum, shown), out = self.draw_datum(self.schema, 0), io.BytesIO()
        Writer().write_data(self.schema, datum, avro.io.BinaryEncoder(out))
        return out.getvalue(), shown

    def read(self, data):
        source = io.BytesIO(data)
        return repr(Reader(self.schema).read(avro.io.BinaryDecoder(source))), source.read()


class Protobuf:
    indexes = b"\0"
    MODULES = (any_pb2, duration_pb2, empty_pb2, field_mask_pb2, struct_pb2, timestamp_pb2, wrappers_pb2,
               color_pb2, datetime_pb2, money_pb2, phone_number_pb2, postal_address_pb2)  # fmt: skip
    KEYS = (3, 4, 5, 6, 7, 8, 9, 13, 15, 16, 17, 18)

    def __init__(self, rng, registry, subject):
        self.rng = rng
        imports = [module.DESCRIPTOR.name for module in self.MODULES]
        file = descriptor_pb2.FileDescriptorProto(name=subject, package=subject, dependency=imports)
        file.syntax = rng.choice(["proto2", "proto3", "proto3", "editions"])
        if file.syntax == "editions":
            file.edition = descriptor_pb2.EDITION_2023
            file.options.features.field_presence = rng.randint(1, 2)
            file.options.features.message_encoding = rng.randint(1, 2)
        file.enum_type.add(name="E", value=[{"name": f"E{n % 9}", "number": n} for n in (0, 1, -2)])
        for name in ["M0", "M1", "M2"]:
            self.draw_fields(file, file.message_type.add(name=name))
        self.id = registry.add(subject, "", "PROTOBUF", serialized=file.SerializeToString())
        added = descriptor_pool.Default().AddSerializedFile(file.SerializeToString())
        self.type = message_factory.GetMessageClass(added.message_types_by_name["M0"])

    def draw_type(self, file):
        rng = self.rng
        known = rng.choice(list(rng.choice(self.MODULES).DESCRIPTOR.message_types_by_name.values()))
        return rng.choice([
            *[{"type": rng.choice([*self.KEYS, Field.TYPE_DOUBLE, Field.TYPE_FLOAT, Field.TYPE_BYTES])}] * 4,
            *[{"type": Field.TYPE_MESSAGE, "type_name": f".{known.full_name}"}] * 2,
            {"type": Field.TYPE_ENUM, "type_name": f".{file.package}.E"},
            {"type": Field.TYPE_MESSAGE, "type_name": f"M{rng.randrange(3)}"},
        ])  # fmt: skip

    def draw_fields(self, file, message):
        rng = self.rng
        message.oneof_decl.add(name="choice")
        for n, number in enumerate(rng.sample([*range(1, 20), 3000, 2**29 - 1], 10)):
            shape = (
                rng.choice([{}, {}, {"json_name": f"other {n}"}, {"label": Field.LABEL_REPEATED}])
                if n > 2
                else {"oneof_index": 0}
            )
            kind = self.draw_type(file)
            if n == 9:
                parts = [
                    {"name": "key", "number": 1, "type": rng.choice(self.KEYS)},
                    {"name": "value", "number": 2, **kind},
                ]
                message.nested_type.add(name="MyField9Entry", field=parts, options={"map_entry": True})
                shape, kind = (
                    {"label": Field.LABEL_REPEATED},
                    {"type": Field.TYPE_MESSAGE, "type_name": "MyField9Entry"},
                )
            message.field.add(name=f"my_field_{n}", number=number, **shape, **kind)

    def scalar(self, field):
        rng, name = self.rng, Field.Type.Name(field.type)[5:].lower()
        if name[-1].isdigit():
            return integer(rng, int(name[-2:]), name[0] in "is")
        if name in ("float", "double"):
            return real(rng, name[0])
        if name == "enum":
            return rng.choice([0, 1, -2, 0 if field.enum_type.is_closed else 77])
        return {"bool": rng.random() < 0.5, "string": text(rng), "bytes": rng.randbytes(rng.randrange(5))}[name]

    def fill(self, message, depth):
        rng, name = self.rng, message.DESCRIPTOR.name
        message.SetInParent()
        if name in ("Timestamp", "Duration"):  # merging two with different signs would make an invalid one
            unit = rng.choice([1, 1000, 10**6, 10**9])
            message.FromNanoseconds(self.sign * rng.randrange(0, rng.choice([10**9, 6 * 10**19]), unit))
        elif name == "FieldMask":
            message.paths.extend(rng.sample(["a", "user.display_name", "x2"], rng.randrange(3)))
        elif name == "Any":
            message.Pack(rng.choice([duration_pb2.Duration(seconds=3), money_pb2.Money(units=integer(rng, 64) | 1)]))
        elif name in ("Struct", "ListValue", "Value"):
            items = [None, 1.5, text(rng), False, {}, [], {"a": [{"b": None}]}]
            json_format.ParseDict(
                {"Struct": {"k": rng.choice(items)}, "ListValue": items, "Value": rng.choice(items)}[name], message
            )
        elif depth < 3:
            for field in message.DESCRIPTOR.fields:
                for _ in range(rng.randrange(4 if field.is_repeated else 2)):
                    self.fill_field(message, field, depth + 1)
        return message

    def fill_field(self, message, field, depth):
        held = getattr(message, field.name)
        if field.message_type and field.message_type.GetOptions().map_entry:
            key, value = field.message_type.fields
            if value.message_type:
                self.fill(held[self.scalar(key)], depth)
            else:
                held[self.scalar(key)] = self.scalar(value)
        elif field.message_type:
            self.fill(held.add() if field.is_repeated else held, depth)
        elif field.is_repeated:
            held.append(self.scalar(field))
        else:
            setattr(message, field.name, self.scalar(field))

    def draw(self):
        """Messages that follow each other are merged."""
        self.sign = self.rng.choice([1, -1])
        data = b"".join(self.fill(self.type(), 0).SerializeToString() for _ in range(self.rng.randint(1, 3)))
        return data, json_format.MessageToDict(self.type.FromString(data))

    def read(self, data):
        return self.type.FromString(data).SerializeToString(deterministic=True)


def compare(cluster, registry, codec):
    theirs, ours, cases = f"{codec.__name__}-theirs", f"{codec.__name__}-ours", []
    cluster.create_topic(theirs)
    cluster.create_topic(ours)
    for seed in range(SEEDS):
        subject = f"{codec.__name__}{seed}"
        schema = codec(random.Random(seed), registry, subject)
        values = [schema.draw() for _ in range(VALUES)]
        cases += [(seed, schema, struct.pack(">bi", 0, schema.id) + codec.indexes, *value) for value in values]
        lines = "".join(json.dumps(shown, ensure_ascii=seed % 2 == 0) + "\n" for _, shown in values)
        options = ("--registry", registry.url, "--subject", subject, "--avro-json", "plain")
        cluster.stele("produce", ours, *options, stdin=lines)
    write_bytes(cluster, theirs, [framing + data for _, _, framing, data, _ in cases])
    decoded = read_rows(cluster, theirs, "--decode", "--registry", registry.url)
    encoded = map(bytes_of, read_rows(cluster, ours))
    for (seed, schema, framing, data, shown), row, written in zip(cases, decoded, encoded, strict=True):
        assert json.dumps(row["value"], sort_keys=True) == json.dumps(shown, sort_keys=True), (
            seed,
            row["value"],
            shown,
        )
        assert written.startswith(framing) and schema.read(written[len(framing) :]) == schema.read(data), (
            seed,
            written,
            data,
        )
    print(f"{codec.__name__}: {len(cases)} values of {SEEDS} schemas agree")


def codecs(cluster):
    with Registry() as registry:
        compare(cluster, registry, Avro)
        compare(cluster, registry, Protobuf)


run_test(codecs, size=1)
