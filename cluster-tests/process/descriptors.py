"""The cases of test_descriptors.sh. Usage: descriptors.py DIRECTORY_OF_THE_PROGRAMS [CASE...]"""

import contextlib
import json
import resource
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import wire

BIN = Path(sys.argv[1])
TIMEOUT_S = 60
cleanup = contextlib.ExitStack()


def spawn(command, **options):
    process = subprocess.Popen(command, text=True, **options)
    cleanup.callback(process.wait)
    cleanup.callback(process.kill)
    return process


def wait_for(what, condition):
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.02)


def records(first, count):
    return "".join(f"{number}\n" for number in range(first, first + count))


class Node:
    def __init__(self, limit, *options, listen="127.0.0.1:0"):
        self.dir = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.limit = limit
        self.command = ["prlimit", f"--nofile={limit}", BIN / "steled", "--data", self.dir / "data", "--listen", listen]
        self.command += ["--set", "num.network.threads=2", "--set", "log.flush.offset.checkpoint.interval.ms=200"]
        self.command += options
        cleanup.push(lambda failure, *_: failure and print(self.log()[-1500:]))
        self.start()

    def start(self):
        with open(self.dir / "out", "w") as out, open(self.dir / "log", "a") as log:
            self.process = spawn(self.command, stdout=out, stderr=log)

    def log(self):
        return (self.dir / "log").read_text()

    def wait_for(self, what, condition):
        wait_for(what, lambda: self.process.poll() is not None or condition())
        assert self.process.poll() is None, f"the node exited with code {self.process.returncode}"

    def ready(self):
        self.wait_for("the ready line", (self.dir / "out").read_text)
        self.address = (self.dir / "out").read_text().split()[1]
        return self

    def stele(self, *arguments, text=None):
        command = [BIN / "stele", *arguments, "-b", self.address]
        return subprocess.check_output(command, input=text, text=True, timeout=TIMEOUT_S)

    def set_limit(self, limit):
        resource.prlimit(self.process.pid, resource.RLIMIT_NOFILE, (limit, self.limit))

    def flood(self, count, hello):
        sockets = []
        for _ in range(count):
            sockets.append(cleanup.enter_context(wire.connect(self.address, wait=TIMEOUT_S)))
            if hello:
                sockets[-1].sendall(wire.HELLO_FRAME)
                self.last_response = wire.read_answer(sockets[-1])
        return sockets

    def stop(self):
        self.process.terminate()
        assert self.process.wait(TIMEOUT_S) == 0, "the stop was not clean"
        assert "offline" not in self.log()


class Producer:
    """Stays connected to topic t, in which nearly every batch rolls a segment."""

    def __init__(self, node, *topic_options):
        node.stele("topic", "create", "t", "-c", "segment.bytes=4000", *topic_options)
        self.node, self.sent, self.report = node, 0, node.dir / "acks"
        self.report.touch()
        command = [BIN / "stele", "produce", "t", "-b", node.address, "--report", self.report]
        self.process = spawn(command, stdin=subprocess.PIPE)
        self.write(1)

    def send(self):
        print(records(self.sent, 200), end="", file=self.process.stdin, flush=True)
        self.sent += 200

    def wait(self):
        self.node.wait_for("acknowledgements", lambda: self.report.read_text().count("\n") == self.sent)

    def write(self, batches):
        for _ in range(batches):
            self.send()
            self.wait()

    def finish(self):
        self.process.stdin.close()
        assert self.process.wait(TIMEOUT_S) == 0
        assert self.node.stele("consume", "t", "--to", "end") == records(0, self.sent)


def limit_too_low():
    node = Node(64)
    wait_for("the verdict", lambda: node.process.poll() is not None or (node.dir / "out").read_text())
    assert node.process.poll() == 1
    assert "limit of 64 is too low" in node.log()
    assert not (node.dir / "data").exists()


def idle_connections():
    node = Node(256).ready()
    producer = Producer(node)
    began = time.monotonic()
    sockets = node.flood(260, hello=False)
    producer.write(5)
    with contextlib.suppress(ConnectionResetError):
        raise AssertionError(f"a reset was due, but it got {sockets[-1].recv(1)!r}")
    sockets += node.flood(1, hello=True)
    assert b"file descriptor limit" in node.last_response
    assert 1 <= node.log().count("limit of 256 allows") <= 1 + time.monotonic() - began
    for sock in sockets:
        sock.close()
    producer.finish()
    node.stop()
    assert "Too many open files" not in node.log()


