#!/usr/bin/env python3
"""Measures what one record costs three nodes when a franz-go consumer tails it, and prints Markdown tables.

CPU time comes from /proc. System calls are counted with perf, which needs the right to use tracepoints.
Use an idle machine. If the median latency exceeds the time between two records, the nodes batch, and look cheaper.
"""

import argparse
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

sys.dont_write_bytecode = True
import franz
from clusters import Cluster, free_port_base
from harness import BIN, ROOT, BenchError, Result, log, number, run, wait_for
from security import Before, Plain

CPU_RATE, CALLS_RATE = 200, 100  # records per second
CALLS = ["epoll_wait", "read", "write", "recvmsg", "sendmsg", "pread64", "pwritev", "statx", "newfstatat", "openat", "close", "timerfd_settime"]
ALL_CALLS = "raw_syscalls:sys_enter"
LATENCY = "median latency, ms"


@contextmanager
def new_cluster(system: type[Cluster], options: argparse.Namespace) -> Iterator[Cluster]:
    """Each row has its own, so that it does not pay for the partitions of another."""
    with ExitStack() as cleanup:
        work = Path(tempfile.mkdtemp(prefix="tailing.", dir=options.dir)).resolve()
        cleanup.callback(shutil.rmtree, work, ignore_errors=True)
        cluster = system(work, free_port_base(), options)
        cleanup.callback(cluster.kill_all)
        cluster.start()
        probe = ["-b", cluster.servers, "topic", "create", "probe", "-p", "1", "-r", "3", "--if-missing"]
        wait_for("three nodes", lambda: run(BIN / "stele", *probe) is not None)
        yield cluster


def count_calls(cluster: Cluster, go: Callable[[], Result]) -> Result:
    """Returns the system calls per record: in all, and by name."""
    events = {ALL_CALLS: "all"} | {f"syscalls:sys_enter_{name}": name for name in CALLS}
    report = cluster.dir / "calls.csv"
    pids = ",".join(str(cluster.pid(node)) for node in cluster.nodes)
    command = ["perf", "stat", "-x,", "-o", str(report), "-e", ",".join(events), "-p", pids]
    command += ["--", "sh", "-c", "echo; read -r line"]  # perf counts for as long as this runs
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as perf:
        assert perf.stdout
        if not perf.stdout.readline():
            raise BenchError("perf cannot count system calls; run as root, or pass --calls without a value")
        result = go()
        perf.communicate("\n")
    rows = [line.split(",") for line in report.read_text().splitlines()]
    counts = {events[row[2]]: float(row[0]) / result["records"] for row in rows if len(row) > 2 and row[2] in events}
    return counts | {"other": counts["all"] - sum(counts[name] for name in CALLS), LATENCY: result["p50_ms"]}


def measure(system: type[Cluster], partitions: int, counts_calls: bool, options: argparse.Namespace) -> Result:
    rate = CALLS_RATE if counts_calls else CPU_RATE
    with (
        new_cluster(system, options) as cluster,
        franz.connected_load(cluster, partitions=partitions, rate=rate, duration=f"{options.seconds}s") as go,
    ):
        time.sleep(options.settle)
        result = count_calls(cluster, go) if counts_calls else go()
    log(f"{system.name}, {partitions} partitions: {', '.join(f'{k} {number(v)}' for k, v in result.items())}")
    return result


def print_table(title: str, columns: list[str], rows: dict[str, list[float]]) -> None:
    print(f"\n| {title} | {' | '.join(columns)} |")
    print("|---|" + "---:|" * len(columns))
    for label, values in rows.items():
        print(f"| {label} | {' | '.join(number(value) for value in values)} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--before", type=Path, metavar="STELED", help="also measure this older program")
    add("--cpu", type=int, nargs="*", default=[40, 4000], metavar="N", help="partition counts for CPU time")
    add("--calls", type=int, nargs="*", default=[1, 100, 1000], metavar="N", help="partition counts for system calls")
    add("--seconds", type=float, default=10, help="length of a measurement")
    add("--settle", type=float, default=6, metavar="SECONDS", help="pause before it, for the new topic's checkpoint")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    parser.set_defaults(nodes=3, topic_config=[])
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    franz.build(franz.LOAD)
    Plain.name, Before.program = "Stele", options.before
    systems: list[type[Cluster]] = [Before, Plain] if options.before else [Plain]

    cpu = {f"{n:,} partitions": [measure(system, n, False, options) for system in systems] for n in options.cpu}
    calls = {f"{system.name}, {n:,}": measure(system, n, True, options) for n in options.calls for system in systems}
    if cpu:
        rows = {label: [1e6 * r["server_cpu"] / r["records"] for r in results] for label, results in cpu.items()}
        first, last = next(iter(rows.values())), next(reversed(rows.values()))
        rows["Ratio"] = [many / few for few, many in zip(first, last, strict=True)]
        rows |= {f"{label}: {LATENCY}": [r["p50_ms"] for r in results] for label, results in cpu.items()}
        print_table(f"CPU µs per record at {CPU_RATE} records/s", [system.name for system in systems], rows)
    if calls:
        rows = {name: [result[name] for result in calls.values()] for name in ["all", *CALLS, "other", LATENCY]}
        print_table(f"System calls per record at {CALLS_RATE} records/s, by partitions", list(calls), rows)


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"tailing.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
