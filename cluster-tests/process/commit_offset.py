#!/usr/bin/env python3
"""Sends one OffsetCommit request, and prints the error code and message of the response.

Usage: commit_offset.py HOST:PORT GROUP TOPIC PARTITION OFFSET METADATA [MEMBER EPOCH]
HOST:PORT must be the group's coordinator.
"""

import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "docs"))
from protocol_client import Connection, blob, sint

OFFSET_COMMIT = (8, 132)


def commit(
    address: str, group: str, topic: str, partition: str, offset: str, metadata: str, member: str = "", epoch: str = "-1"
) -> None:
    host, port = address.rsplit(":", 1)
    entry = blob(1, topic.encode()) + sint(3, int(partition)) + sint(4, int(offset)) + blob(6, metadata.encode())
    request = blob(1, group.encode()) + blob(2, member.encode()) + sint(3, int(epoch)) + blob(5, entry)
    response, _ = Connection(host, int(port)).call(OFFSET_COMMIT, request)
    result = response if response.sint(1) != 0 else response.messages(3)[0]
    print(result.sint(1), *(text.decode() for text in result.blobs[2] if text))


if __name__ == "__main__":
    commit(*sys.argv[1:])
