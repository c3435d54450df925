"""Runs three nodes with clients under a seeded schedule of faults, checks the history, and writes a report.

Exits with 0 if there is no anomaly, with 1 if there is one, and with 77 if there is none but a fault was skipped.
"""

import argparse
import importlib.util
import random
import secrets
import sys
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import cast

import checker
import gaps
import history
import report
import schedule
from faults import FAULTS
from harness import Cluster, Failure, Feature, Unavailable, sandbox, shape
from harness.common import ROOT
from harness.compose import ComposeCluster
from harness.release import RELEASES, build_steled
from harness.testing import SKIPPED
from history import Event, Injection
from runner import AUTHORIZER, SETTINGS, Runner
from workload import LIBRARIES, Workload, find_library

UPGRADE = "upgrade"  # It happens once, before the other faults.
ALL_FAULTS = [UPGRADE, *FAULTS]
FAULT_FEATURES = {Feature.NETWORK, Feature.VOLUMES, Feature.PRELOAD}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run.sh", description=__doc__, epilog=f"faults: {', '.join(ALL_FAULTS)}")
    add = parser.add_argument
    add("--seed", type=int, default=random.randrange(1_000_000), help="of the schedule and the records (random)")
    add("--seconds", type=float, help="begin steps for this long (one round of all faults)")
    add("--faults", type=lambda text: list(dict.fromkeys(text.split(","))), metavar="NAME,...", help="only these (all)")
    add("--target", choices=schedule.ROLES, help="the role of the node that each fault hits (drawn)")
    add("--hold", type=float, nargs=2, default=[1, 7], metavar=("MIN", "MAX"), help="seconds that a fault lasts (1 7)")
    add("--rate", type=float, default=100, help="records a second from each producer (100)")
    add("--copiers", nargs="*", choices=LIBRARIES, default=LIBRARIES, help="the exactly-once copiers to run (both)")
    add("--programs", type=Path, default=ROOT / "build/bin", metavar="DIR", help="of steled and stele (build/bin)")
    add("--steled", type=Path, metavar="FILE", help="run this steled instead")
    add("--secure", action="store_true", help="with TLS, SCRAM, ACLs and a quota; the upgrade is left out")
    olds = [name for name in RELEASES if name != "0.3" or not shape.NAME]  # 0.3 runs with settings of its own
    add("--upgrade-from", choices=olds, default=olds[0], help="the release that `upgrade` begins with (%(default)s)")
    add("--compose", metavar="PROJECT", help="use the containers of this Compose project, and leave them stopped")
    add("--out", type=Path, metavar="DIR", help="a new directory for the results (under build/chaos)")
    add("--recheck", type=Path, metavar="DIR", help="only check the history of an earlier run, and rewrite its report")
    options = parser.parse_args()
    possible = [name for name, fault in FAULTS.items() if fault.for_compose] if options.compose else ALL_FAULTS
    if options.secure and options.compose:
        parser.error("--secure starts its own nodes, and cannot be used with --compose")
    if shape.NAME and options.compose:
        parser.error("STELE_SHAPE cannot change the containers of --compose; unset it")
    possible = [name for name in possible if name != UPGRADE or not options.secure]
    options.faults = options.faults or possible
    if unknown := [name for name in options.faults if name not in possible]:
        parser.error(f"there is no fault {unknown[0]!r}; choose from {', '.join(possible)}")
    if not (0 <= options.hold[0] <= options.hold[1] <= 120 and 10 <= options.rate <= 10000):
        parser.error("--hold needs 0 <= MIN <= MAX <= 120, and --rate must be from 10 to 10000")
    if options.out and options.out.exists() and (options.out.is_file() or any(options.out.iterdir())):
        parser.error(f"{options.out} is not an empty directory")
    if options.recheck and not (options.recheck / "history.jsonl").is_file():
        parser.error(f"{options.recheck} has no history.jsonl")
    return options


def probe_features(programs: Path) -> dict[Feature, str]:
    """Enters the sandbox if it can. Returns why each missing feature is missing."""
    missing = {}
    for feature in FAULT_FEATURES:
        try:
            if feature is not Feature.PRELOAD:
                sandbox.enter()
            Cluster(programs, size=1, features=[feature]).close()
        except Unavailable as reason:
            missing[feature] = str(reason)
    return missing


