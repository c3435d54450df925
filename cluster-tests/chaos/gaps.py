"""The longest time that clients waited under each kind of fault."""

import math
from collections import defaultdict
from collections.abc import Sequence

from history import Ack, Commit, CommitAck, Event, Injection, Send

COLUMNS = ("libstele writes", "after it", "librdkafka writes", "after it", "libstele commits")
Wait = tuple[float, float]


def find_waits(events: Sequence[Event]) -> dict[str, list[Wait]]:
    """By library, and as "commits". A wait for a write ends with any acknowledgement of its producer and partition."""
    sends = {event.record: event for event in events if isinstance(event, Send)}
    commits = {event.id: event for event in events if isinstance(event, Commit)}
    acknowledged: dict[tuple[str, int], float] = defaultdict(float)
    waits: dict[str, list[Wait]] = defaultdict(list)
    for event in events:
        if isinstance(event, Ack):
            send = sends[event.record]
            stream = (send.record.partition(":")[0], send.partition)
            waits[send.record.partition("-")[0]].append((max(send.time, acknowledged[stream]), event.time))
            acknowledged[stream] = event.time
        elif isinstance(event, CommitAck) and commits[event.id].group == "native":
            waits["commits"].append((commits[event.id].time, event.time))
    return waits


def longest(waits: list[Wait], periods: list[Wait]) -> str:
    overlaps = (min(end, until) - max(start, since) for start, end in waits for since, until in periods)
    seconds = max(overlaps, default=0)
    return f"{seconds:.1f} s" if seconds > 0 else "-"


def rows(events: Sequence[Event]) -> list[list[str]]:
    """The name of the fault, and a cell for each of COLUMNS. Faults of one step are one kind."""
    steps: dict[float, list[Injection]] = defaultdict(list)
    for event in events:
        if isinstance(event, Injection) and event.outcome == "injected":
            steps[event.time].append(event)
    kinds: dict[str, list[Injection]] = defaultdict(list)
    for step in steps.values():
        kinds[" and ".join(sorted(injection.fault for injection in step))].append(step[0])
    waits, table = find_waits(events), []
    for kind, injections in sorted(kinds.items()):
        during = [(each.time, each.healed) for each in injections]
        after = [(each.healed, each.recovered or math.inf) for each in injections]
        writes = [longest(waits[library], periods) for library in ("native", "kafka") for periods in (during, after)]
        table.append([kind, *writes, longest(waits["commits"], during)])
    return table
