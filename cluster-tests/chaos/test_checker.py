"""Plants each kind of anomaly in a correct history, and the legal surprises that resemble one. Needs no node."""

import io
import itertools
import random
import tempfile
import unittest
from dataclasses import replace
from html.parser import HTMLParser
from pathlib import Path
from unittest import mock

import gaps
import report
import schedule
from checker import check
from harness import Failure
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
    Injection,
    Job,
    JobAck,
    Letter,
    Note,
    Problem,
    Read,
    Reader,
    ReadToEnd,
    Replica,
    Run,
    Send,
    ShareEnd,
    Stored,
    Topic,
    encode,
)
from workload import EVENTS, Workload

# The compacted topic by offset: the key, the value's CRC, and whether compaction has left the record.
KEYED = [("a", 10, False), ("b", 11, False), ("a", 12, True), ("b", None, False), ("c", 14, False), ("c", None, True)]


def sent(number: int, time: float = 20) -> Send:
    return Send(time, f"native-p:{number}", "plain", 0, None, number)


def stored(number: int, offset: int) -> Stored:
    return Stored(f"native-p:{number}", "plain", 0, offset, None, number)


def read(number: int, offset: int, time: float = 21, client: str = "one") -> Read:
    return Read(time, client, "native", f"native-p:{number}", "plain", 0, offset, None, number)


def commit(name: str, offset: int, start: float, end: float | None) -> list[Event]:
    return [Commit(start, name, "native", "plain", 0, offset), *([CommitAck(end, name)] if end else [])]


def fetched(offset: int, start: float, end: float, name: str | None = None) -> Committed:
    return Committed(start, end, "native", "plain", 0, offset, name)


def job(number: int, verdict: str, start: float, is_confirmed: bool = True) -> list[Event]:
    """It takes one second."""
    name = f"w:{number}:{start}"
    held = Job(start, start + 1, name, verdict, f"native-p:{number}", "plain", 0, number, None, number)
    return [held, JobAck(start + 1.5, name)] if is_confirmed else [held]


def correct() -> list[Event]:
    """Records 0 to 3 are at offsets 0 to 3. The group has read three, and has committed offsets 1 and then 3."""
    events: list[Event] = [
        Run(0, 1e9, 1, "", []),
        Topic("plain", False),
        Topic("keyed", True),
        Assign(0, "one", "plain", 0),
    ]
    for n in range(4):
        events += [sent(n, n), Ack(n + 0.1, f"native-p:{n}", n), stored(n, n)]
    events += [read(n, n, n + 0.2) for n in range(3)]
    events += [*commit("c1", 1, 5, 6), *commit("c2", 3, 7, 8), fetched(3, 9, 10, "c2")]
    for n, (key, crc, is_left) in enumerate(KEYED):
        events += [Send(n, f"kafka-k:{n}", "keyed", 0, key, crc), Ack(n + 0.1, f"kafka-k:{n}", n)]
        events += [Stored(f"kafka-k:{n}", "keyed", 0, n, key, crc)] if is_left else []
    return [
        *events,
        ReadToEnd("plain"),
        ReadToEnd("keyed"),
        Replica(1, "plain", 0, 4, "x"),
        Replica(2, "plain", 0, 4, "x"),
    ]


