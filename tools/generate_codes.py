#!/usr/bin/env python3
"""Copies the codes of base/err.def and proto/api.def into client/stele/errors.h and the enums of proto/stele.proto.

generate_codes.py [--check]      --check: change nothing, and fail if a copy is stale
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
FIRST_LOCAL = 1000  # errors from here on never leave a process
ROW = re.compile(r'STELE_ERR\((\w+), (-?\d+), (\w+), "(.*)"\)')
HEADER = """\
/* libstele: error codes. tools/generate_codes.py writes this file from base/err.def; do not edit it.
 *
 * Every `code` in the library has one of these values. Those below 1000 have Kafka's names and numbers. Those from 1000
 * up arise in the library. A number never changes its meaning, and a later release may add codes.
 * The comments give each code's general meaning. For one failure, read `text` and `is_retriable` of its result. */
#ifndef STELE_STELE_ERRORS_H
#define STELE_STELE_ERRORS_H

enum stele_code {{
{rows}}};

#endif
"""


def read_errors() -> list[tuple[str, int, str]]:
    """Returns the name, number and description of each error."""
    errors = []
    for line in (ROOT / "base/err.def").read_text().splitlines():
        if row := ROW.fullmatch(line):
            name, number, kind, text = row.groups()
            errors.append((name, int(number), text + (" (retriable)" if kind == "RETRIABLE" else "")))
        elif line.startswith("STELE_ERR"):
            sys.exit(f"base/err.def: cannot parse {line}")
    return errors


def header_text() -> str:
    rows = ",\n".join(f"    /* {text} */\n    STELE_ERR_{name} = {number}" for name, number, text in read_errors())
    return HEADER.format(rows=rows + "\n")


def schema_text() -> str:
    apis = re.findall(r"^STELE_API\((\d+),\s*(\w+),", (ROOT / "proto/api.def").read_text(), re.MULTILINE)
    enums = {
        "ApiKey": [f"  API_{name} = {key};\n" for key, name in apis],
        "ErrorCode": [f"  ERR_{name} = {code}; // {text}\n" for name, code, text in read_errors() if code < FIRST_LOCAL],
    }
    schema = (ROOT / "proto/stele.proto").read_text()
    for name, rows in enums.items():
        start = schema.index("\n", schema.index(f"enum {name} {{"))
        schema = schema[: start + 1] + "".join(rows) + schema[schema.index("\n}", start) + 1 :]
    return schema


def main() -> None:
    if sys.argv[1:] not in ([], ["--check"]):
        sys.exit(__doc__)
    for path, wanted in (("client/stele/errors.h", header_text()), ("proto/stele.proto", schema_text())):
        if (ROOT / path).read_text() != wanted:
            if sys.argv[1:]:
                sys.exit(f"{path} is stale; run tools/generate_codes.py")
            (ROOT / path).write_text(wanted)


if __name__ == "__main__":
    main()
