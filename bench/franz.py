"""Builds the franz-go programs, and runs bench_franz.go against a cluster."""

import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from clusters import Cluster
from harness import ROOT, TIMEOUT_S, BenchError, Result, run
from workloads import Workload

FRANZ_GO = "github.com/twmb/franz-go/pkg/kgo@v1.22.6"
LOAD = ROOT / "build/bench-go/bench_franz"


def build(program: Path) -> None:
    """Builds `program` from the Go file of that name in bench/."""
    module = program.with_suffix(".module")
    module.mkdir(parents=True, exist_ok=True)
    source = shutil.copy(ROOT / f"bench/{program.name}.go", module)
    (module / "go.mod").write_text("module bench\n")
    home = ROOT / "build/compat/gopath"
    env = os.environ | {"GOPATH": str(home), "GOCACHE": str(home / "cache"), "GOFLAGS": "-modcacherw"}
    run("go", "-C", module, "get", FRANZ_GO, env=env, timeout=None)
    run("go", "-C", module, "build", "-o", program, source, env=env, timeout=None)


@contextmanager
def connected_load(cluster: Cluster, **flags: str | float) -> Iterator[Callable[[], Result]]:
    """Starts bench_franz with these flags on a new topic, which stays, and waits until it is ready.

    Yields a function that runs the measured part and adds the servers' CPU seconds to its result.
    """
    cluster.topic_count += 1
    defaults: dict[str, str | float] = {
        "servers": cluster.servers,
        "topic": f"franz{cluster.topic_count}",
        "replicas": len(cluster.nodes),
        "configs": ",".join(cluster.topic_settings),
    }
    flags = defaults | flags
    command = ["timeout", str(4 * TIMEOUT_S), str(LOAD), *(f"-{name}={value}" for name, value in flags.items())]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:

        def read_line() -> str:
            assert client.stdout
            if text := client.stdout.readline():
                return str(text)
            raise BenchError(f"{' '.join(command)} failed with status {client.wait()}")

        def go() -> Result:
            print(file=client.stdin, flush=True)
            return dict(json.loads(read_line()))

        try:
            read_line()
            yield lambda: cluster.with_cpu(go)
        finally:
            client.terminate()


def run_round(cluster: Cluster, workload: Workload, phase: str) -> Result:
    flags = dict(argument.split("=") for argument in workload.arguments)
    configs = ",".join([*cluster.topic_settings, *workload.topic_settings])
    with connected_load(cluster, partitions=workload.partitions, configs=configs, **flags) as go:
        result = go()
    cluster.delete(f"franz{cluster.topic_count}", workload.partitions)
    return cluster.logged(workload, phase, result)