class Checker(unittest.TestCase):
    def expect(self, kinds: str, add: list[Event] | None = None, remove: list[Event] | None = None) -> None:
        events = correct()
        for event in remove or []:
            events.remove(event)
        anomalies = check(events + (add or []))
        self.assertEqual(", ".join(sorted({anomaly.kind for anomaly in anomalies})), kinds, anomalies)

    def test_a_copy_equals_its_source_in_order(self) -> None:
        def copy(numbers: list[int], is_drained: bool = True, aborted_records: int = 1) -> list[Event]:
            records = [Copied(f"native-p:{n}", "copy", 0, 2 * index, None, n) for index, n in enumerate(numbers)]
            return [*records, Copy("copy", "plain", is_drained, aborted_records)]

        self.expect("", copy([0, 1, 2, 3]))
        for numbers in ([0, 1, 1, 2, 3], [0, 2, 3], [0, 2, 1, 3], [0, 1, 2], [0, 1, 2, 3, 3], []):
            self.expect("inexact copy", copy(numbers))
        self.expect("inexact copy", [*copy([0, 1, 2]), Copied("native-p:3", "copy", 0, 9, None, 99)])
        self.expect("inexact copy", [*copy([0, 1, 2, 3]), Copied("native-p:3", "copy", 1, 0, None, 3)])
        self.expect("", copy([0, 1], is_drained=False))
        self.expect("inexact copy", copy([0, 0], is_drained=False))
        self.expect("idle", copy([0, 1, 2, 3], aborted_records=0))

    def test_a_record_has_one_holder_and_is_finished_once(self) -> None:
        self.expect("", job(0, "release", 10) + job(0, "accept", 11.2))
        self.expect("two holders", job(0, "release", 10) + job(0, "accept", 10.5))
        self.expect("", job(0, "accept", 10, False) + job(0, "accept", 10.5) + job(0, "accept", 20, False))
        for verdict in "accept", "reject":
            self.expect("redelivered", job(0, "release", 20) + job(0, verdict, 10))
        self.expect("corrupt", [Job(1, 2, "w", "accept", "native-p:0", "plain", 0, 0, None, 99)])

    def test_a_share_group_accounts_for_every_record(self) -> None:
        ends: list[Event] = [Letter("keyed", 0, 2), Letter("keyed", 0, 5), ShareEnd()]
        first = [*job(0, "release", 10), *job(0, "accept", 12), *job(1, "reject", 10), Letter("plain", 0, 1), *ends]
        first += job(2, "accept", 10, False)
        self.expect("", first + job(3, "accept", 10))
        self.expect("", [*first, Letter("plain", 0, 3)])
        self.expect("skipped", first)
        self.expect("skipped", first + job(3, "release", 10))
        self.expect("skipped, wrong letter", first + job(3, "reject", 10))
        self.expect("wrong letter", [*first, *job(3, "accept", 10), Letter("plain", 0, 3)])
        self.expect("idle", [*ends, *(Letter("plain", 0, n) for n in range(4))])

    def test_correct(self) -> None:
        self.expect("")

    def test_unacknowledged_record_may_be_stored_or_not(self) -> None:
        self.expect("", [sent(4), sent(5), stored(5, 4)])

    def test_lost(self) -> None:
        self.expect("lost", remove=[stored(3, 3)])
        self.expect("lost", [sent(4), stored(4, 3)], [stored(3, 3)])
        self.expect("lost", [stored(3, 4)], [stored(3, 3)])

    def test_acknowledgement_without_an_offset(self) -> None:
        unplaced: list[Event] = [sent(4), Ack(21, "native-p:4", None)]
        self.expect("", [*unplaced, stored(4, 4)])
        self.expect("lost", unplaced)
        self.expect("reordered", [*unplaced, sent(5), Ack(21, "native-p:5", 4), stored(5, 4), stored(4, 5)])
        self.expect("", [Ack(0.1, "kafka-k:0", None)], [Ack(0.1, "kafka-k:0", 0)])
        self.expect("lost", [Send(20, "kafka-k:6", "keyed", 0, "a", 16), Ack(21, "kafka-k:6", None)])

    def test_unread_log_is_not_called_lost(self) -> None:
        self.expect("unavailable", remove=[ReadToEnd("plain"), *(stored(n, n) for n in range(4))])

    def test_lost_latest_value(self) -> None:
        latest = Stored("kafka-k:2", "keyed", 0, 2, "a", 12)
        self.expect("lost", remove=[latest])
        self.expect("lost", [Stored("kafka-k:0", "keyed", 0, 0, "a", 10)], [latest])

    def test_deleted_key_returns(self) -> None:
        self.expect("lost", [Stored("kafka-k:1", "keyed", 0, 1, "b", 11)])

    def test_value_after_tombstone_is_lost(self) -> None:
        self.expect("lost", [Send(20, "kafka-k:6", "keyed", 0, "b", 16), Ack(21, "kafka-k:6", 6)])

    def test_unacknowledged_tombstone_may_delete(self) -> None:
        self.expect("", [Send(20, "kafka-k:6", "keyed", 0, "a", None)], [Stored("kafka-k:2", "keyed", 0, 2, "a", 12)])

    def test_compaction_hides_no_reused_offset(self) -> None:
        self.expect("lost", [Send(0, "native-k:0", "keyed", 0, "a", 1), Ack(1, "native-k:0", 0)])

    def test_uncommitted(self) -> None:
        self.expect("uncommitted", [sent(4), read(3, 3), read(4, 4)])
        self.expect("uncommitted", [sent(4), read(4, 3)])

    def test_duplicate(self) -> None:
        self.expect("duplicate", [stored(3, 4)])
        self.expect("duplicate", [sent(4), stored(4, 4), stored(4, 5)])
        self.expect("duplicate", [Stored("kafka-k:0", "keyed", 0, 6, "a", 10)])

    def test_epoch_bump_excuses_one_copy_of_a_record_in_flight(self) -> None:
        twice: list[Event] = [sent(4), Ack(22, "native-p:4", 5), stored(4, 4), stored(4, 5)]
        self.expect("", [*twice, EpochBump(21, "native-p", "")])
        self.expect("duplicate", [*twice, stored(4, 6), EpochBump(21, "native-p", "")])
        self.expect("duplicate", [*twice, EpochBump(19, "native-p", ""), EpochBump(23, "native-p", "")])
        self.expect("duplicate", [*twice, EpochBump(21, "kafka-k", "")])

    def test_reordered_in_the_log(self) -> None:
        self.expect(
            "reordered",
            [sent(4), sent(5), Ack(21, "native-p:4", 5), Ack(21, "native-p:5", 4), stored(5, 4), stored(4, 5)],
        )

    def test_reordered_for_a_consumer(self) -> None:
        self.expect("reordered", [read(1, 1)])
        self.expect("reordered", [read(2, 2)])

    def test_records_repeat_after_a_rebalance(self) -> None:
        self.expect("", [read(3, 3), Assign(22, "one", "plain", 0), read(3, 3, 23)])

    def test_corrupt(self) -> None:
        self.expect("corrupt", [stored(9, 4)])
        self.expect("corrupt", [replace(stored(9, 4), record="")])
        self.expect("corrupt", [replace(stored(3, 3), crc=99)], [stored(3, 3)])
        self.expect("corrupt", [replace(read(3, 3), key="x")])

    def test_skipped(self) -> None:
        self.expect("skipped", remove=[read(1, 1, 1.2)])
        self.expect("skipped", commit("c3", 4, 20, 21))

    def test_lost_commit(self) -> None:
        self.expect("lost commit", [fetched(1, 20, 21)])
        self.expect("lost commit", [fetched(-1, 20, 21)])
        self.expect("lost commit", [*commit("c3", 3, 20, 21), fetched(3, 22, 23, "c2")])

    def test_resuming_below_a_commit(self) -> None:
        self.expect("lost commit", [Assign(20, "two", "plain", 0), read(1, 1, client="two")])
        self.expect("lost commit", [Assign(20, "two", "plain", 0), read(0, 0, client="two")])

    def test_concurrent_commit_may_be_seen_or_not(self) -> None:
        self.expect("", [fetched(1, 7.5, 9), fetched(3, 6.5, 7.5), fetched(-1, 5.5, 7)])

    def test_unacknowledged_commit_may_apply_late(self) -> None:
        self.expect("", [*commit("late", 2, 6.5, None), fetched(2, 20, 21, "late")])

    def test_unknown_commit(self) -> None:
        self.expect("unknown commit", [fetched(2, 20, 21)])
        self.expect("unknown commit", [fetched(3, 1, 2)])

    def test_diverged(self) -> None:
        self.expect("diverged", [Replica(3, "plain", 0, 4, "y")])

    def test_problem(self) -> None:
        self.expect("crash", [Problem(1, "crash", "node 1 exited with -6")])

    def test_idle(self) -> None:
        self.assertEqual({anomaly.kind for anomaly in check([])}, {"idle"})
        self.expect("idle", [replace(sent(0), record="kafka-p:0")])
        self.expect("idle", remove=[fetched(3, 9, 10, "c2")])
        self.expect(
            "idle",
            [
                Stored(f"kafka-k:{n}", "keyed", 0, n, key, crc)
                for n, (key, crc, is_left) in enumerate(KEYED)
                if not is_left
            ],
        )

    def test_order_among_clients_does_not_matter(self) -> None:
        consumer: list[Event] = [event for event in correct() if isinstance(event, Assign | Read)]
        others = [event for event in correct() if event not in consumer]
        for seed in range(20):
            self.assertEqual(check(random.Random(seed).sample(others, len(others)) + consumer), [])


