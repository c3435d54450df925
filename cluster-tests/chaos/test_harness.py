"""Tests the harness itself: a fault that has no effect would let every other test pass."""

import errno
import resource
import subprocess
import sys
import time
from pathlib import Path

from harness import CLIENTS, Cluster, Failure, Feature, Node, run_test, wait_for
from harness.common import run

DAY = 86400


def signals_and_limits(cluster: Cluster) -> None:
    cluster.create_topic("t")
    cluster.stele("produce", "t", stdin="a\nb\n")
    node = cluster.leader("t")
    node.pause()
    assert Path(f"/proc/{node.pid}/stat").read_text().split()[2] == "T"
    node.resume()
    assert node.get("/healthz")[0] == 200
    previous = node.limit(resource.RLIMIT_NOFILE, 500)
    assert node.limit(resource.RLIMIT_NOFILE, previous) == 500
    node.stop()
    cluster.start()
    cluster.replace_disk(node)
    new = cluster.replace_node(node)
    assert new.id in cluster.partitions()["t", 0]["isr"] and node.id not in cluster.node_ids()
    assert cluster.stele("consume", "t", "--to", "end").stdout == "a\nb\n"


def clock_and_disk(cluster: Cluster) -> None:
    node = cluster[1]
    node.preload.shift_clock(DAY)
    shifted = run("env", *(f"{name}={value}" for name, value in node.preload.environment.items()), "date", "+%s")
    assert int(shifted.stdout) > time.time() + DAY / 2
    node.preload.shift_clock(0)

    cluster.create_topic("t")
    node.preload.hang_disk()
    producer = cluster.spawn(cluster.command("produce", "t"), stdin=subprocess.PIPE)
    assert producer.stdin is not None
    producer.stdin.write(b"a\n")
    producer.stdin.close()
    wait_for("a blocked call", node.preload.affected_calls)
    assert (node.data / "t-0" / f"{0:020}.log").stat().st_size == 0 and producer.poll() is None
    node.preload.heal_disk()
    assert producer.wait(60) == 0

    node.preload.fail_disk("sync")
    cluster.spawn(cluster.command("topic", "create", "u"), stderr=subprocess.DEVNULL)
    assert node.wait_exit() == 4


def volume(cluster: Cluster) -> None:
    volume = cluster[1].volume
    synced, unsynced = volume.path / "synced", volume.path / "unsynced"
    volume.fill()
    assert fails_with(errno.ENOSPC, synced)
    volume.release()
    synced.write_text("kept")
    run("sync", synced, volume.path)
    unsynced.write_text("lost")
    volume.crash()
    assert fails_with(errno.EIO, volume.path / "late")
    volume.remount()
    assert synced.read_text() == "kept"
    assert not unsynced.exists() or unsynced.read_text() != "lost"


def fails_with(number: int, path: Path) -> bool:
    try:
        path.write_bytes(bytes(1 << 20))
    except OSError as error:
        return error.errno == number
    return False


def network(cluster: Cluster) -> None:
    one, two = cluster[1], cluster[2]
    echo = """
import socket
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", 9))
print("listening", flush=True)
while True:
    print(udp.recv(100).decode(), flush=True)
"""
    listeners = {
        node: cluster.spawn([*node.prefix, sys.executable, "-c", echo], stdout=subprocess.PIPE, text=True)
        for node in (one, two)
    }

    def send(source: Node | None, target: Node, text: str) -> None:
        host = target.address.split(":")[0]
        run(*(source.prefix if source else []), "bash", "-c", f"printf {text} >/dev/udp/{host}/9", check=False)

    def receive(node: Node) -> str:
        output = listeners[node].stdout
        assert output is not None
        return str(output.readline().strip())

    assert receive(one) == receive(two) == "listening"
    cluster.network.block([one.id, CLIENTS], [two.id])
    send(one, two, "blocked")
    send(None, two, "blocked")
    send(two, one, "reverse")
    assert receive(one) == "reverse"
    cluster.network.heal()
    send(one, two, "healed")
    assert receive(two) == "healed" and cluster.network.affected_packets() == 2

    cluster.network.delay(one.id, 0.3)
    sent = time.monotonic()
    send(one, two, "delayed")
    assert receive(two) == "delayed" and time.monotonic() - sent >= 0.3


def killed_harness(programs: str) -> None:
    def machine() -> list[str]:
        commands = ["nft list ruleset", "cat /proc/sys/net/ipv4/ip_forward", "ip -o link"]
        return [run(*command.split(), check=False).stdout for command in commands]

    before = machine()
    with subprocess.Popen([sys.executable, __file__, programs, "victim"], stdout=subprocess.PIPE, text=True) as victim:
        assert victim.stdout is not None
        line = victim.stdout.readline().strip()
        if not line.startswith("/run/"):
            print(line, victim.stdout.read().strip())
            sys.exit(victim.wait() or 1)
        work = Path(line)

        def is_left() -> bool:
            files = [*Path("/proc").glob("[0-9]*/cmdline"), *Path("/sys/block").glob("loop*/loop/backing_file")]
            return any(work.name in read(file) for file in files)

        assert is_left()
        victim.kill()
    wait_for("the end of the nodes and loop devices", lambda: not is_left())
    assert not work.exists() and machine() == before
    print("ok: killed_harness")


def read(path: Path) -> str:
    try:
        return path.read_text(errors="replace")
    except OSError:  # The process or the device is gone.
        return ""


def victim(cluster: Cluster) -> None:
    cluster[1].pause()
    cluster[2].preload.hang_disk()
    cluster.network.isolate(3)
    print(cluster.work, flush=True)
    time.sleep(60)
    raise Failure("nobody killed this process")


if sys.argv[2:] == ["victim"]:
    run_test(victim, features=Feature)
else:
    run_test(signals_and_limits)
    run_test(clock_and_disk, size=1, features=[Feature.PRELOAD])
    killed_harness(sys.argv[1] if len(sys.argv) > 1 else str(Path(__file__).resolve().parents[2] / "build/bin"))
    run_test(volume, network, size=2, features=[Feature.VOLUMES, Feature.NETWORK], start=False)
