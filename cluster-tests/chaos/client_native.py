"""libstele, through ctypes. The structures are those of client/stele/; STELE_LIBRARY names the shared library."""

import math
import os
from ctypes import (
    CDLL,
    CFUNCTYPE,
    POINTER,
    Structure,
    byref,
    c_bool,
    c_char,
    c_char_p,
    c_int,
    c_int32,
    c_int64,
    c_size_t,
    c_uint64,
    c_void_p,
    string_at,
)
from typing import Any

from client_api import (
    PROPERTIES,
    ClientError,
    FinalError,
    Message,
    OnConfirm,
    OnDelivery,
    OnEpochBump,
    OnRebalance,
    Partition,
    Place,
)

CORRUPT_MESSAGE = 2
TIMED_OUT = 7
REBALANCE_ASSIGNED = 1
ACK_TYPES = {"accept": 1, "release": 2, "reject": 3}


def struct(**fields: Any) -> Any:
    return type("Struct", (Structure,), {"_fields_": list(fields.items())})


Result = struct(code=c_int, is_retriable=c_bool, text=c_char * 512)
Setting = struct(name=c_char_p, value=c_char_p)
Header = struct(key=c_char_p, value=c_char_p, value_bytes=c_size_t)
Outgoing = struct(
    partition=c_int32,
    timestamp=c_int64,
    key=c_char_p,
    value=c_char_p,
    key_bytes=c_size_t,
    value_bytes=c_size_t,
    headers=POINTER(Header),
    header_count=c_size_t,
)
Delivery = struct(result=Result, tag=c_uint64, partition=c_int32, offset=c_int64, durability=c_int)
RecordView = struct(
    partition=c_int32,
    offset=c_int64,
    timestamp=c_int64,
    is_log_append_time=c_bool,
    key=c_void_p,
    value=c_void_p,
    key_bytes=c_size_t,
    value_bytes=c_size_t,
    header_count=c_size_t,
    internal=c_void_p,
)
TopicOffset = struct(topic=c_char_p, partition=c_int32, offset=c_int64, metadata=c_char_p)
Choice = struct(topic=c_char_p, partition=c_int32)
Rebalance = struct(kind=c_int, reason=c_char_p, partition_count=c_size_t, partitions=POINTER(TopicOffset))
CommittedOffset = struct(topic=c_char_p, partition=c_int32, offset=c_int64, leader_epoch=c_int32, metadata=c_char_p)
CommittedOffsets = struct(offset_count=c_size_t, offsets=POINTER(POINTER(CommittedOffset)))
ShareRecord = struct(topic=c_char_p, view=RecordView)
ShareOutcome = struct(topic=c_char_p, partition=c_int32, offset=c_int64, type=c_int, code=c_int, text=c_char_p)

lib = CDLL(os.environ["STELE_LIBRARY"])
for function in ("client_new", "producer_new", "group_consumer_new", "share_consumer_new"):
    getattr(lib, f"stele_{function}").restype = c_void_p
for function in ("subscribe", "next", "commit", "committed"):
    getattr(lib, f"stele_group_consumer_{function}").restype = Result
for function in ("subscribe", "next", "acknowledge", "commit"):
    getattr(lib, f"stele_share_consumer_{function}").restype = Result
lib.stele_producer_send.restype = Result
lib.stele_producer_pending.restype = c_size_t
lib.stele_record_view_header.restype = c_bool


def check(result: Any, may_be_final: bool = False) -> None:
    """A commit or an acknowledgement that is refused is never final: its records are delivered again."""
    if result.code != 0:
        kind = FinalError if may_be_final and not result.is_retriable else ClientError
        raise kind(f"{result.text.decode(errors='replace')} (code {result.code})")


def create(constructor: Any, *arguments: object) -> c_void_p:
    result = Result()
    handle = constructor(*arguments, byref(result))
    if not handle:
        check(result)
    return c_void_p(handle)


def settings(values: dict[str, object]) -> Any:
    return (Setting * (len(values) + 1))(
        *(Setting(name.encode(), str(value).encode()) for name, value in values.items())
    )


def new_client(bootstrap: str, name: str, request_timeout_ms: int) -> c_void_p:
    own = {"client.id": name, "request.timeout.ms": request_timeout_ms, "socket.connection.setup.timeout.ms": 3000}
    return create(lib.stele_client_new, bootstrap.encode(), settings(own | PROPERTIES))


def milliseconds(seconds: float) -> int:
    return math.ceil(seconds * 1000)


def topic_list(topics: list[str]) -> Any:
    return (c_char_p * (len(topics) + 1))(*(topic.encode() for topic in topics))


def message_of(topic: bytes, view: Any) -> Message:
    name, name_bytes, header, header_bytes = c_void_p(), c_size_t(), c_void_p(), c_size_t()
    lib.stele_record_view_header(byref(view), c_size_t(0), *map(byref, (name, name_bytes, header, header_bytes)))
    record = string_at(header, header_bytes.value).decode(errors="replace") if header else ""
    key = None if view.key is None else string_at(view.key, view.key_bytes)
    value = None if view.value is None else string_at(view.value, view.value_bytes)
    return Message(topic.decode(), view.partition, view.offset, record, key, value)


