"""Finds the anomalies in a history. It is a pure function of the events; docs/dev/chaos.md lists the kinds.

Each client's events must be in the order in which it wrote them. The order among clients does not matter.
"""

import bisect
import itertools
import math
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from history import (
    Ack,
    Assign,
    Commit,
    CommitAck,
    Committed,
    Copied,
    Copy,
    EpochBump,
    Event,
    Job,
    JobAck,
    Letter,
    Problem,
    Read,
    ReadToEnd,
    Replica,
    Send,
    ShareEnd,
    Stored,
    Topic,
)

Place = tuple[str, int, int]  # topic, partition, offset


@dataclass(frozen=True)
class Anomaly:
    kind: str
    text: str
    time: float | None = None


def check(events: Iterable[Event]) -> list[Anomaly]:
    history = Index(events)
    rules = [
        problems,
        contents,
        durability,
        reused_offsets,
        duplicates,
        log_order,
        read_order,
        skipped_records,
        commits,
        copies,
        holders,
        finished_jobs,
        replicas,
        idle,
    ]
    return [anomaly for rule in rules for anomaly in rule(history)]


def at(place: Place) -> str:
    return f"{place[0]}-{place[1]} offset {place[2]}"


def place_of(event: Read | Stored | Copied | Job | Letter) -> Place:
    return event.topic, event.partition, event.offset


def split_id(record: str) -> tuple[str, int]:
    producer, _, sequence = record.rpartition(":")
    return producer, int(sequence)


class Index:
    def __init__(self, events: Iterable[Event]) -> None:
        self.events = list(events)
        self._by_type: dict[type, list[Any]] = defaultdict(list)
        for event in self.events:
            self._by_type[type(event)].append(event)
        self.compacted = {topic.name for topic in self.all(Topic) if topic.is_compacted}
        self.read_to_end = {event.topic for event in self.all(ReadToEnd)}
        self.sends = {send.record: send for send in self.all(Send)}
        self.acks = {ack.record: ack for ack in self.all(Ack)}
        self.stored = {place_of(stored): stored for stored in self.all(Stored)}
        confirmed = {ack.id for ack in self.all(JobAck)}
        self.confirmed_jobs = [job for job in self.all(Job) if job.id in confirmed]
        # Where a client or the final read saw each record that was sent.
        self.places: dict[str, set[Place]] = defaultdict(set)
        for seen in self.received():
            if seen.record in self.sends:
                self.places[seen.record].add(place_of(seen))
        # Where each acknowledged record must be. If the acknowledgement has no offset, that is where it was seen.
        self.acked_places: dict[str, Place] = {}
        for record, ack in self.acks.items():
            send = self.sends[record]
            if ack.offset is not None:
                self.acked_places[record] = (send.topic, send.partition, ack.offset)
                self.places[record].add(self.acked_places[record])
            elif record in self.places:
                self.acked_places[record] = max(self.places[record])

    def all[E](self, kind: type[E]) -> list[E]:
        return self._by_type[kind]

    def received(self) -> list[Read | Job | Stored]:
        return [*self.all(Read), *self.all(Job), *self.all(Stored)]


def problems(history: Index) -> Iterator[Anomaly]:
    for problem in history.all(Problem):
        yield Anomaly(problem.kind, problem.text, problem.time)


def contents(history: Index) -> Iterator[Anomaly]:
    for seen in history.received():
        send = history.sends.get(seen.record)
        if send is None:
            yield Anomaly("corrupt", f"{at(place_of(seen))} has the record {seen.record!r}, which nobody sent")
        elif (send.topic, send.partition, send.key, send.crc) != (seen.topic, seen.partition, seen.key, seen.crc):
            yield Anomaly("corrupt", f"{seen.record} at {at(place_of(seen))} differs from what was sent", send.time)


