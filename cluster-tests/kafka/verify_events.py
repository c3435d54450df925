"""Compares a topic with the events of VerifiableProducer and VerifiableConsumer.

verify_events.py STORED PRODUCER_EVENTS CONSUMER_EVENTS...    STORED has the lines "PARTITION OFFSET VALUE".
"""

import json
import sys
from itertools import pairwise
from pathlib import Path

Record = tuple[int, int, int]


def records(path: str, event_name: str) -> list[Record]:
    events = [json.loads(line) for line in Path(path).read_text().splitlines()]
    # At SIGTERM, VerifiableProducer can close its producer just before a last send.
    failed = [e for e in events if e["name"] == "producer_send_error" and "closed" not in str(e["message"])]
    assert not failed, f"the producer failed: {failed[0]}"
    return [(e["partition"], e["offset"], int(e["value"])) for e in events if e["name"] == event_name]


def main(stored_path: str, produced_path: str, *consumed_paths: str) -> None:
    stored = sorted(tuple(map(int, line.split())) for line in Path(stored_path).read_text().splitlines())
    acknowledged = set(records(produced_path, "producer_send_success"))
    assert acknowledged, "nothing was acknowledged"
    assert acknowledged <= set(stored), f"lost: {sorted(acknowledged - set(stored))[:10]}"
    assert sorted(value for _, _, value in stored) == list(range(len(stored))), "a value is missing or stored twice"
    for before, after in pairwise(stored):
        assert before[0] != after[0] or before[2] < after[2], f"{after} is stored after {before}"
    for path in consumed_paths:  # a consumer may read a record again after a rebalance
        consumed = records(path, "record_data")
        assert set(consumed) == set(stored), f"{path} differs: {sorted(set(consumed) ^ set(stored))[:10]}"
        print(f"{Path(path).name}: {len(consumed)} records read, {len(stored)} stored, {len(acknowledged)} acknowledged")


main(*sys.argv[1:])
