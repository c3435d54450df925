"""See test_pauses.sh. The test ends each pause, so a slow machine only makes the pauses longer."""

import os
import re
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import product
from subprocess import DEVNULL, PIPE

from harness import run_test, wait_for
from harness.common import ROOT, require_programs, run

PAUSES = (0.1, float(os.environ.get("STELE_PAUSE_SECONDS", "12")))
# Two records fit into one fetch: a consumer has a record waiting in its first pause, and needs another fetch later.
VALUES = ["first", "b" * 600_000, "c" * 600_000]
WRAPPER = ROOT / "client/test/paused_next.c"
UNTIL_WOKEN = 1000


def build(cluster):
    require_programs("cc")
    top = cluster.steled.resolve().parent.parent
    library = next(path for path in (top / "lib/libstele.so", top / "release/lib/libstele.so") if path.exists())
    flags = ["-I", ROOT / "client", library, f"-Wl,-rpath,{library.parent}", "-pthread"]
    flags += [f"-Wl,--wrap={name}" for name in re.findall(r"^WRAP\((\w+)", WRAPPER.read_text(), re.MULTILINE)]
    sources = list((ROOT / "client/examples").glob("*.c"))
    for source in sources:
        run("cc", source, WRAPPER, *flags, "-o", cluster.work / source.stem)
    return [source.stem for source in sources]


def stored(cluster, topic):
    return cluster.stele("consume", topic, "-e", "-X", "isolation.level=read_committed").stdout.splitlines()


def column(cluster, group, field):
    return [row[field] for row in cluster.json("group", "describe", group)["groups"][0]["partitions"]]


class Example:
    """One run of an example. Its name is also that of its group and its output topic."""

    def __init__(self, cluster, program, pause=0, has_thread=True, name=None):
        self.cluster, self.program, self.pause, self.has_thread = cluster, program, pause, has_thread
        self.name = name or f"{program}-{pause * 1000:.0f}ms-{'thread' if has_thread else 'no-thread'}"
        self.out, self.err = (cluster.work / f"{self.name}.{suffix}" for suffix in ("out", "err"))
        self.err.touch()

    def start(self, *arguments, awaited=0, stdin=PIPE, stdout=None):
        env = {name: value for name, value in os.environ.items() if name != "STELE_IO_THREAD"}
        env |= {"AWAITED_RECORDS": str(awaited)} | ({} if self.has_thread else {"STELE_IO_THREAD": "false"})
        command = [self.cluster.work / self.program, self.cluster.bootstrap, *arguments]
        with self.out.open("w") as out, self.err.open("w") as err:
            self.process = self.cluster.spawn(command, stdin=stdin, stdout=stdout or out, stderr=err, env=env, text=True)

    def write(self, line):
        print(line, file=self.process.stdin, flush=True)

    def wait_for_pause(self, number):
        wait_for(f"pause {number}", lambda: self.err.read_text().count("paused\n") >= number)

    def pause_twice(self, during=None):
        for number in (1, 2):
            self.wait_for_pause(number)
            time.sleep(self.pause)
            if during:
                during(number)
            self.write("")
        self.process.stdin.close()

    def values(self):
        return [line.split()[-1] for line in self.out.read_text().split("\n")[:-1]]

    def wait(self):
        assert self.process.wait(60) == 0

    def stop(self):
        self.process.terminate()
        self.wait()


def check_producer(example):
    cluster, topic, lines = example.cluster, example.name, ["one", "two", "three"]
    cluster.stele("topic", "create", topic, "-p", 1)
    example.start(topic)
    for count in (1, 2):
        example.write(lines[count - 1])
        time.sleep(example.pause)
        if example.has_thread or example.program == "own_loop":
            wait_for("a record during the pause", lambda n=count: stored(cluster, topic) == lines[:n], interval=0.5)
    example.write(lines[-1])
    example.process.stdin.close()
    example.wait()
    assert stored(cluster, topic) == lines


