"""A TCP proxy on the loopback interface that makes a local object store look distant, or down."""

import multiprocessing
import re
import select
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

BUFFER_BYTES = 1 << 20
REQUEST = re.compile(rb"[A-Z]+ /\S*")


class SlowStore:
    """Each response begins `delay_s` late, and then flows at full speed."""

    def __init__(self, cleanup: ExitStack, store_port: int, delay_s: float, log: Path) -> None:
        context = multiprocessing.get_context("fork")
        self.store_port, self.delay_s, self.log = store_port, delay_s, log
        self.is_logging = context.Event()
        self.is_up = context.Event()
        self.is_up.set()
        with socket.create_server(("127.0.0.1", 0), backlog=1024) as listener:
            self.url = f"http://127.0.0.1:{listener.getsockname()[1]}"
            process = context.Process(target=self.serve, args=(listener,), daemon=True)
            process.start()
        self.pid = process.pid or 0
        cleanup.callback(process.join)
        cleanup.callback(process.kill)

    @contextmanager
    def outage(self) -> Iterator[None]:
        """The store accepts connections, and neither reads nor responds."""
        self.is_up.clear()
        try:
            yield
        finally:
            self.is_up.set()

    def requests_during(self, seconds: float) -> list[str]:
        """The first line of each request."""
        self.log.write_text("")
        self.is_logging.set()
        time.sleep(seconds)
        self.is_logging.clear()
        return self.log.read_text().splitlines()

    def serve(self, listener: socket.socket) -> None:
        while True:
            threading.Thread(target=self.forward, args=(listener.accept()[0],), daemon=True).start()

    def forward(self, client: socket.socket) -> None:
        buffer = memoryview(bytearray(BUFFER_BYTES))
        has_request = False
        with suppress(OSError), client, socket.create_connection(("127.0.0.1", self.store_port)) as store:
            for each in (client, store):
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                source = select.select([client, store], [], [])[0][0]
                if has_request == (source is store):  # the direction changes
                    self.is_up.wait()
                    time.sleep(self.delay_s if source is store else 0)
                begins_request, has_request = source is client and not has_request, source is client
                if not (count := source.recv_into(buffer)):
                    return
                if begins_request and self.is_logging.is_set() and (line := REQUEST.match(buffer[:count])):
                    with self.log.open("ab") as log:
                        log.write(line[0] + b"\n")
                (store if source is client else client).sendall(buffer[:count])
