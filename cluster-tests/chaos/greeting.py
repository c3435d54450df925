"""Opens a Kafka connection, and judges its end as franz-go does (docs/dev/turning-clients-away.md)."""

import socket
import struct

from client_api import ClientError, FinalError

TIMEOUT_S = 0.5
# Version 0 of ApiVersions, and version 1 of Metadata for no topic, without a client id.
REQUESTS = {"ApiVersions": struct.pack(">hhih", 18, 0, 1, -1), "Metadata": struct.pack(">hhihi", 3, 1, 2, -1, 0)}


def greet(address: str) -> None:
    """Raises FinalError if the node closes the connection in order, and ClientError if it fails in another way."""
    host, _, port = address.rpartition(":")
    try:
        with socket.create_connection((host, int(port)), TIMEOUT_S) as connection, connection.makefile("rb") as stream:
            for name, request in REQUESTS.items():
                connection.sendall(struct.pack(">i", len(request)) + request)
                if not (length := stream.read(4)):
                    raise FinalError(f"{address} closed a new connection in order, before its response to {name}")
                stream.read(int.from_bytes(length, "big"))
    except OSError as error:
        raise ClientError(f"{address}: {error}") from None
