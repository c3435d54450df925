"""A new producer, and then the first member of a new group. newcomers.py starts it during a fault.

It writes one record to each partition of a topic, reads them back, commits, and exits. It prints a line before each
step, and waits for as long as the step takes.

newcomer.py native|kafka NAME BOOTSTRAP TOPIC PARTITIONS
"""

import importlib
import sys
import time
from collections.abc import Callable
from typing import Any

from client_api import ClientError, Consumer, FinalError, Partition, Producer

POLL_S = 0.1


def retried[T](operation: Callable[[], T]) -> T:
    """libstele's blocking calls give up after their request timeout. A final error ends the process."""
    while True:
        try:
            return operation()
        except FinalError:
            raise
        except ClientError as error:
            print(error, file=sys.stderr, flush=True)
            time.sleep(POLL_S)


def write(library: Any, name: str, bootstrap: str, topic: str, partitions: int) -> None:
    def on_delivery(partition: int, _offset: int | None, error: str | None) -> None:
        if error is not None:
            failures.append(f"the record for {topic}-{partition} failed: {error}")

    failures: list[str] = []
    producer: Producer = retried(lambda: library.Producer(bootstrap, name, topic, on_delivery, lambda _: None))
    for partition in range(partitions):
        producer.send(partition, name, partition, None, b"x")
    while producer.pending():
        producer.poll(POLL_S)
    if failures:
        sys.exit(failures[0])


def read_and_commit(library: Any, name: str, bootstrap: str, topic: str, partitions: int) -> None:
    consumer: Consumer = library.Consumer(bootstrap, name, name, [topic], lambda *_: None)
    positions: dict[Partition, int] = {}
    while len(positions) < partitions:
        message = retried(lambda: consumer.poll(POLL_S))
        if message and message.record == name:
            positions[topic, message.partition] = message.offset + 1
    print("commit", flush=True)
    retried(lambda: consumer.commit(positions, name))


def main() -> None:
    library, name, bootstrap, topic, partitions = sys.argv[1:]
    module = importlib.import_module(f"client_{library}")
    print("write", flush=True)
    write(module, name, bootstrap, topic, int(partitions))
    print("read", flush=True)
    read_and_commit(module, name, bootstrap, topic, int(partitions))


if __name__ == "__main__":
    main()
