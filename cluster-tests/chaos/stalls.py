"""Measures the longest gap in acks=all writes and offset commits under single faults, on Stele and on Kafka.

It needs root. Progress goes to standard error, and the table to standard output.
"""

import argparse
import contextlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, fields
from pathlib import Path

import stall_products as products
from harness import Cluster, Failure, Feature, Node, Unavailable, sandbox, wait_for
from harness.common import ROOT
from stall_probes import TOPIC, Probe, large_records, start_probes
from workload import find_library

PRODUCTS = ("Stele", "Kafka")
HOLD_S = 14
AFTER_S = 2  # measured beyond the return of the last replica
Row = dict[str, str]


@dataclass(frozen=True)
class Scene:
    cluster: Cluster
    controller: Node
    a: Node  # the two other nodes
    b: Node


Steps = Iterator[None]


def link(scene: Scene) -> Steps:
    """The link between two nodes is cut"""
    scene.cluster.network.partition([scene.a.id], [scene.b.id])
    yield


def one_way_link(scene: Scene) -> Steps:
    """The same in one direction"""
    scene.cluster.network.block([scene.a.id], [scene.b.id])
    yield


def controller_link(scene: Scene) -> Steps:
    """The link between a node and the controller is cut"""
    scene.cluster.network.partition([scene.a.id], [scene.controller.id])
    yield


def isolate(scene: Scene) -> Steps:
    """A node is cut off from the other nodes"""
    scene.cluster.network.partition([scene.a.id], [scene.b.id, scene.controller.id])
    yield


def isolate_controller(scene: Scene) -> Steps:
    """The controller is cut off from the other nodes"""
    scene.cluster.network.partition([scene.controller.id], [scene.a.id, scene.b.id])
    yield


def closed_port(scene: Scene) -> Steps:
    """A node connects to the others, but nobody reaches its port"""
    scene.cluster.network.close_port(scene.a.address)
    yield


def mtu(scene: Scene) -> Steps:
    """A node's large packets to the other nodes are lost"""
    scene.cluster.network.lose_large(scene.a.id)
    with large_records():
        yield


def forgotten_connections(scene: Scene) -> Steps:
    """A firewall forgets all connections between nodes"""
    scene.cluster.network.forget_connections()
    yield


def freeze(scene: Scene) -> Steps:
    """A node is frozen"""
    scene.a.pause()
    yield
    scene.a.resume()


def freeze_controller(scene: Scene) -> Steps:
    """The controller is frozen"""
    scene.controller.pause()
    yield
    scene.controller.resume()


def slow_syncs(scene: Scene) -> Steps:
    """Every sync takes 700 ms, and the controller is killed"""
    for node in scene.cluster.nodes:
        node.preload.slow_syncs(0.7)
    scene.controller.kill()
    yield
    for node in scene.cluster.nodes:
        node.preload.heal_disk()
    scene.controller.start(wait=False)


def flap(scene: Scene) -> Steps:
    """The link to the controller is cut for 3 s, six times"""
    for _ in range(6):
        scene.cluster.network.partition([scene.a.id], [scene.controller.id])
        time.sleep(3)
        scene.cluster.network.heal()
        time.sleep(3)
    yield


def busy(scene: Scene) -> Steps:
    """Eight busy loops for each CPU, and 5% of the packets between nodes are lost"""
    loops = [scene.cluster.spawn(["sh", "-c", "while :; do :; done"]) for _ in range(8 * len(os.sched_getaffinity(0)))]
    scene.cluster.network.lose(5)
    yield
    for loop in loops:
        loop.kill()


def by_name(*functions: Callable[[Scene], Steps]) -> dict[str, Callable[[Scene], Steps]]:
    return {function.__name__.replace("_", "-"): function for function in functions}


USUAL = by_name(link, one_way_link, controller_link, isolate, isolate_controller, freeze, freeze_controller, slow_syncs)
USUAL |= by_name(closed_port, mtu, forgotten_connections)
FAULTS = USUAL | by_name(flap, busy)


def gap(probes: list[Probe], start: float, end: float) -> str:
    seconds, is_open = max(probe.longest_gap(start, end) for probe in probes)
    return f"> {seconds:.0f}" if is_open and seconds >= 3 else f"{seconds:.1f}"


def wait_for_probes(probes: list[Probe]) -> None:
    now = time.monotonic()
    wait_for("every client", lambda: all(probe.works_since(now) for probe in probes), timeout=120)


