"""A mock of the reading half of Confluent's schema registry API, on loopback."""

import base64
import json
import ssl
import subprocess
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Self
from urllib.parse import unquote


class Registry(ThreadingHTTPServer):
    """Serves within a `with` block."""

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.server_port}"
        self.authorization: str | None = None  # the header that a request must have
        self.failures: dict[str, int] = {}  # the status for a path
        self.next_failures: list[int] = []  # the statuses for the next requests
        self.responses: dict[str, tuple[int, object]] = {}  # the status and body for a path with its query
        self.fails_to_serialize = False  # a schema that it has only as text, as Apicurio 3.3 does
        self.requests: list[str] = []
        self.responds = threading.Event()  # while it is clear, requests wait
        self.responds.set()
        self.schemas: list[dict[str, Any]] = []
        self.paths: dict[str, tuple[dict[str, Any], bytes]] = {}

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.responds.set()
        self.shutdown()
        self.server_close()

    def add(
        self, subject: str, schema: Any, kind: str = "AVRO", uses: tuple[str, ...] = (), serialized: bytes = b""
    ) -> int:
        """Returns the id, which is also the GUID's number. `uses` names the subjects of its references."""
        number, version = len(self.schemas) + 1, 1 + sum(row["subject"] == subject for row in self.schemas)
        row = {
            "subject": subject, "version": version, "id": number, "guid": str(uuid.UUID(int=number)),
            "schema": schema if kind == "PROTOBUF" else json.dumps(schema),
            "references": [{"name": name, "subject": name, "version": 1} for name in uses],
            **({} if kind == "AVRO" else {"schemaType": kind}),
        }  # fmt: skip
        self.schemas.append(row)
        versions = [f"/subjects/{subject}/versions/{name}" for name in (version, "latest")]
        for path in [f"/schemas/ids/{number}", f"/schemas/guids/{row['guid']}", *versions]:
            self.paths[path] = row, serialized
        return number


class _Handler(BaseHTTPRequestHandler):
    server: Registry

    def do_GET(self) -> None:
        registry = self.server
        path, _, query = self.path.partition("?")
        registry.requests.append(path)
        registry.responds.wait(60)
        row, serialized = registry.paths.get(unquote(path), ({}, b""))
        if self.headers["Authorization"] != registry.authorization:
            self.respond(401, {"error_code": 401, "message": f"refused: {self.headers['Authorization']}"})
        elif registry.next_failures:
            self.respond(registry.next_failures.pop(0), {})
        elif unquote(self.path) in registry.responses:
            self.respond(*registry.responses[unquote(self.path)])
        elif path in registry.failures:
            self.respond(registry.failures[path], {"error_code": registry.failures[path]})
        elif not row:
            self.respond(404, {"error_code": 40403 if path.startswith(("/schemas/", "/subjects/")) else 404})
        elif serialized and "format=serialized" in query:
            self.respond(200, {**row, "schema": base64.b64encode(serialized).decode()})
        elif "format=serialized" in query and (registry.fails_to_serialize or " " not in row["schema"]):  # or base64
            self.respond(500, {"error_code": 0})
        else:
            self.respond(200, row)

    def respond(self, status: int, body: object) -> None:
        try:
            self.send_response(status)
            self.send_header("Content-Length", str(len(json.dumps(body))))
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())
        except ConnectionError:  # the client has timed out
            pass

    def log_message(self, *_: object) -> None:
        pass


def compile_proto(directory: Path, text: str) -> bytes:
    """Writes schema.desc as the manual says, and returns the FileDescriptorProto."""
    from google.protobuf.descriptor_pb2 import FileDescriptorSet

    (directory / "schema.proto").write_text(text)
    command = "protoc --include_imports --descriptor_set_out=schema.desc schema.proto"
    subprocess.run(command.split(), cwd=directory, check=True, timeout=60)
    return FileDescriptorSet.FromString((directory / "schema.desc").read_bytes()).file[-1].SerializeToString()


def avro_record(name: str, /, **fields: object) -> dict[str, Any]:
    return {"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, kind in fields.items()]}


def write_bytes(cluster: Any, topic: str, values: list[bytes]) -> None:
    lines = "".join(json.dumps({"value_base64": base64.b64encode(value).decode()}) + "\n" for value in values)
    cluster.stele("produce", topic, "--input", "json", stdin=lines)


def bytes_of(row: dict[str, Any], name: str = "value") -> bytes | None:
    """A key or a value that `stele consume -o json` has printed."""
    if f"{name}_base64" in row:
        return base64.b64decode(row[f"{name}_base64"])
    return None if row[name] is None else row[name].encode()


def read_rows(cluster: Any, topic: str, *options: object) -> list[dict[str, Any]]:
    lines = cluster.stele("consume", topic, "-e", "-o", "json", *options).stdout.split("\n")
    return [json.loads(line) for line in lines[:-1]]