class History(unittest.TestCase):
    def test_reader_waits_for_the_end_of_a_line(self) -> None:
        data = encode(correct())
        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory, "history")
            path.write_bytes(data[:-5])
            reader = Reader(path)
            self.assertEqual(reader.read(), correct()[:-1])
            path.write_bytes(data)
            self.assertEqual(reader.read(), correct()[-1:])

    def test_a_line_may_end_during_a_read(self) -> None:
        data = encode(correct())

        class GrowsAtItsEnd(io.BytesIO):
            def __next__(self) -> bytes:
                line = super().__next__()
                if not line.endswith(b"\n"):
                    self.write(data[-5:])
                    self.seek(-5, io.SEEK_END)
                return line

        reader = Reader(Path("history"))
        with mock.patch.object(Path, "open", side_effect=[GrowsAtItsEnd(data[:-5]), io.BytesIO(data)]):
            self.assertEqual(reader.read() + reader.read(), correct())

    def test_a_read_ends_although_the_writer_is_faster(self) -> None:
        data = encode(correct())

        class GrowsWithEachLine(io.BytesIO):
            def __next__(self) -> bytes:
                position = self.tell()
                if self.seek(0, io.SEEK_END) < 5 * len(data):
                    self.write(data)
                self.seek(position)
                return super().__next__()

        reader = Reader(Path("history"))
        with mock.patch.object(Path, "open", side_effect=[GrowsWithEachLine(data), io.BytesIO(3 * data)]):
            self.assertEqual(reader.read(), correct())
            self.assertEqual(reader.read(), 2 * correct())

    def stall(self, read_s: float) -> str:
        """Returns the error of a wait for a producer that gets no acknowledgement."""
        workload = Workload(mock.Mock(), Path("clients"), seed=1, rate=1000, copiers=[])
        with mock.patch.object(workload, "_start_client", return_value=mock.Mock(poll=lambda: None)):
            workload.start_producer("native", EVENTS)
        with (
            mock.patch("time.monotonic", return_value=1000) as clock,
            mock.patch("time.sleep"),
            mock.patch.object(workload, "collect", lambda: clock.configure_mock(return_value=clock() + read_s)),
            self.assertRaisesRegex(Failure, "no acknowledgement for native-events") as caught,
        ):
            workload.wait_for_progress(90)
        return str(caught.exception)

    def test_only_a_slow_read_is_blamed_on_the_rate(self) -> None:
        self.assertIn("took 50 s, so lower --rate", self.stall(50))
        self.assertNotIn("--rate", self.stall(1))