def measure(cluster: Cluster, probes: dict[str, list[Probe]], name: str, hold_s: float) -> Row:
    everyone = [probe for each in probes.values() for probe in each]
    products.balance(cluster)
    wait_for_probes(everyone)
    controller = products.find_controller(cluster)
    scene = Scene(cluster, controller, *cluster.others(controller))
    epochs = sum(state.leader_epoch for state in products.partition_states(scene.b))
    start, smallest_isr = time.monotonic(), 3
    with contextlib.contextmanager(FAULTS[name])(scene):
        while time.monotonic() < start + hold_s:
            with contextlib.suppress(Failure):
                smallest_isr = min(smallest_isr, *(len(state.isr) for state in products.partition_states(scene.b)))
            time.sleep(0.25)
        healed = time.monotonic()
    cluster.network.heal()
    wait_for("every replica", lambda: products.is_whole(cluster), timeout=120, interval=0.25)
    time.sleep(AFTER_S)
    wait_for_probes(everyone)
    row = {title: gap(each, start, healed) for title, each in probes.items()}
    row["Writes after it"] = gap(probes["Writes"], healed, time.monotonic())
    row["Leader changes"] = str(sum(state.leader_epoch for state in products.partition_states(scene.b)) - epochs)
    row["Smallest ISR"] = str(smallest_isr)
    return row


def measure_product(options: argparse.Namespace) -> None:
    """Prints a line of JSON for each fault. The clients' threads cannot be stopped, so it ends the process."""
    is_stele = options.inside == "Stele"
    os.environ["STELE_LIBRARY"] = str(find_library(options.programs)) if is_stele else ""
    sandbox.enter()
    sandbox.exit_on_stop_signals()
    with Cluster(options.programs, 3, products.SETTINGS, [Feature.NETWORK, Feature.PRELOAD]) as cluster:
        if not is_stele:
            cluster.nodes[:] = cluster.all_nodes[:] = [
                products.KafkaNode(**{field.name: getattr(node, field.name) for field in fields(node)})
                for node in cluster.nodes
            ]
        for node in cluster.nodes:
            node.start(wait=False)
        products.create_topic(cluster, TOPIC)
        probes = start_probes(cluster.bootstrap, has_native=is_stele)
        wait_for_probes(probes["Commits"])
        for name in options.faults:
            row = measure(cluster, probes, name, options.hold)
            print(f"{options.inside}, {name}: {row}", file=sys.stderr, flush=True)
            print(json.dumps(row), flush=True)
    os._exit(0)


def print_table(faults: list[str], rows: dict[str, list[Row]]) -> None:
    titles = list(dict.fromkeys(title for each in rows.values() for title in each[0]))
    print(f"Seconds; each cell is {' / '.join(rows)}.\n\n| Fault | {' | '.join(titles)} |")
    print("|---" * (len(titles) + 1) + "|")
    for index, name in enumerate(faults):
        cells = (" / ".join(each[index][title] for each in rows.values() if title in each[index]) for title in titles)
        print(f"| {FAULTS[name].__doc__} | {' | '.join(cells)} |")


def main() -> int:
    parser = argparse.ArgumentParser(prog="faults.sh", description=__doc__)
    add = parser.add_argument
    add("--only", choices=[product.lower() for product in PRODUCTS], help="one product (both)")
    add("--faults", nargs="+", choices=FAULTS, default=list(USUAL), help="(all but flap and busy)")
    add("--hold", type=float, default=HOLD_S, metavar="SECONDS", help=f"how long a fault lasts ({HOLD_S})")
    add("--programs", type=Path, default=ROOT / "build/release/bin", metavar="DIR", help="(build/release/bin)")
    add("--inside", choices=PRODUCTS, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        try:
            measure_product(options)
        except (Failure, Unavailable) as reason:
            print(f"faults.sh: {options.inside}: {reason}", file=sys.stderr, flush=True)
            os._exit(1)
    rows = {}
    for product in (each for each in PRODUCTS if options.only in (None, each.lower())):
        if product == "Kafka":
            products.install_kafka()
        done = subprocess.run([sys.executable, *sys.argv, "--inside", product], stdout=subprocess.PIPE, check=False)
        if done.returncode != 0:
            return 1
        rows[product] = [json.loads(line) for line in done.stdout.splitlines()]
    print_table(options.faults, rows)
    return 0


if __name__ == "__main__":
    sys.exit(main())
