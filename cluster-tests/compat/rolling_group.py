"""RollingGroup.java with librdkafka: rolling_group.py SERVERS TOPIC eager|cooperative static|dynamic COORDINATOR_PID"""

import os
import signal
import sys
import threading
import time
from collections.abc import Callable

from confluent_kafka import (
    Consumer,
    ConsumerGroupState,
    ConsumerGroupType,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient

SERVERS, TOPIC, ASSIGNOR, MEMBERSHIP, COORDINATOR_PID = sys.argv[1:]
MEMBERS, PARTITIONS = 3, 6
owners: dict[int, Member] = {}
read: set[bytes] = set()
read_ends: dict[int, int] = {}  # the offset after the last record read, by partition
committed: dict[int, int] = {}  # the last offset whose commit was acknowledged


def fail(why: object) -> None:
    print(f"failed: {why}", file=sys.stderr, flush=True)
    os._exit(1)


class Member(threading.Thread):
    def __init__(self, number: int, protocol: str) -> None:
        super().__init__(daemon=True)
        config = {
            "bootstrap.servers": SERVERS,
            "group.id": TOPIC,
            "group.protocol": protocol,
        }
        config |= {"auto.offset.reset": "earliest", "enable.auto.commit": "false"}
        if MEMBERSHIP == "static":
            config["group.instance.id"] = f"member-{number}"
        if protocol == "classic":
            config["heartbeat.interval.ms"] = "500"
            config["partition.assignment.strategy"] = (
                "range" if ASSIGNOR == "eager" else "cooperative-sticky"
            )
        self.consumer = Consumer(config)
        self.is_classic = protocol == "classic"
        self.is_stopping = False  # set by the main thread, possibly during a poll
        self.is_closing = False  # the last commit is done
        self.begun: set[int] = set()  # partitions read since they were assigned
        self.start()

    def run(self) -> None:
        self.consumer.subscribe(
            [TOPIC],
            self.on_assign,
            self.on_revoke,
            lambda _, lost: fail(f"{lost} were lost"),
        )
        while not self.is_stopping:
            if (record := self.consumer.poll(0.1)) is None:
                continue
            if record.error():
                fail(record.error())
            if record.value() in read:
                fail(f"record {record.value()} was read twice: {self.explain(record)}")
            read.add(record.value())
            read_ends[record.partition()] = record.offset() + 1
            self.begun.add(record.partition())
        self.commit()
        self.is_closing = True
        if self.is_classic and MEMBERSHIP == "static":
            self.destroy()
        else:
            self.consumer.close()

    def destroy(self) -> None:
        """Ends the consumer without callbacks. The coordinator sees no difference from close(),
        in which a static classic member sends nothing either.

        close() can hang for good if an eager revocation has arrived since the last poll:
        https://github.com/confluentinc/librdkafka/issues/4884
        """
        for partition, owner in list(owners.items()):
            if owner is self:
                del owners[partition]
        del self.consumer  # the only reference

    def explain(self, record: Message) -> str:
        """`commit` has checked that all that earlier owners read was committed."""
        partition, offset = record.partition(), record.offset()
        (stored,) = self.consumer.committed([TopicPartition(TOPIC, partition)], 30)
        if offset >= read_ends[partition]:
            cause = "the log has it twice"
        elif partition in self.begun:
            cause = "the member went back within one assignment"
        elif stored.offset < committed[partition]:
            cause = "the coordinator has lost a commit"
        else:
            cause = "the member did not start at the committed offset"
        return (
            f"{cause} (partition {partition}, offset {offset}; {committed.get(partition)} "
            f"was committed, and the coordinator has {stored.offset})"
        )

    def commit(self) -> None:
        try:
            rows = self.consumer.commit(asynchronous=False)
        except KafkaException as thrown:
            if thrown.args[0].code() != KafkaError._NO_OFFSET:
                raise
            rows = []
        for row in rows:
            if row.error:
                fail(f"the commit of partition {row.partition} failed: {row.error}")
            if row.offset >= 0:
                committed[row.partition] = row.offset
        for partition in self.begun:
            if committed.get(partition) != read_ends[partition]:
                fail(
                    f"the client has committed {committed.get(partition)} for partition "
                    f"{partition}, which it has read up to {read_ends[partition]}"
                )

    def on_assign(self, _: Consumer, partitions: list) -> None:
        for it in partitions:
            if it.partition in owners:
                fail(f"partition {it.partition} has two owners")
            owners[it.partition] = self

    def on_revoke(self, _: Consumer, partitions: list) -> None:
        if not self.is_closing:
            self.commit()
        for it in partitions:
            del owners[it.partition]
            self.begun.discard(it.partition)


threading.excepthook = lambda thrown: fail(repr(thrown.exc_value))
producer = Producer({"bootstrap.servers": SERVERS, "enable.idempotence": True})
members = [Member(number, "classic") for number in range(MEMBERS)]
sent = 0


def wait_for(
    what: str, condition: Callable[[], bool], per_round: int = PARTITIONS
) -> None:
    global sent
    end = time.monotonic() + 120
    while not condition():
        if time.monotonic() > end:
            fail(f"timed out: {what}")
        for partition in range(per_round):
            producer.produce(TOPIC, b"%d" % sent, partition=partition)
            sent += 1
        producer.poll(0)
        time.sleep(0.1)


def is_settled(kind: ConsumerGroupType) -> bool:
    if any(
        list(owners.values()).count(member) != PARTITIONS // MEMBERS
        for member in members
    ):
        return False
    # An older client can keep the killed coordinator in its cache for minutes.
    admin = AdminClient({"bootstrap.servers": SERVERS})
    try:
        group = admin.describe_consumer_groups([TOPIC], request_timeout=3)[
            TOPIC
        ].result()
    except KafkaException as thrown:
        # The type can change between the client's two requests, and it may still wait for the killed coordinator.
        if thrown.args[0].code() in (
            KafkaError.GROUP_ID_NOT_FOUND,
            KafkaError._TIMED_OUT,
            KafkaError._TRANSPORT,
        ):
            return False
        raise
    return group.state == ConsumerGroupState.STABLE and group.type == kind


wait_for("the first assignment", lambda: is_settled(ConsumerGroupType.CLASSIC))
for restart in range(2 * MEMBERS):
    number = restart % MEMBERS
    members[number].is_stopping = True
    members[number].join(120)
    if members[number].is_alive():
        fail(f"member {number} has not closed in restart {restart}")
    members[number] = Member(number, "consumer" if restart < MEMBERS else "classic")
    kind = (
        ConsumerGroupType.CONSUMER
        if restart < 2 * MEMBERS - 1
        else ConsumerGroupType.CLASSIC
    )
    wait_for(f"restart {restart}", lambda kind=kind: is_settled(kind))
    if restart == 0:
        os.kill(int(COORDINATOR_PID), signal.SIGKILL)
wait_for("all records", lambda: len(read) == sent, 0)
print(f"{TOPIC}: {sent} records, each read once", flush=True)
os._exit(0)
