"""Installs, upgrades, breaks and resizes the chart under load. deploy/helm/test.sh runs this in its private cluster."""

import json
import os
import shutil
import ssl
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from test_rendering import RARE_VALUES, render

CHART = Path(__file__).resolve().parent / "stele"
WORK = Path("/run/kubernetes/test")
MACHINE = "10.88.0.1"
API = "http://127.0.0.1:8001/api/v1"  # kubectl proxy: polling it is cheaper than starting kubectl
PARTITIONS = 6
NEW_CERTIFICATE = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")
BEGAN = time.monotonic()
TEST_VALUES = {
    "image": {"repository": "localhost/stele", "tag": "old", "pullPolicy": "Never"},
    "resources": {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"memory": "256Mi"}},
    "settleSeconds": 5,  # the TTL of the cluster's DNS
    "config": {"offsets.topic.num.partitions": 3, "replica.fetch.max.bytes": 16384},
}


def step(text):
    print(f"{time.monotonic() - BEGAN:4.0f} s  {threading.current_thread().name}: {text}")


def run(*command, stdin=None, check=True):
    result = subprocess.run(
        list(map(str, command)), input=stdin, capture_output=True, text=True, timeout=400, check=False
    )
    assert not check or result.returncode == 0, result
    return result


def assert_fails(result, text):
    assert result.returncode != 0 and text in result.stdout + result.stderr, result


def wait_for(what, condition):
    deadline = time.monotonic() + 240
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(1)
    return value


def is_ready(pod):
    conditions = {row["type"]: row["status"] for row in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


class Release:
    """A release in a namespace of its own, which enforces the restricted Pod Security Standard."""

    def __init__(self, namespace, name):
        self.namespace, self.name, self.volumes = namespace, name, 0
        self.domain = f"{name}.{namespace}.svc.cluster.local"
        run("kubectl", "create", "namespace", namespace)
        run("kubectl", "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")

    def kubectl(self, *arguments, **options):
        return run("kubectl", "-n", self.namespace, *arguments, **options)

    def helm(self, *arguments, **options):
        return run("helm", "-n", self.namespace, *arguments, **options)

    def stele(self, *arguments, **options):
        return self.kubectl("exec", "-i", f"{self.name}-1", "--", "stele", *arguments, **options)

    def json(self, *arguments):
        return json.loads(self.stele(*arguments, "-o", "json").stdout)

    def add_volume(self, node, claim=None):
        self.volumes += 1
        name = f"{self.namespace}-{self.volumes}"
        (WORK / name / "lost+found").mkdir(parents=True)
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
        spec = {
            "capacity": {"storage": "10Gi"},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": str(WORK / name)},
            "claimRef": {"namespace": self.namespace, "name": claim or f"data-{self.name}-{node}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
        }
        volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}
        run("kubectl", "create", "-f-", stdin=json.dumps(volume))

    def install(self, *arguments, **options):
        return self.helm("install", self.name, CHART, "-f-", *arguments, stdin=json.dumps(TEST_VALUES), **options)

    def upgrade(self, *settings, **options):
        flags = [f"--set={setting}" for setting in settings]
        return self.helm("upgrade", self.name, CHART, "--reset-then-reuse-values", *flags, **options)

    def pods(self):
        url = f"{API}/namespaces/{self.namespace}/pods?labelSelector=app.kubernetes.io/component=node"
        with urllib.request.urlopen(url, timeout=60) as response:
            return {int(pod["metadata"]["name"].rsplit("-", 1)[1]): pod for pod in json.load(response)["items"]}

    def uids(self):
        return {node: pod["metadata"]["uid"] for node, pod in self.pods().items()}

    def wait_ready(self, count, replaced=()):
        """`replaced` has the uids of pods that must be gone. No container may have needed a second start."""

        def ready_pods():
            pods = self.pods()
            good = [node for node, pod in pods.items() if is_ready(pod) and pod["metadata"]["uid"] not in replaced]
            return len(pods) == len(good) == count and pods

        pods = wait_for(f"{count} ready pods", ready_pods)
        assert all(pod["status"]["containerStatuses"][0]["restartCount"] == 0 for pod in pods.values()), pods
        return pods

    def delete_pods(self, *nodes):
        before = self.pods()
        self.kubectl("delete", "pod", *(f"{self.name}-{node}" for node in nodes))
        after = self.wait_ready(len(before), [before[node]["metadata"]["uid"] for node in nodes])
        assert all(before[node]["status"]["podIP"] != after[node]["status"]["podIP"] for node in nodes)

    def get(self, node, path):
        """The body of a page of a node's HTTPS port, or "" if the node cannot be reached."""
        context = ssl.create_default_context(cafile=WORK / "ca.crt")
        try:
            url = f"https://{self.name}-{node}.{self.domain}:7837{path}"
            return urllib.request.urlopen(url, context=context, timeout=5).read().decode()
        except urllib.error.HTTPError as error:
            return error.read().decode()
        except OSError:
            return ""

    def evict(self, node):
        pod = f"{self.name}-{node}"
        eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})
        path = f"/api/v1/namespaces/{self.namespace}/pods/{pod}/eviction"
        return self.kubectl("create", "--raw", path, "-f-", stdin=eviction, check=False)

    def uninstall(self):
        self.helm("uninstall", self.name)
        wait_for("the pods to end", lambda: not self.pods())


