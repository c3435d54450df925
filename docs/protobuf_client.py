#!/usr/bin/env python3
"""Appends values to partition 0 of a topic and fetches them back, with only stele.proto and the protobuf package.

    protoc --python_out=. -I proto stele.proto
    PYTHONPATH=. python3 docs/protobuf_client.py HOST:PORT TOPIC VALUE...

It does not retry or decompress. docs/protocol.md explains the frames and the record batches.
"""

import io
import socket
import struct
import sys
import time
from collections.abc import Iterator
from typing import Any

import stele_pb2 as pb  # type: ignore[import-not-found]

PREFIX = struct.Struct(">qiibI")  # of a batch: base offset, length, leader epoch, magic, CRC
HEADER = struct.Struct(">hiqqqhii")  # attributes, last offset delta, two timestamps, the producer's three fields, count


def checked(result: Any) -> Any:
    if result.err != pb.ERR_OK:
        sys.exit(f"{pb.ErrorCode.Name(result.err)} {getattr(result, 'message', '')}")
    return result


class Connection:
    def __init__(self, host: str, port: int) -> None:
        self.stream = socket.create_connection((host, port), timeout=60).makefile("rwb")
        checked(self.call(pb.API_HELLO, hello=pb.HelloRequest(software_name="example"))[0].hello)

    def read(self, size: int) -> bytes:
        data = self.stream.read(size)
        if len(data) < size:
            raise ConnectionError("the node closed the connection; see its log")
        return data

    def call(self, api: int, batches: bytes = b"", **body: Any) -> tuple[Any, bytes]:
        """Returns the Response, and the record batches that follow it."""
        message = pb.Request(api=api, version=1, **body).SerializeToString()
        self.stream.write(struct.pack(">II", 4 + len(message) + len(batches), len(message)) + message + batches)
        self.stream.flush()
        frame_bytes, message_bytes = struct.unpack(">II", self.read(8))
        return pb.Response.FromString(self.read(message_bytes)), self.read(frame_bytes - 4 - message_bytes)


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def varint(number: int) -> bytes:
    rest, data = number << 1 ^ number >> 63, b""
    while rest >= 0x80:
        rest, data = rest >> 7, data + bytes([rest & 0x7F | 0x80])
    return data + bytes([rest])


def read_varint(stream: io.BytesIO) -> int:
    number, shift, byte = 0, 0, 0x80
    while byte >= 0x80:
        byte = stream.read(1)[0]
        number, shift = number | (byte & 0x7F) << shift, shift + 7
    return number >> 1 ^ -(number & 1)


def encode_batch(values: list[bytes]) -> bytes:
    now = int(time.time() * 1000)
    data = HEADER.pack(0, len(values) - 1, now, now, -1, -1, -1, len(values))
    for delta, value in enumerate(values):
        record = b"\0" + varint(0) + varint(delta) + varint(-1) + varint(len(value)) + value + varint(0)
        data += varint(len(record)) + record
    return PREFIX.pack(0, 9 + len(data), -1, 2, crc32c(data)) + data


def decode_first_batch(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yields the offset and value of each record."""
    base_offset, length, _, _, crc = PREFIX.unpack_from(data)
    stream = io.BytesIO(data[PREFIX.size : 12 + length])
    attributes, *_, count = HEADER.unpack(stream.read(HEADER.size))
    if crc32c(stream.getvalue()) != crc or attributes & 7:
        sys.exit(f"the batch at offset {base_offset} is corrupt or compressed")
    for _ in range(count):
        record = io.BytesIO(stream.read(read_varint(stream))[1:])
        _, delta, key_bytes = (read_varint(record) for _ in range(3))
        record.read(max(key_bytes, 0))
        yield base_offset + delta, record.read(max(read_varint(record), 0))


def find_leader(address: str, name: str) -> tuple[Connection, bytes]:
    """Returns a connection to the leader of partition 0, and the topic's id."""
    host, port = address.rsplit(":", 1)
    response, _ = Connection(host, int(port)).call(pb.API_METADATA, metadata=pb.MetadataRequest(topics=[name]))
    topic = checked(checked(response.metadata).topics[0])
    partition = checked(next(entry for entry in topic.partitions if entry.partition == 0))
    node = next(entry for entry in response.metadata.nodes if entry.node_id == partition.leader_id)
    return Connection(node.host, node.port), topic.topic_id


def main(address: str, topic: str, *values: str) -> None:
    leader, topic_id = find_leader(address, topic)

    batch = encode_batch([value.encode() for value in values])
    entry = pb.ProducePartition(topic_id=topic_id, partition=0, records_bytes=len(batch))
    response, _ = leader.call(pb.API_PRODUCE, batch, produce=pb.ProduceRequest(partitions=[entry]))
    base_offset = checked(response.produce.results[0]).base_offset

    entry = pb.FetchPartition(topic_id=topic_id, partition=0, fetch_offset=base_offset)
    response, batches = leader.call(pb.API_FETCH, fetch=pb.FetchRequest(partitions=[entry]))
    checked(checked(response.fetch).results[0])
    for offset, value in decode_first_batch(batches):
        print(offset, value.decode())


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
