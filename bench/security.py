#!/usr/bin/env python3
"""Measures what TLS and ACLs cost one node, and prints Markdown tables. docs/dev/benchmarks.md has the method."""

import argparse
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

sys.dont_write_bytecode = True
from clusters import PORTS_PER_CLUSTER, Cluster, Kafka, SteleWithLibrdkafka, free_port_base
from harness import BIN, ROOT, BenchError, Result, cell, run, wait_for
from workloads import BULK_CPU, REQUEST_CPU, define_workloads, is_noisy, is_warm, jit_share

ACLS = 10000
ROWS = {"produce": BULK_CPU, "consume": BULK_CPU, "pipelined": REQUEST_CPU}


def create_keystore(directory: Path) -> list[str]:
    """Creates a self-signed certificate. Returns the settings for it, which are the same in both systems."""
    key, certificate, keystore = directory / "key.pem", directory / "ca.pem", directory / "keystore.pem"
    run(
        "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate,
        "-subj", "/CN=bench", "-addext", "subjectAltName=IP:127.0.0.1",
    )  # fmt: skip
    keystore.write_text(key.read_text() + certificate.read_text())
    return [
        "listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT",  # the clients' listener keeps its name
        "ssl.keystore.type=PEM",
        f"ssl.keystore.location={keystore}",
        "ssl.truststore.type=PEM",
        f"ssl.truststore.location={certificate}",
        "ssl.cipher.suites=TLS_AES_256_GCM_SHA384",
    ]


class Plain(SteleWithLibrdkafka):
    name = "Plaintext"


class Before(Plain):
    name = "Before"


class WithAcls(Plain):
    name = "ACLs"
    settings = (
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",  # until the topics have ACLs
    )

    def start(self) -> None:
        """One prefixed ACL allows the client. Half of the others are prefixed too, and all resemble its topics."""
        super().start()
        add = [str(BIN / "stele"), "-b", self.servers, "acl", "add", "--operation", "All"]
        own = [f"--topic={topic}" for topic in ROWS]
        wait_for("the node", lambda: run(*add, "--allow", "ANONYMOUS", "--prefixed", *own) is not None)
        for first in range(0, ACLS, 50):
            topics = [f"--topic={list(ROWS)[number % 3]}-{number}" for number in range(first, first + 50)]
            run(*add, "--allow", f"user{first}", *topics, *(["--prefixed"] if first % 100 else []))


class OverTls(Cluster):
    def load_command(self, topic: str, command: str, *arguments: str) -> list[str]:
        return ["env", f"BENCH_CA={self.dir / 'ca.pem'}", *super().load_command(topic, command, *arguments)]


class SteleOverTls(OverTls, Plain):
    name = "TLS"

    def start(self) -> None:
        self.settings = create_keystore(self.dir)
        super().start()


class KafkaOverTls(OverTls, Kafka):
    def start(self) -> None:
        self.SETTINGS = [*self.SETTINGS, *create_keystore(self.dir)]
        super().start()


def compare(systems: list[type[Cluster]], topics: list[str], options: argparse.Namespace) -> None:
    """Prints each system's CPU time, and the median over the rounds of its ratio to the first system's."""
    workloads = define_workloads(1, options.mb, 1)
    with ExitStack() as cleanup:
        work = Path(tempfile.mkdtemp(prefix="security.", dir=options.dir)).resolve()
        cleanup.callback(shutil.rmtree, work, ignore_errors=True)
        port = free_port_base()
        clusters = [system(work, port + index * PORTS_PER_CLUSTER, options) for index, system in enumerate(systems)]
        for cluster in clusters:
            cleanup.callback(cluster.kill_all)
            cluster.start()
            cluster.create("consume", 1)
            for _ in range(2):
                cluster.measure("consume", workloads["produce"])
            for topic in topics:
                warm_up = [cluster.run_round(workloads[topic], "warm-up")]
                deadline = time.monotonic() + options.warm_up
                while cluster.has_jit and not is_warm(warm_up) and not is_noisy(warm_up) and time.monotonic() < deadline:
                    warm_up.append(cluster.run_round(workloads[topic], "warm-up"))
        results: dict[tuple[str, Cluster], list[Result]] = {(t, c): [] for t in topics for c in clusters}
        for index in range(options.rounds):
            first = index % len(clusters)
            for topic in topics:
                for cluster in clusters[first:] + clusters[:first]:
                    results[topic, cluster].append(cluster.run_round(workloads[topic], f"round {index + 1}"))
    print(f"\n| Median (range); ratio | {' | '.join(cluster.name for cluster in clusters)} |")
    print("|---|" + "---:|" * len(clusters))
    for topic in topics:
        base, *others = ([workloads[topic].rows[ROWS[topic]](r) for r in results[topic, c]] for c in clusters)
        cells = [f"{cell(v)}; {statistics.median(a / b for a, b in zip(v, base, strict=True)):.2f}" for v in others]
        print(f"| {workloads[topic].title}: {ROWS[topic]} | {' | '.join([cell(base), *cells])} |")
    if clusters[0].has_jit:
        share = jit_share([result for topic in topics for result in results[topic, clusters[0]]])
        print(f"\nThe JIT compiler used {share:.1%} of Kafka's CPU time in the measured rounds.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("part", choices=("tls", "acls"), help="Stele beside Kafka over TLS, or with 10,000 ACLs beside without")
    add("--before", type=Path, metavar="STELED", help="with acls: also measure this older program")
    add("--rounds", type=int, default=9, help="measured rounds of each workload")
    add("--warm-up", type=int, default=60, metavar="SECONDS", help="limit for Kafka's warm-up of each workload")
    add("--mb", type=int, default=400, help="size of a produce round")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    parser.set_defaults(nodes=1, topic_config=[])
    options = parser.parse_args()
    if not (BIN / "bench_load").exists():
        raise BenchError(f"{BIN}/bench_load is missing; `make bench-programs` builds it")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if options.part == "tls":
        compare([KafkaOverTls, SteleOverTls], ["produce", "consume"], options)
    else:
        Before.program = options.before
        compare([Plain, WithAcls, *([Before] if options.before else [])], list(ROWS), options)


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"security.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