class Load:
    """An idempotent librdkafka producer with acks=all. It sends at most 100 records of 500 bytes a second."""

    def __init__(self, topic, properties):
        self.topic, self.properties = topic, {**properties, "log_level": 0}
        self.sent, self.acknowledged, self.errors = 0, {}, []
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.produce, daemon=True)
        self.thread.start()

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged[message.key()] = (message.partition(), message.offset())

    def produce(self):
        producer = Producer({**self.properties, "enable.idempotence": True})
        while not self.stopping.wait(0.1):
            for _ in range(10):
                partition = self.sent % PARTITIONS
                try:
                    producer.produce(self.topic, bytes(500), str(self.sent), partition, on_delivery=self.delivered)
                except KafkaException as error:
                    self.errors.append(error)
                    return
                self.sent += 1
            producer.poll(0)
        producer.flush(120)

    def wait_progress(self):
        goal = self.sent + 100
        wait_for(f"writes to {self.topic}", lambda: self.errors or len(self.acknowledged) >= goal)
        assert not self.errors, self.errors[:3]

    def stop(self):
        self.wait_progress()
        self.stopping.set()
        self.thread.join()

    def verify(self):
        """Every record was acknowledged, and is stored once, at the offset that was acknowledged."""
        assert not self.errors and len(self.acknowledged) == self.sent, (self.errors[:3], self.sent)
        consumer = Consumer({**self.properties, "group.id": "test", "enable.partition.eof": True})
        consumer.assign([TopicPartition(self.topic, number, OFFSET_BEGINNING) for number in range(PARTITIONS)])
        stored, ended = {}, set()
        while len(ended) < PARTITIONS:
            message = consumer.poll(60)
            assert message is not None, "the consumer gets nothing"
            if message.error():
                assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                ended.add(message.partition())
            else:
                assert message.key() not in stored, message.key()
                stored[message.key()] = (message.partition(), message.offset())
        consumer.close()
        assert stored == self.acknowledged, (len(stored), len(self.acknowledged))
        step(f"{self.topic}: all {self.sent} acknowledged records are stored once")


def issue_certificate(release, days):
    """Creates or renews the Secret stele-tls, and returns the certificate."""
    key, certificate = WORK / f"{release.namespace}.key", WORK / f"{release.namespace}.crt"
    names = f"subjectAltName=DNS:{release.domain},DNS:*.{release.domain},IP:{MACHINE}"
    signed = ("-CA", "ca.crt", "-CAkey", "ca.key", "-addext", names, "-addext", "basicConstraints=CA:FALSE")
    run(*NEW_CERTIFICATE, *signed, "-keyout", key, "-out", certificate, "-days", days, "-subj", "/CN=stele")
    files = (f"--from-file=tls.crt={certificate}", f"--from-file=tls.key={key}", "--from-file=ca.crt")
    secret = release.kubectl("create", "secret", "generic", "stele-tls", *files, "--dry-run=client", "-o", "json")
    release.kubectl("apply", "-f-", stdin=secret.stdout)
    return certificate.read_text()