def durability(history: Index) -> Iterator[Anomaly]:
    """Whatever was acknowledged or read is in the final log at that offset, unless compaction may have removed it."""
    by_offset = sorted(history.all(Stored), key=lambda stored: stored.offset)
    last_stored = {(stored.topic, stored.partition, stored.key): stored for stored in by_offset}
    last_tombstones = {(send.topic, send.partition, send.key): send for send in history.all(Send) if send.crc is None}

    def is_compacted_away(send: Send) -> bool:
        """Each key has only one producer, so its sequence numbers tell which record is later."""
        key = (send.topic, send.partition, send.key)
        if send.topic not in history.compacted:
            return False
        if last := last_stored.get(key):
            return last.record in history.sends and split_id(last.record) >= split_id(send.record)
        return key in last_tombstones and split_id(last_tombstones[key].record) >= split_id(send.record)

    for record, send in history.sends.items():
        if send.topic not in history.read_to_end:
            continue
        ack = history.acks.get(record)
        if ack and record not in history.places and not is_compacted_away(send):
            yield Anomaly("lost", f"{record} was acknowledged, but is not in {send.topic}-{send.partition}", ack.time)
        for place in sorted(history.places.get(record, ())):
            found = history.stored.get(place)
            if found.record == record if found else is_compacted_away(send):
                continue
            instead = f"the log has {found.record} there" if found else "the log has no such offset"
            if not found and send.crc is None:
                instead = f"an older value of its deleted key {send.key!r} is back"
            if ack and history.acked_places[record] == place:
                yield Anomaly("lost", f"{record} was acknowledged at {at(place)}, but {instead}", ack.time)
            else:
                yield Anomaly("uncommitted", f"a consumer read {record} at {at(place)}, but {instead}", send.time)


def reused_offsets(history: Index) -> Iterator[Anomaly]:
    """Compaction must not hide that an offset was given to two records."""
    owners: dict[Place, str] = {}
    for record, places in history.places.items():
        for place in places:
            if place[0] not in history.compacted or place in history.stored:
                continue
            if (owner := owners.setdefault(place, record)) != record:
                kind = "lost" if record in history.acks and owner in history.acks else "uncommitted"
                yield Anomaly(kind, f"both {owner} and {record} were at {at(place)}", history.sends[record].time)


def epoch_bumps_in_flight(history: Index, send: Send) -> int:
    """Each allows one more copy of the record."""
    producer, ack = split_id(send.record)[0], history.acks.get(send.record)
    end = ack.time if ack else math.inf
    return sum(bump.producer == producer and send.time <= bump.time <= end for bump in history.all(EpochBump))


def duplicates(history: Index) -> Iterator[Anomaly]:
    """All producers are idempotent. In a compacted topic, the first copy may have been removed since it was seen."""
    for record, places in history.places.items():
        send = history.sends[record]
        if len(places) > 1 and send.topic not in history.compacted:
            places = {place for place in places if place in history.stored and history.stored[place].record == record}
        if len(places) > 1 and len(places) > 1 + epoch_bumps_in_flight(history, send):
            yield Anomaly("duplicate", f"{record} is at {' and '.join(map(at, sorted(places)))}", send.time)


def log_order(history: Index) -> Iterator[Anomaly]:
    """A producer's acknowledged records are in each partition in the order in which it sent them."""
    previous: dict[tuple[str, str, int], str] = {}
    for record in sorted(history.acked_places, key=split_id):
        place = history.acked_places[record]
        stream = (split_id(record)[0], *place[:2])
        if (before := previous.get(stream)) and place < history.acked_places[before]:
            text = f"{record} is at {at(place)}, before {before} at {history.acked_places[before][2]}"
            yield Anomaly("reordered", text, history.acks[record].time)
        previous[stream] = record


def reads_with_predecessor(history: Index) -> Iterator[tuple[Assign | Read | None, Read]]:
    """Each read, with the same client's previous event for that partition."""
    previous: dict[tuple[str, str, int], Assign | Read] = {}
    for event in history.events:
        if isinstance(event, Assign | Read):
            key = (event.client, event.topic, event.partition)
            if isinstance(event, Read):
                yield previous.get(key), event
            previous[key] = event


