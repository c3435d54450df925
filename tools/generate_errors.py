#!/usr/bin/env python3
"""Writes libstele's public error codes, client/stele/errors.h, from base/err.def.

generate_errors.py [--check]      --check: change nothing, and fail if the header is stale
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
ROW = re.compile(r'STELE_ERR\((\w+), (-?\d+), (\w+), "(.*)"\)')
HEADER = """\
/* libstele: error codes. tools/generate_errors.py writes this file from base/err.def; do not edit it.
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


def main() -> None:
    if sys.argv[1:] not in ([], ["--check"]):
        sys.exit(__doc__)
    rows = "".join(f"    /* {text} */\n    STELE_ERR_{name} = {number},\n" for name, number, text in read_errors())
    path, wanted = ROOT / "client/stele/errors.h", HEADER.format(rows=rows.removesuffix(",\n") + "\n")
    if not path.exists() or path.read_text() != wanted:
        if sys.argv[1:]:
            sys.exit(f"{path.relative_to(ROOT)} differs from base/err.def; run tools/generate_errors.py")
        path.write_text(wanted)


if __name__ == "__main__":
    main()
