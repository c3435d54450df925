#!/usr/bin/env python3
"""Prints a CTest regular expression for the tests whose program changed after the file STAMP; nothing if none did.

    ctest --show-only=json-v1 | changed_tests.py STAMP
"""

import json
import os
import re
import sys


def has_changed(command: list[str], since_ns: int) -> bool:
    # CTest omits the command of a program that is not built. Select the test so that it fails.
    return not command or any(os.path.isfile(word) and os.stat(word).st_mtime_ns >= since_ns for word in command)


def main() -> None:
    stamp = sys.argv[1]
    since_ns = os.stat(stamp).st_mtime_ns if os.path.exists(stamp) else 0
    tests = json.load(sys.stdin)["tests"]
    names = [re.escape(test["name"]) for test in tests if has_changed(test.get("command", []), since_ns)]
    if names:
        print(f"^({'|'.join(names)})$")


if __name__ == "__main__":
    main()