def check_consumer(example):
    example.start("input", awaited=len(VALUES))
    example.pause_twice()
    example.wait()
    assert example.values() == VALUES


def check_member(example):
    example.start("input", example.name, awaited=UNTIL_WOKEN)
    example.pause_twice()
    wait_for("a commit", lambda: column(example.cluster, example.name, "offset") == [len(VALUES)], interval=1)
    example.stop()
    assert example.values() == VALUES and not re.search("^lost", example.err.read_text(), re.MULTILINE)


def check_copier(example):
    cluster, name = example.cluster, example.name
    cluster.stele("topic", "create", name, "-p", 1)
    example.start("input", name, name, name, "--stop-at-end")
    example.pause_twice()
    example.wait()
    wait_for("the copy", lambda: stored(cluster, name) == VALUES, interval=0.5)
    wait_for("its offset", lambda: column(cluster, name, "offset") == [len(VALUES)], interval=0.5)


def check_worker(example):
    cluster, group = example.cluster, example.name

    def wait_for_accepts(count):
        wait_for(f"{count} accepts", lambda: column(cluster, group, "lag_records") == [len(VALUES) - count], interval=0.5)

    cluster.stele("config", "set", "--group", group, "share.auto.offset.reset=earliest")
    example.start(group, "input", awaited=UNTIL_WOKEN)
    example.pause_twice(during=wait_for_accepts)
    wait_for_accepts(len(VALUES))
    example.stop()
    assert example.values() == VALUES and example.out.read_text().count("delivery 1:") == len(VALUES)
    assert column(cluster, group, "failed") == [0]


def check_rebalance(first):
    """A second pool joins while all workers of the first are blocked on a full pipe. No record is processed twice."""
    cluster, name, partitions = first.cluster, first.name, range(4)
    second, sent = Example(cluster, "pool", name="second-pool"), []

    def send(size):
        for partition in partitions:
            sent.append(str(partition) * size)
            cluster.stele("produce", name, "-p", partition, stdin=sent[-1])

    cluster.stele("topic", "create", name, "-p", len(partitions))
    send(600_000)
    first.start(name, name, stdin=DEVNULL, stdout=PIPE)
    first.wait_for_pause(len(partitions))
    second.start(name, name, stdin=DEVNULL)
    wait_for("the revocation", lambda: "revoking" in first.err.read_text())
    time.sleep(first.pause)
    assert 1 not in column(cluster, name, "offset")
    with first.out.open("w") as out:
        reader = cluster.spawn(["cat"], stdin=first.process.stdout, stdout=out)
    send(1)
    wait_for("all commits", lambda: column(cluster, name, "offset") == [2] * len(partitions), interval=1)
    first.stop()
    second.stop()
    assert reader.wait(60) == 0 and second.values() and sorted(first.values() + second.values()) == sorted(sent)


CHECKS = {
    "produce": check_producer,
    "own_loop": check_producer,
    "consume": check_consumer,
    "consume_group": check_member,
    "pool": check_member,
    "copy_once": check_copier,
    "worker": check_worker,
}


def examples_with_pauses(cluster):
    cases = product(build(cluster), PAUSES, (True, False))
    checks = {Example(cluster, *case): CHECKS[case[0]] for case in cases}
    checks[Example(cluster, "pool", max(PAUSES), name="first-pool")] = check_rebalance
    cluster.create_topic("input")
    for value in VALUES:
        cluster.stele("produce", "input", stdin=value)
    with ThreadPoolExecutor(len(checks)) as threads:
        results = {example: threads.submit(check, example) for example, check in checks.items()}
    for example, result in results.items():
        if result.exception():
            print(f"FAILED: {example.name}: {result.exception()!r}\n{example.err.read_text()[-2000:]}")
    for result in results.values():
        result.result()


SETTINGS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
run_test(examples_with_pauses, size=1, settings=SETTINGS)