class Producer:
    """libstele fails a record of unknown fate instead of sending it in a new epoch, so it reports no bump."""

    def __init__(
        self, bootstrap: str, name: str, topic: str, on_delivery: OnDelivery, on_epoch_bump: OnEpochBump
    ) -> None:
        def delivered(_: object, pointer: Any) -> None:
            delivery = pointer.contents
            error = delivery.result.text.decode(errors="replace") if delivery.result.code else None
            on_delivery(delivery.tag, delivery.offset, error)

        self._callback = CFUNCTYPE(None, c_void_p, POINTER(Delivery))(delivered)
        self._client = new_client(bootstrap, name, 5000)
        own = settings({"enable.idempotence": "true", "delivery.timeout.ms": 300000})
        self._producer = create(lib.stele_producer_new, self._client, topic.encode(), own, self._callback, None)

    def send(self, sequence: int, record: str, partition: int, key: bytes | None, value: bytes | None) -> None:
        headers = (Header * 1)(Header(b"id", record.encode(), len(record)))
        message = Outgoing(partition, -1, key, value, len(key or b""), len(value or b""), headers, 1)
        check(lib.stele_producer_send(self._producer, byref(message), c_uint64(sequence)), may_be_final=True)

    def poll(self, seconds: float) -> None:
        lib.stele_client_poll(self._client, milliseconds(seconds))

    def pending(self) -> int:
        return int(lib.stele_producer_pending(self._producer))


class Consumer:
    def __init__(self, bootstrap: str, name: str, group: str, topics: list[str], on_rebalance: OnRebalance) -> None:
        def rebalanced(_: object, pointer: Any) -> None:
            event = pointer.contents
            rows = event.partitions[: event.partition_count]
            on_rebalance([(row.topic.decode(), row.partition) for row in rows], event.kind == REBALANCE_ASSIGNED)

        self._callback = CFUNCTYPE(None, c_void_p, POINTER(Rebalance))(rebalanced)
        own = {
            "group.id": group,
            "enable.auto.commit": "false",
            "auto.offset.reset": "earliest",
            "session.timeout.ms": 6000,
        }
        self._consumer = create(lib.stele_group_consumer_new, new_client(bootstrap, name, 10000), settings(own))
        lib.stele_group_consumer_on_rebalance(self._consumer, self._callback, None)
        check(lib.stele_group_consumer_subscribe(self._consumer, topic_list(topics)))

    def poll(self, seconds: float) -> Message | None:
        view, topic = RecordView(), c_char_p()
        result = lib.stele_group_consumer_next(self._consumer, milliseconds(seconds), byref(view), byref(topic))
        if result.code == TIMED_OUT:
            return None
        check(result, may_be_final=True)
        return message_of(topic.value or b"", view)

    def commit(self, offsets: dict[Partition, int], commit_id: str) -> None:
        rows = [TopicOffset(topic.encode(), number, at, commit_id.encode()) for (topic, number), at in offsets.items()]
        check(lib.stele_group_consumer_commit(self._consumer, (TopicOffset * len(rows))(*rows), c_size_t(len(rows))))

    def committed(self, partitions: list[Partition]) -> dict[Partition, tuple[int, str | None]]:
        choices = (Choice * len(partitions))(*(Choice(topic.encode(), number) for topic, number in partitions))
        found = POINTER(CommittedOffsets)()
        check(lib.stele_group_consumer_committed(self._consumer, choices, c_size_t(len(partitions)), byref(found)))
        rows = [pointer.contents for pointer in found.contents.offsets[: found.contents.offset_count]]
        offsets = {
            (row.topic.decode(), row.partition): (row.offset, (row.metadata or b"").decode() or None) for row in rows
        }
        lib.stele_committed_offsets_free(found)
        return offsets


class Worker:
    def __init__(self, bootstrap: str, name: str, group: str, topics: list[str], on_confirm: OnConfirm) -> None:
        def ended(_: object, pointer: Any) -> None:
            outcome = pointer.contents
            self._unanswered -= 1
            if outcome.code == 0:
                on_confirm((outcome.topic.decode(), outcome.partition, outcome.offset))

        self._unanswered = 0
        self._callback = CFUNCTYPE(None, c_void_p, POINTER(ShareOutcome))(ended)
        own = settings({"group.id": group, "fetch.max.wait.ms": 100})
        self._consumer = create(lib.stele_share_consumer_new, new_client(bootstrap, name, 5000), own)
        lib.stele_share_consumer_on_outcome(self._consumer, self._callback, None)
        check(lib.stele_share_consumer_subscribe(self._consumer, topic_list(topics)))

    def poll(self, seconds: float) -> Message | None:
        record = POINTER(ShareRecord)()
        result = lib.stele_share_consumer_next(self._consumer, milliseconds(seconds), byref(record))
        if result.code == TIMED_OUT:
            return None
        check(result, may_be_final=result.code != CORRUPT_MESSAGE)  # after which the consumer keeps trying
        return message_of(record.contents.topic, record.contents.view)

    def acknowledge(self, place: Place, verdict: str) -> None:
        arguments = (place[0].encode(), place[1], c_int64(place[2]), ACK_TYPES[verdict])
        check(lib.stele_share_consumer_acknowledge(self._consumer, *arguments))
        self._unanswered += 1

    def commit(self) -> None:
        result = lib.stele_share_consumer_commit(self._consumer, -1)
        while self._unanswered > 0:
            lib.stele_share_consumer_commit(self._consumer, -1)
        check(result)
