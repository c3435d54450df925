"""Measures how long running clients need to leave a frozen leader, and counts false failovers on a busy machine."""

import argparse
import os
import random
import statistics
import subprocess
import threading
import time
from pathlib import Path

from harness import Cluster, wait_for
from harness.common import ROOT


class Stream:
    """`stele produce` sends the time every 10 ms, and `stele consume` reads it back."""

    def __init__(self, cluster: Cluster, topic: str) -> None:
        self.producer = cluster.spawn(cluster.command("produce", topic), stdin=subprocess.PIPE, bufsize=0)
        self.consumer = cluster.spawn(cluster.command("consume", topic), stdout=subprocess.PIPE)
        self.records: list[tuple[float, float]] = []  # when each was sent and read
        self.stopped = threading.Event()
        self.writer = threading.Thread(target=self._write, daemon=True)
        self.writer.start()
        threading.Thread(target=self._read, daemon=True).start()

    def _write(self) -> None:
        assert self.producer.stdin is not None
        while not self.stopped.wait(0.01):
            self.producer.stdin.write(f"{time.monotonic()}\n".encode())

    def _read(self) -> None:
        assert self.consumer.stdout is not None
        for line in self.consumer.stdout:
            self.records.append((float(line), time.monotonic()))

    def first_read_after(self, moment: float) -> float:
        """When the consumer read the first record that was sent after `moment`."""
        wait_for("a new record", lambda: self.records and self.records[-1][0] > moment, interval=0.01)
        return next(read for sent, read in self.records if sent > moment)

    def close(self) -> None:
        self.stopped.set()
        self.writer.join()


def freeze_once(cluster: Cluster, stream: Stream, is_controller: bool) -> float:
    controller = cluster.controller()
    victim = controller if is_controller else cluster.others(controller)[0]
    replicas = ",".join(str(node.id) for node in [victim, *cluster.others(victim)])
    cluster.stele("partition", "reassign", "--wait", f"t/0={replicas}")
    cluster.stele("partition", "elect", "t/0", check=False)
    wait_for(f"{victim} to lead", lambda: cluster.leader("t") is victim)
    stream.first_read_after(time.monotonic() + random.uniform(1, 3))  # any phase of the heartbeats
    victim.pause()
    frozen = time.monotonic()
    gap = stream.first_read_after(frozen) - frozen
    victim.resume()
    cluster.wait_healthy()
    return gap


def count_false_failovers(cluster: Cluster, seconds: float) -> None:
    def fencings() -> int:
        return sum(node.log_text().count("is fenced") for node in cluster.nodes)

    before = fencings()
    assert before > 0, "the log does not show the fencings of the freezes"
    loops = 8 * len(os.sched_getaffinity(0))
    write = 'while :; do dd if=/dev/zero of="$0" bs=1M count=256 conv=fsync status=none; done'
    hogs = [cluster.spawn(["sh", "-c", "while :; do :; done"], start_new_session=True) for _ in range(loops)]
    hogs.append(cluster.spawn(["sh", "-c", write, cluster.work / "load"], start_new_session=True))
    time.sleep(seconds)
    for hog in hogs:
        os.killpg(hog.pid, 9)
    print(f"{loops} busy loops and a syncing writer for {seconds:g} s: {fencings() - before} nodes fenced")


def main() -> None:
    parser = argparse.ArgumentParser(prog="frozen.sh", description=__doc__)
    parser.add_argument("--rounds", type=int, default=10, help="freezes of each kind (10)")
    parser.add_argument("--busy-seconds", type=float, default=120, help="(120)")
    parser.add_argument("--programs", type=Path, default=ROOT / "build/bin", help="of steled and stele (build/bin)")
    options = parser.parse_args()
    with Cluster(options.programs) as cluster:
        cluster.start()
        cluster.create_topic("t")
        stream = Stream(cluster, "t")
        gaps: dict[bool, list[float]] = {False: [], True: []}
        for _ in range(options.rounds):
            for is_controller, values in gaps.items():
                values.append(freeze_once(cluster, stream, is_controller))
        for is_controller, values in gaps.items():
            role = "leader and controller" if is_controller else "leader"
            print(f"frozen {role}: median {statistics.median(values):.2f} s, longest {max(values):.2f} s")
        if options.busy_seconds > 0:
            count_false_failovers(cluster, options.busy_seconds)
        stream.close()


main()
