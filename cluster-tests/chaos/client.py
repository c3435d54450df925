"""A producer, a group member or a maker of new connections that records its history. workload.py starts it, and ends it with SIGTERM.

client.py produce|consume|work|greet native|kafka NAME BOOTSTRAP HISTORY_FILE ARGUMENTS_AS_JSON
"""

import importlib
import itertools
import json
import random
import signal
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import greeting
from client_api import ClientError, Consumer, FinalError, Message, Partition, Place, Producer, Worker
from history import (
    Ack,
    Assign,
    Commit,
    CommitAck,
    Committed,
    EpochBump,
    Job,
    JobAck,
    Note,
    Problem,
    Read,
    Send,
    Writer,
    crc,
)

TICK_S = 0.05
COMMIT_INTERVAL_S = 0.5
KEYS = 40
TOMBSTONE_CHANCE = 0.15
HOLD_S = 0.25
GREETING_INTERVAL_S = 0.25
VERDICTS = ["accept"] * 45 + ["release"] * 4 + ["reject"]


class Client:
    def __init__(self, library: str, name: str, bootstrap: str, history_file: str) -> None:
        self.library = importlib.import_module(f"client_{library}")
        self.name, self.bootstrap = name, bootstrap
        self.history = Writer(Path(history_file))
        self.is_stopping = False
        self._noted_at: dict[str, float] = {}
        self._failures: set[str] = set()
        signal.signal(signal.SIGTERM, lambda *_: setattr(self, "is_stopping", True))

    def note(self, text: str) -> None:
        now = time.monotonic()
        if now > self._noted_at.get(text, 0) + 1:
            self._noted_at[text] = now
            self.history.add(Note(now, self.name, text))

    def fail(self, text: str) -> None:
        """A library can repeat a final error at every call, so each is recorded once."""
        if text not in self._failures:
            self._failures.add(text)
            self.history.add(Problem(time.monotonic(), "failed", f"{self.name} got a final error: {text}"))

    def produce(self, topic: str, partitions: int, is_compacted: bool, rate: float, seed: int) -> None:
        def on_delivery(sequence: int, offset: int | None, error: str | None) -> None:
            if error is None:
                self.history.add(Ack(time.monotonic(), f"{self.name}:{sequence}", offset))
            else:
                self.history.add(Problem(time.monotonic(), "failed", f"{self.name}:{sequence} failed: {error}"))

        def on_epoch_bump(reason: str) -> None:
            self.history.add(EpochBump(time.monotonic(), self.name, reason))

        producer: Producer = self.library.Producer(self.bootstrap, self.name, topic, on_delivery, on_epoch_bump)
        rng = random.Random(f"{seed} {self.name}")
        began, sent = time.monotonic(), 0
        while not self.is_stopping:
            now = time.monotonic()
            batch = []
            for sequence in range(sent, int((now - began) * rate)):
                record, slot = f"{self.name}:{sequence}", rng.randrange(KEYS * partitions)
                key = f"{self.name}/{slot}" if is_compacted else None
                is_tombstone = is_compacted and rng.random() < TOMBSTONE_CHANCE
                value = None if is_tombstone else record.encode().ljust(rng.randrange(40, 200), b".")
                self.history.add(Send(now, record, topic, slot % partitions, key, crc(value)))
                batch.append((sequence, record, slot % partitions, key.encode() if key else None, value))
            self.history.flush()
            sent += len(batch)
            for arguments in batch:
                self.attempt(partial(producer.send, *arguments))
            while (left := now + TICK_S - time.monotonic()) > 0:
                producer.poll(left)
        while producer.pending():
            producer.poll(TICK_S)

    def consume(self, group: str, topics: list[str]) -> None:
        positions: dict[Partition, int] = {}

        def on_rebalance(partitions: list[Partition], is_assigned: bool) -> None:
            for partition in partitions:
                positions.pop(partition, None)
                if is_assigned:
                    self.history.add(Assign(time.monotonic(), self.name, *partition))

        def read() -> None:
            if message := consumer.poll(TICK_S * 4):
                positions[message.topic, message.partition] = message.offset + 1
                key = None if message.key is None else message.key.decode(errors="replace")
                place = (message.topic, message.partition, message.offset)
                self.history.add(
                    Read(time.monotonic(), self.name, group, message.record, *place, key, crc(message.value))
                )

        def read_back_and_commit(commit_id: str) -> None:
            # The next commit would hide the loss of the previous one.
            start = time.monotonic()
            for partition, (offset, source) in consumer.committed(list(positions)).items():
                self.history.add(Committed(start, time.monotonic(), group, *partition, offset, source))
            for partition, offset in positions.items():
                self.history.add(Commit(time.monotonic(), commit_id, group, *partition, offset))
            self.history.flush()
            consumer.commit(dict(positions), commit_id)
            self.history.add(CommitAck(time.monotonic(), commit_id))

        consumer: Consumer = self.library.Consumer(self.bootstrap, self.name, group, topics, on_rebalance)
        commit_count = 0
        while not self.is_stopping:
            due = time.monotonic() + COMMIT_INTERVAL_S
            while time.monotonic() < due:
                if not self.attempt(read):
                    time.sleep(TICK_S)  # A library can repeat an error at once.
            if positions:
                commit_count += 1
                self.attempt(partial(read_back_and_commit, f"{self.name}:{commit_count}"))
            self.history.flush()

    def work(self, group: str, topics: list[str], seed: int) -> None:
        held: dict[Place, tuple[float, Message]] = {}  # since the latest delivery
        job_ids: dict[Place, str] = {}

        def take() -> None:
            if message := worker.poll(TICK_S):
                held[message.topic, message.partition, message.offset] = (time.monotonic(), message)

        def on_confirm(place: Place) -> None:
            self.history.add(JobAck(time.monotonic(), job_ids[place]))

        worker: Worker = self.library.Worker(self.bootstrap, self.name, group, topics, on_confirm)
        rng, numbers = random.Random(f"{seed} {self.name}"), itertools.count()
        while not self.is_stopping:
            due = time.monotonic() + HOLD_S
            while time.monotonic() < due:
                if not self.attempt(take):
                    time.sleep(TICK_S)
            job_ids = {place: f"{self.name}:{next(numbers)}" for place in held}
            for place, (start, message) in held.items():
                verdict = rng.choice(VERDICTS)
                key = None if message.key is None else message.key.decode(errors="replace")
                content = (message.record, *place, key, crc(message.value))
                self.history.add(Job(start, time.monotonic(), job_ids[place], verdict, *content))
                self.attempt(partial(worker.acknowledge, place, verdict))  # This sends nothing.
            held.clear()
            self.history.flush()
            self.attempt(worker.commit)
            self.history.flush()

    def greet(self) -> None:
        served = 0
        while not self.is_stopping:
            for address in self.bootstrap.split(","):
                served += self.attempt(partial(greeting.greet, address))
            self.history.flush()
            time.sleep(GREETING_INTERVAL_S)
        if served == 0:
            self.history.add(Problem(time.monotonic(), "idle", f"no connection of {self.name} was served"))

    def attempt(self, operation: Callable[[], None]) -> bool:
        try:
            operation()
        except FinalError as error:
            self.fail(str(error))
            return False
        except ClientError as error:
            self.note(str(error))
            return False
        return True


def main() -> None:
    action, library, name, bootstrap, history_file, arguments = sys.argv[1:]
    client = Client(library, name, bootstrap, history_file)
    try:
        getattr(client, action)(**json.loads(arguments))
    finally:
        client.history.flush()


if __name__ == "__main__":
    main()
