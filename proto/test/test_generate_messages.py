"""Tests tools/generate_messages.py on small schemas. Usage: test_generate_messages.py PROTOC GENERATOR

test_codec.c tests the code generated from stele.proto against the golden files.
"""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PROTOC, GENERATOR = sys.argv[1:3]

# A schema, which starts on line 2, and the start of the error that it causes.
INVALID = [
    ("message M {\n optional bytes id = 1; // @uid\n}", "t.proto:3: M.id: @uid is unknown"),
    ("message M {\n optional double x = 1;\n}", "t.proto:3: M.x: the type must be"),
    ("message M {\n optional sint32 n = 1; // @nullable\n}", "t.proto:3: M.n: @nullable is unknown"),
    ("message M {\n optional string s = 1; // @nullable @nullable\n}", "t.proto:3: M.s: @nullable is unknown"),
    ("message M {\n optional sint32 n = 1; // @enum(E)\n}", "t.proto:3: M.n: @enum(E) names no enum"),
    ("message M {\n optional sint32 n = 1 [default = -1]; // @omit_zero\n}", "t.proto:3: M.n: @omit_zero is"),
    ("message M {\n\n // @nullable\n\n optional string s = 1;\n}", "t.proto:6: M.s: a blank line"),
    ("message M {\n required bool b = 1;\n}", "t.proto:3: M.b: a field must be optional"),
    ("message M {\n oneof o { bool b = 1; }\n}", "t.proto:3: M.b: a field must be optional"),
    ("message M {\n repeated bool b = 1;\n}", "t.proto:3: M.b: a repeated field must"),
    ("message E { // @envelope\n}\nmessage M { repeated E e = 1; }", "t.proto:4: M.e: E has no generated struct"),
    ("// @struct\nmessage M { optional bool b = 1; }", "t.proto:3: M: @struct is unknown"),
    ("enum E { A = 0; B = 2; }", "t.proto:2: E: the values must count up"),
]


class GeneratorTest(unittest.TestCase):
    def generate(self, schema):
        """Returns the generator's result and the header of structs, or None if it wrote none."""
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "t.proto").write_text(f'syntax = "proto2";\n{schema}\n')
            subprocess.run([PROTOC, "-ot.desc", "--include_source_info", "t.proto"], cwd=folder, check=True)
            command = [sys.executable, GENERATOR, "t.desc", "structs.h", "codec.h"]
            result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
            header = Path(folder, "structs.h")
            return result, header.read_text() if header.exists() else None

    def test_invalid_schemas(self):
        for schema, error in INVALID:
            with self.subTest(schema):
                result, header = self.generate(schema)
                self.assertEqual(result.stderr[: len(error)], error)
                self.assertEqual(result.returncode, 1)
                self.assertIsNone(header)

    def test_annotation_above_a_field(self):
        _, header = self.generate("message M {\n // As in user@host. @count(total)\n repeated sint64 ids = 1;\n}")
        self.assertIn("struct stele_m {\n    const int64_t *ids;\n    size_t total;\n};", header)


unittest.main(argv=sys.argv[:1])