class Schedule(unittest.TestCase):
    def draw(self, seed: int) -> list[list[schedule.Step]]:
        return list(itertools.islice(schedule.rounds(seed, "abcde", "abc", schedule.ROLES, (1, 2)), 20))

    def test_seed_decides(self) -> None:
        self.assertEqual(self.draw(1), self.draw(1))
        self.assertNotEqual(self.draw(1), self.draw(2))

    def test_each_round_has_every_fault(self) -> None:
        self.assertEqual({"".join(sorted(step.fault for step in steps)) for steps in self.draw(1)}, {"abcde"})

    def test_only_different_overlapping_faults_share_a_step(self) -> None:
        pairs = {step.fault + step.second_fault for steps in self.draw(1) for step in steps if step.second_fault}
        self.assertTrue(pairs and pairs <= {"ab", "ac", "ba", "bc", "ca", "cb"}, pairs)


class Gaps(unittest.TestCase):
    def test_a_wait_counts_for_the_fault_and_the_time_after_it(self) -> None:
        events: list[Event] = [Injection(10, 20, 30, "cut", "node 1", "injected", "")]
        events += [Injection(40, 41, 42, name, "node 1", "injected", "") for name in ("pause", "cut")]
        for number, (start, end) in enumerate([(1, 9), (11, 13), (12, 14), (19, 21.5), (35, 39)]):
            events += [sent(number, start), Ack(end, f"native-p:{number}", number)]
        events += commit("one", 1, 40, 40.5)
        self.assertEqual(
            gaps.rows(events),
            [["cut", "2.0 s", "1.5 s", "-", "-", "-"], ["cut and pause", "-", "-", "-", "-", "0.5 s"]],
        )


class Report(unittest.TestCase):
    def test_text_stays_text(self) -> None:
        text = '"></title></td><script>alert(1)</script>'
        events = [Run(0, 1e9, 1, text, [text + "!"]), *correct()[1:], Note(1, text, text), Problem(2, text, text)]
        events.append(Injection(1, 2, 3, text, text, "injected", text))
        tags: list[str] = []
        parser = HTMLParser()
        parser.handle_starttag = lambda tag, attrs: tags.append(tag)  # type: ignore[method-assign]
        parser.feed(report.render(events, check(events)))
        self.assertIn("svg", tags)
        self.assertNotIn("script", tags)

    def test_fault_without_effect_does_not_pass(self) -> None:
        events = [Run(0, 1e9, 1, "", ["a", "b", "c", "d"]), *correct()[1:]]
        for name, outcome in [("a", "no effect"), ("a", "injected"), ("b", "no effect"), ("c", "skipped")]:
            events.append(Injection(1, 2, 3, name, "node 1", outcome, "needs root"))
        self.assertEqual(
            report.untested_faults(events), {"b": "it had no effect", "c": "needs root", "d": "the run ended first"}
        )
        self.assertIn("incomplete, no anomalies", report.render(events, []))


if __name__ == "__main__":
    unittest.main()