def many_partitions():
    """Appends, flushes and one fetch each want more files than the limit allows."""
    node = Node(256).ready()
    node.stele("topic", "create", "t", "-p", "300", "-c", "flush.before.ack=true")
    node.stele("produce", "t", "-K", ":", text="".join(f"{number}:{number}\n" for number in range(3000)))
    assert sorted(map(int, node.stele("consume", "t", "--to", "end").split())) == list(range(3000))
    node.stop()
    assert "Too many open files" not in node.log()


def written_files_stay_open():
    """The default share of log files is a quarter of the limit, which has room for all 1,200."""
    node = Node(8000).ready()
    node.stele("topic", "create", "t", "-p", "1200")
    node.stele("produce", "t", "-K", ":", text="".join(f"{number}:{number}\n" for number in range(20000)))
    names = []
    for link in Path(f"/proc/{node.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            names.append(str(link.readlink()))
    assert sum("/t-" in name and name.endswith(".log") for name in names) >= 1200
    node.stop()


def many_unsynced_segments():
    node = Node(256).ready()
    producer = Producer(node)
    producer.write(100)
    node.stele("config", "set", "--topic", "t", "flush.before.ack=true")
    producer.write(1)
    producer.finish()
    node.stop()
    assert "Too many open files" not in node.log()


def limit_lowered_below_use():
    node = Node(1024).ready()
    producer = Producer(node)
    sockets = node.flood(300, hello=True)
    node.set_limit(256)
    assert sockets[-1].recv(1) == b""
    producer.write(5)
    for sock in sockets:
        sock.close()
    producer.finish()
    node.stop()


def no_descriptors():
    node = Node(256).ready()
    producer = Producer(node, "-c", "flush.before.ack=true")
    node.set_limit(3)
    producer.send()
    node.wait_for("the warning", lambda: "Too many open files (process limit 3)" in node.log())
    node.set_limit(256)
    producer.wait()
    producer.finish()
    node.stop()


def cluster():
    with contextlib.ExitStack() as held:
        servers = [held.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
        peers = [f"127.0.0.1:{server.getsockname()[1]}" for server in servers]
    nodes = [Node(256, "--peers", ",".join(peers), "--node", str(k + 1), listen=peers[k]) for k in range(3)]
    for node in nodes:
        node.ready()
    return nodes


def isr_size(node):
    return len(json.loads(node.stele("topic", "describe", "t", "-o", "json"))["topics"][0]["partitions"][0]["isr"])


def peer_returns_during_flood():
    first, second, third = cluster()
    producer = Producer(first, "-r", "3")
    third.stop()
    producer.write(3)
    for node in first, second:
        node.flood(260, hello=False)
    third.start()
    third.ready()
    producer.write(3)

    def log_bytes(node):
        return sum(path.stat().st_size for path in node.dir.glob("data/t-0/*.log"))

    third.wait_for("the replica to catch up", lambda: log_bytes(third) == log_bytes(first))


def election_without_descriptors():
    """A node that cannot write its vote or its checkpoints waits, and then rejoins."""
    first, second, third = cluster()
    producer = Producer(first, "-r", "3")
    first.set_limit(3)
    for node in second, third:
        node.process.kill()
        node.process.wait()
    producer.send()
    for node in second, third:
        node.start()
    for node in second, third:
        node.ready()
    first.wait_for("the warning", lambda: "Too many open files" in first.log())
    first.set_limit(256)
    producer.wait()
    first.wait_for("a full ISR", lambda: isr_size(first) == 3)
    producer.finish()


CASES = [
    limit_too_low,
    idle_connections,
    many_partitions,
    written_files_stay_open,
    many_unsynced_segments,
    limit_lowered_below_use,
    no_descriptors,
    peer_returns_during_flood,
    election_without_descriptors,
]

if __name__ == "__main__":
    for case in [{case.__name__: case for case in CASES}[name] for name in sys.argv[2:]] or CASES:
        with cleanup:
            case()
        print(f"descriptors: {case.__name__} passed", flush=True)