# The steps of test_secure.


def check_settings(release):
    step("racks, limits and metrics")
    assert [row["rack"] for row in release.json("cluster", "status")["nodes"]] == ["zone-a"] * 3
    status = release.json("node", "status")
    assert status["shards"] == 1 and 128 << 20 < status["memory_limit_bytes"] <= 192 << 20, status
    assert "\nstele_quorum_voters 3\n" in release.get(2, "/metrics")
    release.stele("doctor")
    assert_fails(release.stele("topic", "create", "x", *as_user("app"), check=False), "User:app needs Create")


def as_user(name):
    return "-X", f"sasl.username={name}", "-X", "sasl.password.file=", "-X", f"sasl.password={name}-password"


def evict_and_kill(release):
    step("evict a pod")
    uid = release.uids()[2]
    wait_for("the eviction", lambda: release.evict(2).returncode == 0)
    release.wait_ready(3, [uid])
    step("kill the controller's process, and delete its pod")
    node = release.json("quorum", "status")["leader"]
    container = release.pods()[node]["status"]["containerStatuses"][0]["containerID"].removeprefix("containerd://")
    run("ctr", "--namespace", "k8s.io", "task", "kill", "--signal", "SIGKILL", container)
    release.delete_pods(node)


def upgrade_with_a_slow_node(release):
    step("upgrade while a throttle keeps the first restarted node out of the ISR")
    release.stele("config", "set", "--cluster", "leader.replication.throttled.rate=1")
    for topic in "inside", "outside":
        release.stele("config", "set", "--topic", topic, "leader.replication.throttled.replicas=*")
    before = release.uids()
    release.upgrade("image.tag=new")
    wait_for("a new pod", lambda: release.uids().get(3, before[3]) != before[3])
    wait_for("node 3 to lag", lambda: "not in the ISR" in release.get(3, "/readyz/isr"))
    assert "serving" in release.get(3, "/readyz")
    for _ in range(20):  # several times what the rollout would wait for a ready pod
        pods = release.pods()
        assert not is_ready(pods[3]) and is_ready(pods[1]) and is_ready(pods[2])
        assert all(pods[node]["metadata"]["uid"] == before[node] for node in (1, 2))
        time.sleep(1)
    assert_fails(release.evict(1), "disruption budget")
    release.stele("config", "unset", "--cluster", "leader.replication.throttled.rate")
    for topic in "inside", "outside":
        release.stele("config", "unset", "--topic", topic, "leader.replication.throttled.replicas")
    release.kubectl("rollout", "status", "statefulset/stele")
    pods = release.wait_ready(3, before.values())
    assert all(pod["spec"]["containers"][0]["image"].endswith(":new") for pod in pods.values())


def roll_back_a_wrong_setting(release):
    step("a wrong setting stops the upgrade at one node; roll back")
    before = release.uids()
    release.upgrade("config.log.retention.hours=soon")
    wait_for("the error", lambda: "log.retention.hours" in release.kubectl("logs", "stele-3", check=False).stdout)
    broken = release.uids()[3]
    release.helm("rollback", "stele")
    release.wait_ready(3, [broken])
    assert all(release.uids()[node] == before[node] for node in (1, 2))


def lose_a_volume(release):
    step("lose a volume")
    volume = release.kubectl("get", "pvc", "data-stele-2", "-o", "jsonpath={.spec.volumeName}").stdout
    release.add_volume(2)
    release.kubectl("delete", "pvc", "data-stele-2", "--wait=false")
    release.kubectl("delete", "pod", "stele-2")
    wait_for("the request to readmit", lambda: "stele quorum readmit 2" in release.get(2, "/readyz/isr"))
    shutil.rmtree(WORK / volume)
    assert_fails(release.upgrade("image.tag=old", check=False), "stele-2 is not ready")
    release.stele("quorum", "readmit", 2)
    release.wait_ready(3)