def read_order(history: Index) -> Iterator[Anomaly]:
    for before, read in reads_with_predecessor(history):
        if isinstance(before, Read) and read.offset <= before.offset:
            text = f"{read.client} read {at(place_of(read))} after offset {before.offset}, without a rebalance"
            yield Anomaly("reordered", text, read.time)


def skipped_records(history: Index) -> Iterator[Anomaly]:
    """A group has read every stored record below the highest offset that it read or committed."""
    seen = {(read.group, *place_of(read)) for read in history.all(Read)}
    ends: dict[tuple[str, int], dict[str, int]] = defaultdict(dict)
    progress: list[Read | Commit] = [*history.all(Read), *history.all(Commit)]
    for event in progress:
        groups = ends[event.topic, event.partition]
        groups[event.group] = max(event.offset, groups.get(event.group, 0))
    for place in history.stored:
        for group, end in ends[place[:2]].items():
            if place[2] < end and (group, *place) not in seen:
                yield Anomaly("skipped", f"group {group} passed {at(place)} without reading it")


class OffsetRegister:
    """The commits of one group in one partition."""

    def __init__(self, all_commits: list[Commit], acked_at: dict[str, float]) -> None:
        self._acked_at = acked_at
        self._by_offset: dict[int, list[Commit]] = defaultdict(list)
        for commit in all_commits:
            self._by_offset[commit.offset].append(commit)
        acked = sorted(
            (commit for commit in all_commits if commit.id in acked_at), key=lambda commit: acked_at[commit.id]
        )
        self._ack_times = [acked_at[commit.id] for commit in acked]
        self._newest: list[Commit] = []  # Of the commits acknowledged up to each of those times, the last to begin.
        for commit in acked:
            self._newest.append(max([commit, *self._newest[-1:]], key=lambda each: each.time))

    def judge(self, seen: Committed) -> Anomaly | None:
        """The value must come from a commit that no acknowledged commit had replaced before the request began."""
        count = bisect.bisect_left(self._ack_times, seen.start)
        newest = self._newest[count - 1] if count else None
        sources = [c for c in self._by_offset[seen.offset] if c.time <= seen.time and seen.id in (None, c.id)]
        found = f"group {seen.group} has {at((seen.topic, seen.partition, seen.offset))}"
        if not sources and seen.offset >= 0:
            return Anomaly("unknown commit", f"{found}, which nobody had committed", seen.time)
        if newest and not any(self._acked_at.get(source.id, math.inf) >= newest.time for source in sources):
            origin = f" from commit {seen.id}" if seen.id else ""
            text = f"{found}{origin}, although the later commit {newest.id} of offset {newest.offset} was acknowledged"
            return Anomaly("lost commit", text, seen.time)
        return None


def commits(history: Index) -> Iterator[Anomaly]:
    acked_at = {ack.id: ack.time for ack in history.all(CommitAck)}
    by_partition: dict[tuple[str, str, int], list[Commit]] = defaultdict(list)
    for commit in history.all(Commit):
        by_partition[commit.group, commit.topic, commit.partition].append(commit)
    registers = {key: OffsetRegister(its_commits, acked_at) for key, its_commits in by_partition.items()}
    # Without gaps in the log, the first read after a rebalance shows the committed offset too. Offset 0 shows none.
    resumed = [
        Committed(before.time, read.time, read.group, read.topic, read.partition, read.offset or -1, None)
        for before, read in reads_with_predecessor(history)
        if isinstance(before, Assign) and read.topic not in history.compacted
    ]
    for seen in history.all(Committed) + resumed:
        if anomaly := registers.get((seen.group, seen.topic, seen.partition), OffsetRegister([], {})).judge(seen):
            yield anomaly


