#!/usr/bin/env python3
"""A minimal client of the native protocol (docs/protocol.md).

Usage: protocol_client.py HOST:PORT TOPIC [VALUE...]

Appends the values to partition 0 of the topic, then prints that partition. It does not retry or decompress.
"""

import io
import socket
import struct
import sys
import time
from collections import defaultdict
from collections.abc import Iterator

# API key and body field.
PRODUCE, FETCH, LIST_OFFSETS, METADATA, HELLO = (0, 100), (1, 101), (2, 102), (3, 103), (1000, 105)
BATCH_PREFIX = struct.Struct(">qiibI")  # base offset to CRC
BATCH_HEADER = struct.Struct(">hiqqqhii")  # attributes to record count


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def read_varint(stream: io.BytesIO) -> int:
    byte = stream.read(1)[0]
    return byte if byte < 0x80 else byte & 0x7F | read_varint(stream) << 7


def zigzag(number: int) -> int:
    return number << 1 ^ number >> 63


def unzigzag(number: int) -> int:
    return number >> 1 ^ -(number & 1)


def uint(field: int, value: int) -> bytes:
    return varint(field << 3) + varint(value)


def sint(field: int, value: int) -> bytes:
    return uint(field, zigzag(value))


def blob(field: int, value: bytes) -> bytes:
    return varint(field << 3 | 2) + varint(len(value)) + value


class Message:
    """A decoded protobuf message. The protocol uses only varint and length-delimited fields."""

    def __init__(self, data: bytes) -> None:
        self.uints: dict[int, int] = {}
        self.blobs: dict[int, list[bytes]] = defaultdict(list)
        stream = io.BytesIO(data)
        while stream.tell() < len(data):
            tag, value = read_varint(stream), read_varint(stream)
            if tag & 7 == 0:
                self.uints[tag >> 3] = value
            else:
                self.blobs[tag >> 3].append(stream.read(value))

    def sint(self, field: int, default: int = 0) -> int:
        return unzigzag(self.uints[field]) if field in self.uints else default

    def messages(self, field: int) -> list["Message"]:
        return [Message(data) for data in self.blobs[field]]

    def checked(self) -> "Message":
        if self.sint(1) != 0:
            raise RuntimeError(f"error code {self.sint(1)}")
        return self


class Connection:
    def __init__(self, host: str, port: int) -> None:
        self.socket = socket.create_connection((host, port), timeout=30)
        self.reader = self.socket.makefile("rb")
        self.correlation_id = 0
        self.call(HELLO, b"")[0].checked()

    def read(self, size: int) -> bytes:
        data = self.reader.read(size)
        if len(data) < size:
            raise ConnectionError("the node closed the connection")
        return data

    def call(self, api: tuple[int, int], body: bytes, records: bytes = b"") -> tuple[Message, bytes]:
        """Sends one request. Returns the body of the response and the record bytes after it."""
        key, field = api
        self.correlation_id += 1
        message = sint(1, key) + uint(2, 1) + uint(3, self.correlation_id) + blob(field, body)
        self.socket.sendall(struct.pack(">II", 4 + len(message) + len(records), len(message)) + message + records)
        frame_bytes, message_bytes = struct.unpack(">II", self.read(8))
        frame = self.read(frame_bytes - 4)
        return Message(frame[:message_bytes]).messages(field)[0], frame[message_bytes:]


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def encode_batch(values: list[bytes]) -> bytes:
    now = int(time.time() * 1000)
    data = BATCH_HEADER.pack(0, len(values) - 1, now, now, -1, -1, -1, len(values))
    for delta, value in enumerate(values):
        record = b"\0" + b"".join(varint(zigzag(n)) for n in (0, delta, -1, len(value))) + value + b"\0"
        data += varint(zigzag(len(record))) + record
    return BATCH_PREFIX.pack(0, 9 + len(data), -1, 2, crc32c(data)) + data


def decode_batches(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yields the offset and value of each record in the complete batches."""
    while len(data) >= BATCH_PREFIX.size:
        base_offset, length, _, _, crc = BATCH_PREFIX.unpack_from(data)
        if len(data) < 12 + length:
            return
        batch, data = data[BATCH_PREFIX.size : 12 + length], data[12 + length :]
        attributes, *_, count = BATCH_HEADER.unpack_from(batch)
        if crc32c(batch) != crc or attributes & 0x27:
            raise RuntimeError(f"the batch at offset {base_offset} is corrupt, compressed or a control batch")
        stream = io.BytesIO(batch[BATCH_HEADER.size :])
        for _ in range(count):
            record = io.BytesIO(stream.read(unzigzag(read_varint(stream)))[1:])
            _, delta, key_bytes = (unzigzag(read_varint(record)) for _ in range(3))
            record.read(max(key_bytes, 0))
            yield base_offset + delta, record.read(max(unzigzag(read_varint(record)), 0))


def main(address: str, topic_name: str, *values: str) -> None:
    host, port = address.rsplit(":", 1)
    metadata = Connection(host, int(port)).call(METADATA, blob(2, topic_name.encode()))[0].checked()
    topic = metadata.messages(5)[0].checked()
    leader_id = next(entry.sint(3, -1) for entry in topic.messages(5) if entry.sint(2) == 0)
    node = next(entry for entry in metadata.messages(4) if entry.sint(1, -1) == leader_id)
    leader = Connection(node.blobs[2][0].decode(), node.sint(3))
    partition = blob(1, topic.blobs[3][0]) + sint(2, 0)

    if values:
        batch = encode_batch([value.encode() for value in values])
        request = sint(1, -1) + sint(2, 10_000) + blob(3, partition + uint(3, len(batch)))
        leader.call(PRODUCE, request, batch)[0].messages(1)[0].checked()

    bounds = leader.call(LIST_OFFSETS, blob(3, partition + sint(4, -2)) + blob(3, partition + sint(4, -1)))[0]
    position, end = (result.checked().sint(4, -1) for result in bounds.messages(1))
    while position < end:
        request = sint(4, 1 << 16) + blob(6, partition + sint(3, position) + sint(4, 1 << 16))
        response, records = leader.call(FETCH, request)
        response.checked().messages(2)[0].checked()
        for offset, value in decode_batches(records):
            if offset >= position:
                print(offset, value.decode(errors="replace"))
                position = offset + 1


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