def add_and_remove_a_node(release):
    step("add a node")
    before = release.uids()
    release.add_volume(4)
    release.upgrade("replicas=4")
    release.wait_ready(4)
    release.stele("cluster", "rebalance")

    step("refuse to drop it")
    deployed = json.loads(release.helm("status", "stele", "-o", "json").stdout)["version"]
    assert_fails(release.helm("rollback", "stele", check=False), "stele node decommission 4")
    release.helm("rollback", "stele", deployed)  # Helm leaves a refused rollback pending
    assert_fails(release.upgrade("replicas=3", check=False), "stele node decommission 4")
    assert_fails(release.kubectl("scale", "statefulset/stele", "--replicas=3", check=False), "the chart's value")
    release.wait_ready(4)

    step("decommission and remove it")
    release.stele("node", "decommission", 4)
    release.upgrade("replicas=3")
    release.wait_ready(3)
    assert release.json("node", "decommission", 4)["unregistered"]
    release.kubectl("delete", "pvc", "data-stele-4")
    assert release.uids() == before


def renew_the_certificate(release):
    step("renew the certificate")
    renewed = ssl.PEM_cert_to_DER_cert(issue_certificate(release, 90))
    for port in 30901, 30902, 30903:
        address = (MACHINE, port)
        wait_for("it", lambda address=address: ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(address)) == renewed)


def test_secure():
    step("install three nodes with TLS, SASL, ACLs and node ports")
    release = Release("secure", "stele")
    issue_certificate(release, 60)
    credentials = "".join(f"{user}={user}-password\n" for user in ("node", "admin", "app"))
    keys = (f"--from-literal=credentials={credentials}", "--from-literal=password=admin-password")
    release.kubectl("create", "secret", "generic", "stele-users", *keys)
    release.add_volume(1)
    release.add_volume(2)
    release.install(
        "--set=tls.secretName=stele-tls,auth.secretName=stele-users,removalCheck.denyKubectlScale=true",
        f"--set=external.type=NodePort,external.host={MACHINE}",
    )
    # The third pod has no volume yet, so its name does not resolve.
    wait_for("two running nodes", lambda: all("alive" in release.get(node, "/healthz") for node in (1, 2)))
    release.add_volume(3)
    release.wait_ready(3)

    login = {"security.protocol": "SASL_SSL", "ssl.ca.location": "ca.crt", "sasl.mechanism": "SCRAM-SHA-512"}
    login |= {"sasl.username": "app", "sasl.password": "app-password", "ssl.endpoint.identification.algorithm": "https"}

    def start_load(topic, bootstrap):
        release.stele("topic", "create", topic, "-p", PARTITIONS)
        release.stele("acl", "add", "--allow", "app", "--producer", "--consumer", "--topic", topic, "--group", "test")
        return Load(topic, {**login, "bootstrap.servers": bootstrap})

    inside = f"{release.domain}:9092"
    loads = [start_load("inside", inside), start_load("outside", f"{MACHINE}:30901,{MACHINE}:30902")]
    for action in (
        check_settings,
        add_and_remove_a_node,
        renew_the_certificate,
        evict_and_kill,
        upgrade_with_a_slow_node,
        roll_back_a_wrong_setting,
        lose_a_volume,
    ):
        for load in loads:
            load.wait_progress()
        action(release)
    for load in loads:
        load.stop()

    step("delete all pods at once")
    last = start_load("restart", inside)
    last.wait_progress()
    release.delete_pods(1, 2, 3)
    last.stop()
    for load in (*loads, last):
        load.verify()
    release.uninstall()


def follow_notes(notes: str) -> None:
    for line in notes.splitlines():
        if "stele quorum" in line or "stele cluster" in line:
            run(*line.split())