def copies(history: Index) -> Iterator[Anomaly]:
    """Each partition of a copier's output has the records of its input, in order. Reports the first difference."""

    def partition_of(records: Iterable[Stored | Copied], topic: str, partition: int) -> list[Stored | Copied]:
        chosen = (each for each in records if (each.topic, each.partition) == (topic, partition))
        return sorted(chosen, key=lambda each: each.offset)

    records: list[Stored | Copied] = [*history.all(Stored), *history.all(Copied)]
    for copy in (copy for copy in history.all(Copy) if copy.source in history.read_to_end):
        for number in sorted({each.partition for each in records}):
            pairs = itertools.zip_longest(*(partition_of(records, name, number) for name in (copy.source, copy.topic)))
            for due, got in pairs:
                if due and got and (due.record, due.key, due.crc) == (got.record, got.key, got.crc):
                    continue
                expected = f"{due.record} of {at(place_of(due))}" if due else f"the end of {copy.source}-{number}"
                if got:
                    yield Anomaly("inexact copy", f"{at(place_of(got))} has {got.record} instead of {expected}")
                elif copy.is_drained:
                    yield Anomaly("inexact copy", f"{copy.topic}-{number} ends before {expected}")
                break


def holders(history: Index) -> Iterator[Anomaly]:
    """A confirmed acknowledgement proves that its worker held the record for the whole job."""
    previous: dict[Place, Job] = {}
    for job in sorted(history.confirmed_jobs, key=lambda each: each.start):
        place = place_of(job)
        if (before := previous.get(place)) and job.start < before.time:
            yield Anomaly("two holders", f"the jobs {before.id} and {job.id} both held {at(place)}", job.start)
        elif before and before.verdict != "release":
            text = f"job {job.id} held {at(place)} after the confirmed {before.verdict} of job {before.id}"
            yield Anomaly("redelivered", text, job.start)
        previous[place] = job


def finished_jobs(history: Index) -> Iterator[Anomaly]:
    """In the end, each record was accepted or has a dead letter."""
    if not history.all(ShareEnd):
        return
    letters = {place_of(letter) for letter in history.all(Letter)}
    accepted = {place_of(job) for job in history.all(Job) if job.verdict == "accept"}
    for place in sorted(history.stored.keys() - accepted - letters):
        yield Anomaly("skipped", f"the share group passed {at(place)} without an accept or a dead letter")
    for job in history.confirmed_jobs:
        if job.verdict == "reject" and place_of(job) not in letters:
            yield Anomaly("wrong letter", f"job {job.id} rejected {at(place_of(job))}, which has no letter", job.time)
        elif job.verdict == "accept" and place_of(job) in letters:
            yield Anomaly("wrong letter", f"job {job.id} accepted {at(place_of(job))}, which has a letter", job.time)
    for verdict in sorted({"accept", "release", "reject"} - {job.verdict for job in history.confirmed_jobs}):
        yield Anomaly("idle", f"no {verdict} of a worker was confirmed")


def replicas(history: Index) -> Iterator[Anomaly]:
    first: dict[tuple[str, int], Replica] = {}
    for replica in history.all(Replica):
        other = first.setdefault((replica.topic, replica.partition), replica)
        if other.digest != replica.digest:
            yield Anomaly(
                "diverged",
                f"{replica.topic}-{replica.partition} differs between node {other.node} ({other.records} records) "
                f"and node {replica.node} ({replica.records} records)",
            )


def idle(history: Index) -> Iterator[Anomaly]:
    """A history in which nothing happened has no other anomaly, and must not pass."""
    if not history.acks:
        yield Anomaly("idle", "no record was acknowledged")
    for producer in sorted({split_id(r)[0] for r in history.sends} - {split_id(r)[0] for r in history.acks}):
        yield Anomaly("idle", f"no record of {producer} was acknowledged")
    if not history.all(CommitAck) or not history.all(Committed):
        yield Anomaly("idle", "no commit was acknowledged and read back")
    for topic in sorted({send.topic for send in history.all(Send)} - history.read_to_end):
        yield Anomaly("unavailable", f"{topic} could not be read at the end, so it was not checked for lost records")
    for copy in history.all(Copy):
        if copy.is_drained and copy.aborted_records == 0:
            yield Anomaly("idle", f"{copy.topic} has no aborted record")
    for topic in sorted(history.compacted):
        if all(place in history.stored for place in history.acked_places.values() if place[0] == topic):
            yield Anomaly("idle", f"compaction removed nothing from {topic}")
