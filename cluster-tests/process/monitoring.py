"""The files in deploy/monitoring."""

import json
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import Cluster, Failure, Unavailable, run_test, wait_for
from harness.common import ROOT, run

FILES = ROOT / "deploy/monitoring"
RULES = (FILES / "alerts.yml").read_text()
DASHBOARD = json.loads((FILES / "dashboard.json").read_text())
QUERIES = [target["expr"] for panel in DASHBOARD["panels"] for target in panel.get("targets", [])]


def promtool() -> Path:
    """Debian 12 has it only in the server's package, which would start a service. So the package is only unpacked."""
    program = Path(shutil.which("promtool") or ROOT / "build/promtool")
    if program.exists():
        return program
    program.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=program.parent) as directory:
        download = "apt-get download promtool || apt-get download prometheus"
        try:
            run("env", "-C", directory, "sh", "-c", f"({download}) && dpkg-deb -x ./*.deb .", timeout=600)
        except Failure as failure:
            raise Unavailable(f"needs promtool, or apt's package lists (apt-get update): {failure}") from None
        shutil.move(Path(directory) / "usr/bin/promtool", program)
    return program


def rules_and_queries(cluster: Cluster) -> None:
    run(promtool(), "test", "rules", FILES / "alerts_test.yml")
    page = (ROOT / "docs/operations.md").read_text()
    responses = (ROOT / "docs/operations-reference.md").read_text()
    for alert in re.findall(r"alert: (\w+)", RULES):
        assert f'alertname="{alert}"' in (FILES / "alerts_test.yml").read_text(), f"{alert} has no test"
        assert f"`{alert}`" in responses, f"docs/operations-reference.md does not list {alert}"

    # promtool parses the dashboard's queries as recording rules, together with the page's configuration.
    records = [{"record": f"q{n}", "expr": query.replace("$__rate_interval", "1m")} for n, query in enumerate(QUERIES)]
    (cluster.work / "queries.yml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": records}]}))
    run(promtool(), "check", "rules", cluster.work / "queries.yml")
    shutil.copy(FILES / "alerts.yml", cluster.work)
    (cluster.work / "prometheus.yml").write_text(page.split("```yaml\n")[1].split("```")[0])
    run(promtool(), "check", "config", cluster.work / "prometheus.yml", FILES / "prometheus.yml")


def metrics_exist(cluster: Cluster) -> None:
    used = set(re.findall(r"\bstele_\w+", RULES + json.dumps(DASHBOARD)))
    assert len(used) > 30, used
    cluster.create_topic("t")
    cluster.stele("group", "reset-offsets", "g", "t", "--create", "--to", "earliest")
    cluster.stele("group", "reset-offsets", "queue", "t", "--create", "--share", "--to", "earliest")
    producer = cluster.spawn(cluster.command("produce", "t", "--transactional-id", "open"), stdin=subprocess.PIPE)
    assert producer.stdin
    producer.stdin.write(b"blocks\n")
    producer.stdin.flush()

    def has_all() -> bool:
        if missing := used - set(re.findall(r"^\w+", cluster[1].get("/metrics")[1], re.MULTILINE)):
            raise Failure(f"/metrics lacks {sorted(missing)}")
        return True

    with Cluster(cluster.programs, 1) as source:
        source.start()
        source.stele("topic", "create", "copied")
        cluster.stele("mirror", "create", "old", "--from", source.bootstrap, "--topics", "copied")
        wait_for("every metric", has_all, timeout=30)


SETTINGS = {"group.lag.interval.ms": 100, "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
run_test(metrics_exist, size=1, settings=SETTINGS)
run_test(rules_and_queries, size=0, start=False)
