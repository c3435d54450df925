"""A bare connection in Kafka's protocol, for requests that no client library would send."""

import base64
import functools
import hashlib
import hmac
import os
import socket
import ssl
import struct
import time
from collections.abc import Iterable, Mapping, Sequence

from .common import Failure

PRODUCE, FETCH, OFFSET_COMMIT, FIND_COORDINATOR, JOIN_GROUP = 0, 1, 8, 10, 11
SASL_HANDSHAKE, API_VERSIONS, CREATE_TOPICS, DELETE_TOPICS, INIT_PRODUCER_ID = 17, 18, 19, 20, 22
DESCRIBE_CONFIGS, SASL_AUTHENTICATE, DELETE_GROUPS = 32, 36, 42


def string(text: str) -> bytes:
    return struct.pack(">h", len(text.encode())) + text.encode()


def blob(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


def array(items: Iterable[bytes]) -> bytes:
    encoded = list(items)
    return struct.pack(">i", len(encoded)) + b"".join(encoded)


def _crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def batch(producer_id: int, sequence: int, timestamp_ms: int | None = None) -> bytes:
    """One record of an idempotent producer."""
    now = timestamp_ms or int(time.time() * 1000)
    covered = struct.pack(">hiqqqhii", 0, 0, now, now, producer_id, 0, sequence, 1) + b"\x0e\0\0\0\x01\x02x\0"
    return struct.pack(">qiibI", 0, len(covered) + 9, -1, 2, _crc32c(covered)) + covered


@functools.cache
def _tls_context(authority: str, certificate: str, key: str) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=authority)
    if certificate:
        context.load_cert_chain(certificate, key)
    return context


@functools.cache
def _salted(password: str, salt: str, iterations: int) -> bytes:
    return hashlib.pbkdf2_hmac("sha512", password.encode(), base64.b64decode(salt), iterations)


class Connection:
    """Uses TLS and SCRAM-SHA-512 as `properties` of Cluster say, or OAUTHBEARER with the property "token".

    Raises Failure if the node closes it or is silent.
    """

    def __init__(self, address: str, client_id: str, properties: Mapping[str, object], timeout: float = 30) -> None:
        host, _, port = address.rpartition(":")
        self._client_id, self._timeout = client_id, timeout
        self.socket = socket.socket()
        try:
            self.socket.settimeout(timeout)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.socket.connect((host, int(port)))
            if "ssl.ca.location" in properties:
                files = (str(properties.get(f"ssl.{name}.location", "")) for name in ("ca", "certificate", "key"))
                context = _tls_context(*files)
                self.socket = context.wrap_socket(self.socket, server_hostname=host)
            if "sasl.username" in properties:
                self._log_in(str(properties["sasl.username"]), str(properties["sasl.password"]))
            elif "token" in properties:
                self.call(SASL_HANDSHAKE, 1, string("OAUTHBEARER"))
                if self._authenticate(f"n,,\x01auth=Bearer {properties['token']}\x01\x01"):
                    raise Failure("the token is refused")
        except (OSError, Failure) as error:
            self.close()
            raise Failure(f"cannot connect to {address}: {error}") from None

    def close(self) -> None:
        self.socket.close()

    def frame(self, api: int, version: int, body: bytes) -> bytes:
        """For versions without tagged fields."""
        return blob(struct.pack(">hhi", api, version, 0) + string(self._client_id) + body)

    def offer(self, data: bytes) -> int:
        """Sends as much as the kernel takes without waiting, and returns how many bytes that was."""
        sent = 0
        self.socket.setblocking(False)
        try:
            while sent < len(data):
                sent += self.socket.send(memoryview(data)[sent:])
        except OSError:
            pass
        self.socket.settimeout(self._timeout)
        return sent

    def call(self, api: int, version: int, body: bytes) -> bytes:
        """Returns the body of the response."""
        try:
            self.socket.sendall(self.frame(api, version, body))
            return self.receive()
        except OSError as error:
            raise Failure(f"request {api} of {self._client_id}: {error}") from None

    def receive(self) -> bytes:
        """Returns the body of the next response. Raises OSError."""
        return self._read(int.from_bytes(self._read(4), "big"))[4:]

    def init_producer_id(self) -> int:
        error, producer_id = struct.unpack_from(">hq", self.call(INIT_PRODUCER_ID, 0, struct.pack(">hi", -1, 0)), 4)
        if error:
            raise Failure(f"InitProducerId failed with error {error}")
        return int(producer_id)

    def produce(self, topic: str, partitions: Sequence[int], records: bytes) -> list[tuple[int, int]]:
        """Sends the same batch to each partition with acks=all. Returns each error code and base offset."""
        data = array(struct.pack(">i", partition) + blob(records) for partition in partitions)
        response = self.call(PRODUCE, 3, struct.pack(">hhi", -1, -1, 10000) + array([string(topic) + data]))
        return [row[1:3] for row in struct.iter_unpack(">ihqq", response[8 + len(string(topic)) : -4])]

    def _read(self, count: int) -> bytes:
        data = b""
        while len(data) < count:
            if not (more := self.socket.recv(count - len(data))):
                raise ConnectionError("the node closed the connection")
            data += more
        return data

    def _authenticate(self, message: str) -> str:
        response = self.call(SASL_AUTHENTICATE, 0, blob(message.encode()))
        error, message_bytes = struct.unpack_from(">hh", response)
        if error:
            raise Failure(f"authentication failed with error {error}")
        return response[8 + max(message_bytes, 0) :].decode()

    def _log_in(self, user: str, password: str) -> None:
        self.call(SASL_HANDSHAKE, 1, string("SCRAM-SHA-512"))
        first = f"n={user},r={os.urandom(12).hex()}"
        challenge = self._authenticate(f"n,,{first}")
        fields = dict(field.split("=", 1) for field in challenge.split(","))
        salted = _salted(password, fields["s"], int(fields["i"]))
        key, final = hmac.digest(salted, b"Client Key", "sha512"), f"c=biws,r={fields['r']}"
        signature = hmac.digest(hashlib.sha512(key).digest(), f"{first},{challenge},{final}".encode(), "sha512")
        proof = bytes(a ^ b for a, b in zip(key, signature, strict=True))
        self._authenticate(f"{final},p={base64.b64encode(proof).decode()}")
