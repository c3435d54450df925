"""The main function of a process test."""

import sys
import traceback
from collections.abc import Callable, Iterable
from pathlib import Path

from . import sandbox
from .cluster import Cluster, Feature
from .common import ROOT, Unavailable

SKIPPED = 77


def run_test(
    *tests: Callable[[Cluster], None],
    size: int = 3,
    settings: dict[str, object] | None = None,
    features: Iterable[Feature] = (),
    start: bool = True,
) -> None:
    """Runs each test on a new cluster, which is healthy unless `start` is false. Returns only if all pass.

    The first command-line argument is the directory of the programs, build/bin by default. If a test raises an
    exception, or a node crashes, this prints the end of the nodes' logs and exits with 1. If the machine lacks a
    feature, it exits with 77.
    """
    programs = Path(sys.argv[1]) if len(sys.argv) > 1 else ROOT / "build/bin"
    features = set(features)
    try:
        if features & {Feature.NETWORK, Feature.VOLUMES}:
            sandbox.enter()
        sandbox.exit_on_stop_signals()
        for test in tests:
            with Cluster(programs, size, settings, features) as cluster:
                _run_one(test, cluster, start)
            print(f"ok: {test.__name__}", flush=True)
    except Unavailable as reason:
        print(reason)
        sys.exit(SKIPPED)


def _run_one(test: Callable[[Cluster], None], cluster: Cluster, start: bool) -> None:
    try:
        if start:
            cluster.start()
        test(cluster)
        for node in cluster.members:
            assert node.own_exit() is None, f"{node} exited with {node.own_exit()}; if that is right, call wait_exit"
    except Unavailable:
        raise
    except Exception:  # noqa: BLE001 - any error fails the test, with the nodes' logs
        for node in cluster.members:
            print(f"--- {node}", *node.log_text().splitlines()[-15:], sep="\n")
        print(f"FAILED: {test.__name__}\n{traceback.format_exc()}")
        sys.exit(1)
