#!/usr/bin/env python3
"""Measures what one data shard carries, and what more shards cost, on three nodes. Prints Markdown tables.

It needs only steled and stele, and an idle machine. docs/dev/benchmarks.md has the method.
"""

import argparse
import signal
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

sys.dont_write_bytecode = True
from clusters import Stele, free_port_base
from harness import BIN, ROOT, BenchError, Result, cell, log, run, wait_for
from security import create_keystore

BURST_RECORDS, KEYED_PARTITIONS, BULK_PARTITIONS = 20, 100, 6
VALUE = "x" * 1000


@contextmanager
def start(program: Path, shards: int, has_tls: bool, options: argparse.Namespace) -> Iterator[tuple[Stele, list[str]]]:
    """Yields a new cluster, and the start of a stele command for it."""
    with tempfile.TemporaryDirectory(prefix="shards.", dir=options.dir) as work, ExitStack() as cleanup:
        cluster = Stele(Path(work).resolve(), free_port_base(), options)
        cluster.program = program
        cluster.settings = [f"num.network.threads={shards}", *(create_keystore(cluster.dir) if has_tls else [])]
        cleanup.callback(cluster.kill_all)
        cluster.start()
        tls = ["-X", "security.protocol=SSL", "-X", f"ssl.ca.location={cluster.dir / 'ca.pem'}"] if has_tls else []
        yield cluster, [str(BIN / "stele"), "-b", cluster.servers, *tls]


def create_topic(stele: list[str], partitions: int) -> None:
    create = "topic", "create", "t", "-p", str(partitions), "-r", "3", "--if-missing"
    wait_for("the topic", lambda: run(*stele, *create) is not None)


def counters(cluster: Stele) -> Result:
    cpu = cluster.thread_cpu()
    names, values = (line.split() for line in Path("/proc/net/snmp").read_text().splitlines() if line[:4] == "Tcp:")
    statuses = ((task / "status").read_text() for task, _ in cpu)
    return {
        "Node CPU, µs": 1e6 * sum(cpu.values()),
        "TCP segments": int(values[names.index("OutSegs")]),
        "Wake-ups": sum(int(text.split("\nvoluntary_ctxt_switches:")[1].split()[0]) for text in statuses),
    }


def measure_bulk(has_tls: bool, options: argparse.Namespace) -> Result:
    """Each byte is produced, replicated twice and consumed, so the nodes receive it three times and send it as often."""
    records = options.mb * 1000
    with start(BIN / "steled", 1, has_tls, options) as (cluster, stele):
        create_topic(stele, BULK_PARTITIONS)
        before = sum(cluster.thread_cpu().values())
        run(*stele, "bench", "produce", "t", "-n", str(records), "--size", str(len(VALUE)), "--batch", "262144")
        run(*stele, "bench", "consume", "t", "-n", str(records))
        seconds = sum(cluster.thread_cpu().values()) - before
    gigabytes = 3 * records * len(VALUE) / 1e9
    return {"CPU seconds per GB in and out": seconds / gigabytes, "Gbit/s in each direction": 8 * gigabytes / seconds}


def feed(producer: subprocess.Popen[bytes], seconds: int, bursts: int) -> None:
    """A burst makes one request to each node, as with a client that sends all its batches when one has lingered."""
    assert producer.stdin
    began = time.monotonic()
    for burst in range(bursts * seconds):
        time.sleep(max(began + burst / bursts - time.monotonic(), 0))
        producer.stdin.write("".join(f"{burst}-{k}:{VALUE}\n" for k in range(BURST_RECORDS)).encode())


def measure_keyed(program: Path, shards: int, options: argparse.Namespace) -> Result:
    per_second = options.bursts * BURST_RECORDS
    with start(program, shards, False, options) as (cluster, stele), ExitStack() as cleanup:
        create_topic(stele, KEYED_PARTITIONS)
        consume = "consume", "t", "--from", "beginning", "-n", str(per_second * (options.warm_up + options.seconds))
        consumer = subprocess.Popen([*stele, *consume], stdout=subprocess.DEVNULL)
        cleanup.callback(consumer.kill)
        produce = "produce", "t", "-K", ":", "-X", "linger.ms=1"
        producer = subprocess.Popen([*stele, *produce], stdin=subprocess.PIPE, bufsize=0)
        cleanup.callback(producer.kill)
        feed(producer, options.warm_up, options.bursts)
        before = counters(cluster)
        feed(producer, options.seconds, options.bursts)
        after = counters(cluster)
        producer.communicate(timeout=60)
        if producer.returncode != 0 or consumer.wait(60) != 0:
            raise BenchError("the producer or the consumer failed")
    return {f"{name} per record": (after[name] - before[name]) / per_second / options.seconds for name in after}


def print_table(title: str, results: list[tuple[str, Result]]) -> None:
    rows: dict[str, list[Result]] = defaultdict(list)
    for row, result in results:
        rows[row].append(result)
    columns = list(results[0][1])
    print(f"\n| {title} | {' | '.join(columns)} |\n|---|" + "---:|" * len(columns))
    for row, rounds in rows.items():
        print(f"| {row} | {' | '.join(cell([each[name] for each in rounds]) for name in columns)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--only", choices=["bulk", "keyed"], help="measure one of the two tables")
    add("--before", type=Path, metavar="STELED", help="also measure keyed traffic on this older program")
    add("--shards", type=int, nargs="+", default=[1, 2, 8], metavar="N", help="shard counts for keyed traffic")
    add("--rounds", type=int, default=3, help="each has a new cluster")
    add("--seconds", type=int, default=4, help="length of a keyed round")
    add("--bursts", type=int, default=100, help="of 20 keyed records, in each second")
    add("--warm-up", type=int, default=2, metavar="SECONDS", help="before a keyed round")
    add("--mb", type=int, default=300, help="megabytes of a bulk round")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    parser.set_defaults(nodes=3, topic_config=[])
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if options.only != "keyed":
        kinds = ["Plaintext", "TLS"] * options.rounds
        print_table("One shard", [(kind, measure_bulk(kind == "TLS", options)) for kind in kinds])
    if options.only != "bulk":
        programs = ({", before": options.before} if options.before else {}) | {"": BIN / "steled"}
        results = []
        for shards in options.shards * options.rounds:
            for label, program in programs.items():
                results.append((f"{shards}{label}", measure_keyed(program, shards, options)))
                log(str(results[-1]))
        print_table("Shards", results)


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"shards.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