def steps(options: argparse.Namespace, faults: list[str]) -> Iterator[schedule.Step]:
    overlapping = [name for name in faults if FAULTS[name].overlaps]
    roles = [options.target] if options.target else schedule.ROLES
    began = time.monotonic()
    for one_round in schedule.rounds(options.seed, faults, overlapping, roles, options.hold):
        for step in one_round:
            if options.seconds is not None and time.monotonic() > began + options.seconds:
                return
            yield step
        if options.seconds is None or not one_round:
            return


def run(options: argparse.Namespace, out: Path) -> int:
    skipped: dict[str, str] = {}
    old_steled = None
    if UPGRADE in options.faults:
        try:
            old_steled = build_steled(RELEASES[options.upgrade_from])
        except Unavailable as reason:
            skipped[UPGRADE] = str(reason)
    faults = [name for name in options.faults if name != UPGRADE]
    if options.compose:
        cluster = cast(Cluster, ComposeCluster(options.programs, options.compose))  # enough for `for_compose` faults
    else:
        missing = probe_features(options.programs)
        skipped |= {name: missing[need] for name in faults if (need := FAULTS[name].needs) in missing}
        features = FAULT_FEATURES - set(missing) | ({Feature.TLS, Feature.SASL} if options.secure else set())
        settings = SETTINGS | (AUTHORIZER if options.secure else {})
        cluster = Cluster(options.programs, 3, settings, features, volume_bytes=2 << 30, steled=options.steled)
    sandbox.exit_on_stop_signals()

    (out / "clients").mkdir(parents=True)
    workload = Workload(cluster, out / "clients", options.seed, options.rate, sorted(set(options.copiers)))
    runner = Runner(cluster, workload, out / "clients", options.secure, has_bucket=not options.compose)
    events, now = workload.events, time.monotonic()
    events.append(history.Run(now, time.time(), options.seed, " ".join(sys.argv[1:]), options.faults))
    events += [Injection(now, now, None, name, "", "skipped", reason) for name, reason in skipped.items()]
    with cluster:
        try:
            chosen = steps(options, [name for name in faults if name not in skipped])
            runner.run(chosen, old_steled, is_0_3=options.upgrade_from == "0.3")
        finally:
            runner.keep_logs(out)
            (out / "history.jsonl").write_bytes(history.encode(events))
        anomalies = checker.check(events)
        if anomalies:
            runner.keep_data(out)
    for file in (out / "clients").glob("*.jsonl"):  # history.jsonl has their events
        file.unlink()
    return conclude(events, anomalies, out)


def conclude(events: list[Event], anomalies: list[checker.Anomaly], out: Path) -> int:
    (out / "report.html").write_text(report.render(events, anomalies))
    print(", ".join(f"{count} {name}" for name, count in report.totals(events).items()))
    for fault, *cells in gaps.rows(events):
        print(f"longest gap, {fault}: " + ", ".join(f"{title} {cell}" for title, cell in zip(gaps.COLUMNS, cells)))
    print(f"report: {out / 'report.html'}")
    for kind, count in Counter(anomaly.kind for anomaly in anomalies).items():
        print(f"FAILED: {count} {kind}, first: {next(anomaly.text for anomaly in anomalies if anomaly.kind == kind)}")
    if untested := report.untested_faults(events):
        print("skipped: " + "; ".join(f"{name} ({reason})" for name, reason in untested.items()))
    elif not anomalies:
        print("passed")
    return 1 if anomalies else SKIPPED if untested else 0


def main() -> int:
    options = parse_arguments()
    if options.recheck:
        events = history.Reader(options.recheck / "history.jsonl").read()
        return conclude(events, checker.check(events), options.recheck)
    if importlib.util.find_spec("confluent_kafka") is None:
        print("needs confluent_kafka; run tools/deps.sh chaos")
        return SKIPPED
    print(f"seed {options.seed}" + (f", STELE_SHAPE={shape.NAME}" if shape.NAME else ""), flush=True)
    try:
        find_library(options.programs.resolve())
        if "native" in options.copiers and not (options.programs / "copy_once").exists():
            raise Failure(f"there is no copy_once in {options.programs}; run make build, or pass --copiers kafka")
        # The last part tells apart two runs that start in the same second.
        name = f"{time.strftime('%Y%m%d-%H%M%S')}-{options.seed}-{secrets.token_hex(4)}"
        return run(options, (options.out or ROOT / "build/chaos" / name).resolve())
    except Failure as failure:
        print(f"chaos: {failure}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