def test_growth():
    step("install one plaintext node, under the name whose service variables look like settings")
    release = Release("growth", "steled")
    for node in 1, 2, 3:
        release.add_volume(node)
    racks = ",".join(f"nodeConfig.{node}.broker.rack=r{node}" for node in (1, 2, 3))
    topic = f"topics[0].name=grown,topics[0].partitions={PARTITIONS}"
    release.install(f"--set=replicas=1,rack=none,{racks},{topic}", "--wait")
    load = Load("grown", {"bootstrap.servers": f"{release.domain}:9092"})
    load.wait_progress()

    step("grow to three nodes")
    first = release.uids()[1]
    notes = release.upgrade("replicas=3").stdout
    release.wait_ready(3, [first])
    follow_notes(notes)
    assert [row["rack"] for row in release.json("cluster", "status")["nodes"]] == ["r1", "r2", "r3"]
    assert "observer" not in release.stele("quorum", "status").stdout
    release.delete_pods(1)
    load.stop()
    load.verify()

    step("enlarge the volumes")
    before = release.uids()
    assert_fails(release.upgrade("persistence.size=20Gi", check=False), "Enlarging the volumes")
    release.kubectl("delete", "statefulset", "steled", "--cascade=orphan")
    release.upgrade("persistence.size=20Gi")
    release.kubectl("rollout", "status", "statefulset/steled")
    assert release.uids() == before

    step("turn on TLS alone")
    issue_certificate(release, 60)
    assert_fails(release.upgrade("tls.secretName=stele-tls", check=False), "delete all pods at once")
    assert "were not applied" in release.upgrade("tls.secretName=stele-tls", "updateStrategy=OnDelete").stdout
    release.delete_pods(1, 2, 3)
    release.upgrade("updateStrategy=RollingUpdate")
    anonymous = ("-X", "security.protocol=SSL", "-X", "ssl.ca.location=ca.crt")
    stele = CHART.parents[2] / "build/bin/stele"
    run(stele, "-b", f"{release.domain}:9092", *anonymous, "topic", "list")
    assert_fails(run(stele, "-b", f"{release.domain}:9093", *anonymous, "topic", "list", check=False), "certificate")

    step("reinstall on the same volumes")
    release.uninstall()
    assert_fails(release.install("--set=replicas=2", check=False), "would leave that node out")
    release.install("--set=rack=host", "--wait")
    assert len(release.stele("consume", "grown", "--to", "end").stdout.splitlines()) == load.sent
    assert [row["rack"] for row in release.json("cluster", "status")["nodes"]] == ["machine"] * 3
    release.uninstall()


def put_secret(release: Release, name: str, **keys: str) -> None:
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": keys}
    release.kubectl("apply", "-f-", stdin=json.dumps(secret))


def restore_first_volume(release: Release) -> None:
    """Runs the manual's restore.yaml, with the claim `bucket` in place of S3 and its credentials."""
    manifest = (CHART.parents[2] / "docs/kubernetes.md").read_text().split("restore.yaml,")[1].split("```")[1]
    for old, new in (
        ("yaml\n", ""),
        ("registry.example.com/stele:1", "localhost/stele:old"),
        ("s3://logs/prod", "file:///bucket"),
        ("secret: {secretName: stele-bucket}", "persistentVolumeClaim: {claimName: bucket}"),
    ):
        assert manifest.count(old) == 1, old
        manifest = manifest.replace(old, new)
    release.kubectl("create", "-f-", stdin=manifest)

    def phase() -> str:
        return str(release.kubectl("get", "pod", "restore", "-o", "jsonpath={.status.phase}").stdout)

    wait_for("the restore to start", lambda: phase() != "Pending")
    log = release.kubectl("logs", "-f", "restore").stdout
    wait_for("the restore to end", lambda: phase() != "Running")
    assert phase() == "Succeeded", log
    release.kubectl("delete", "pod", "restore")


def test_declared() -> None:
    step("install with topics, users, ACLs and a backup")
    release = Release("declared", "stele")
    put_secret(release, "users", credentials="node=node-password\nadmin=admin-password\n", password="admin-password")
    put_secret(release, "app", password="first")
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    bucket = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "bucket"}, "spec": claim}
    release.add_volume(0, "bucket")
    release.kubectl("create", "-f-", stdin=json.dumps(bucket))
    for node in 1, 2, 3:
        release.add_volume(node)
    orders = {"name": "orders", "partitions": 3, "replicas": 3, "config": {"retention.ms": 604800000}}
    values = TEST_VALUES | {
        "auth": {"secretName": "users"},
        "bucket": {"url": "file:///bucket", "backup": True},
        "extraVolumes": [{"name": "objects", "persistentVolumeClaim": {"claimName": "bucket"}}],
        "extraVolumeMounts": [{"name": "objects", "mountPath": "/bucket"}],
        "topics": [orders, {"name": "dropped"}],
        "users": [{"name": "app", "secretName": "app"}],
        "acls": [{"allow": "app", "producer": True, "consumer": True, "topic": "orders", "group": "billing"}],
    }

    def helm(verb: str, *flags: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        return release.helm(verb, "stele", CHART, "-f-", *flags, stdin=json.dumps(values), check=check)

    def partitions() -> dict[str, int]:
        return {row["name"]: row["partitions"] for row in release.json("topic", "list")["topics"]}

    helm("install")
    first = (*as_user("app"), "-X", "sasl.password=first")
    release.stele("produce", "orders", *first, stdin="one\n")
    assert_fails(release.stele("produce", "dropped", *first, stdin="one\n", check=False), "not authorized")
    release.wait_ready(3)

    step("change them")
    before = release.uids()
    orders |= {"partitions": 4, "config": {"retention.ms": "30d"}}
    values["topics"] = [orders]
    put_secret(release, "app", password="app-password")
    helm("upgrade")
    assert partitions() == {"dropped": 1, "orders": 4}
    assert "2592000000" in release.stele("config", "describe", "--topic", "orders", "retention.ms", "--exact").stdout
    release.stele("produce", "orders", *as_user("app"), stdin="two\n")
    assert_fails(release.stele("topic", "list", *first, check=False), "password")
    failed = helm("upgrade", "--set=topics[0].partitions=2,users[0].secretName=missing", check=False)
    assert_fails(failed, "the number cannot be reduced to 2")
    assert_fails(failed, "secrets/missing/password")
    helm("upgrade")
    assert release.kubectl("logs", "job/stele-apply").stdout.count("unchanged") == 2
    assert release.uids() == before

    step("lose every volume, and restore the backup")
    release.stele("backup", "now")
    release.uninstall()
    release.kubectl("delete", "pvc", *(f"data-stele-{node}" for node in (1, 2, 3)))
    for node in 1, 2, 3:
        release.add_volume(node)
    restore_first_volume(release)
    helm("install", "--set=replicas=1,topics=null", "--wait")
    follow_notes(helm("upgrade", "--set=topics=null", "--wait").stdout)
    helm("upgrade")  # fails unless every partition of orders has three replicas
    assert partitions() == {"dropped": 1, "orders": 4}
    assert sorted(release.stele("consume", "orders", "--to", "end", *as_user("app")).stdout.split()) == ["one", "two"]
    release.uninstall()


def test_values():
    step("the API server accepts values that this cluster cannot run")
    run("kubectl", "create", "--dry-run=server", "-f-", stdin=render(values=RARE_VALUES).stdout)


def main():
    assert os.environ.get("KUBECONFIG") == str(WORK.parent / "kubeconfig"), "run deploy/helm/test.sh"
    WORK.mkdir()
    os.chdir(WORK)
    authority = ("-subj", "/CN=CA", "-addext", "keyUsage=critical,keyCertSign")
    run(*NEW_CERTIFICATE, "-keyout", "ca.key", "-out", "ca.crt", "-days", 365, *authority)
    proxy = subprocess.Popen(["kubectl", "proxy"], stdout=subprocess.PIPE)  # ends with the namespaces
    assert b"Starting to serve" in proxy.stdout.readline()
    tests = {"values": test_values, "secure": test_secure, "growth": test_growth, "declared": test_declared}
    chosen, passed = {name: tests[name] for name in sys.argv[1:] or tests}, set()

    def run_test(name):
        chosen[name]()
        step("passed")
        passed.add(name)

    # The tests mostly wait, so they run side by side.
    threads = [threading.Thread(target=run_test, args=[name], name=name, daemon=True) for name in chosen]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    Path("/run/kubernetes/logs/objects.log").write_text(run("kubectl", "get", "pods,events", "-A").stdout)
    if failed := chosen.keys() - passed:
        sys.exit(f"FAILED: {', '.join(failed)}; the logs are in build/kubernetes-logs")


main()
