#!/usr/bin/env python3
"""Renders the chart with right and wrong values. It needs only helm; deploy/helm/test.sh runs it first."""

import json
import re
import subprocess
from pathlib import Path

CHART = Path(__file__).resolve().parent / "stele"
DIGEST = "sha256:" + "a" * 64
RARE_VALUES = {
    "image": {"repository": "registry.example.com/stele", "tag": "1", "digest": DIGEST},
    "config": {"log.retention.bytes": 10**10, "log.cleaner.min.cleanable.ratio": 0.25, "super.users": "b\\c\nd=e"},
    "auth": {"secretName": "users"},
    "external": {
        "type": "LoadBalancer",
        "host": "n{node.id}.example.com",
        "hosts": {"2": "192.0.2.2"},
        "trafficPolicy": "Local",
    },
    "spread": {"zones": "required", "hosts": "required"},
    "tolerations": [{"operator": "Exists"}],
    "extraEnv": [{"name": "A", "value": "b"}],
    "commonLabels": {"team": "blue"},
    "serviceAccount": {"create": True, "annotations": {"role": "r"}},
    "networkPolicy": {"enabled": True, "clients": [{"namespaceSelector": {"matchLabels": {"kafka": "yes"}}}]},
}


def render(*settings, values=None):
    command = ["helm", "template", "a", CHART, "--kube-version=1.34.0", "-f-", *(f"--set={one}" for one in settings)]
    return subprocess.run(
        command, input=json.dumps(values or {}), capture_output=True, text=True, timeout=400, check=False
    )


def assert_fails(result, text):
    assert result.returncode != 0 and text in result.stderr, result


def part(manifest, template):
    return next(text for text in manifest.split("---\n") if f"templates/{template}.yaml\n" in text)


def settings_files(manifest):
    """The files of the pods' volume `settings`, by name."""
    text = part(manifest, "statefulset")
    annotations = json.loads(re.search(r"annotations: (\{.*)", text)[1])
    items = re.findall(r"path: (\S+), fieldRef: .*annotations\['(.*)'\]", text)
    return {path: annotations[name] for path, name in items}


def test_only_a_small_cpu_request_sets_the_shards():
    for cpu, is_set in ("500m", True), (2, True), (7.5, True), (96, False), ("96", False), ("96000m", False):
        result = render(values={"resources": {"requests": {"cpu": cpu}}})
        assert result.returncode == 0 and ("STELED_NUM_NETWORK_THREADS" in result.stdout) == is_set, (cpu, result.stderr)


def test_bucket():
    bucket = {"url": "s3://logs/prod", "region": "eu-west-1", "secretName": "keys", "backup": True}
    manifest = render(values={"bucket": bucket}).stdout
    lines = settings_files(manifest)["common.properties"].splitlines()
    assert [line for line in lines if line.startswith("remote.")] == [
        "remote.storage.url=s3://logs/prod",
        "remote.storage.region=eu-west-1",
        "remote.backup.enable=true",
    ]
    assert "value: /etc/stele/bucket/credentials" in manifest and 'secretName: "keys"' in manifest
    assert "remote." not in render().stdout and "AWS_" not in render().stdout


def test_jobs_are_placed_and_annotated_like_nodes():
    values = {
        "topics": [{"name": "orders"}],
        "podAnnotations": {"mesh": "off", "agent": "on"},
        "jobPodAnnotations": {"agent": "off"},
        "nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": []},
        "priorityClassName": "high",
    }
    manifest = render(values=values).stdout
    jobs = [text for text in manifest.split("---\n") if "kind: Job" in text]
    nodes = part(manifest, "statefulset")
    assert len(jobs) == 2 and '"agent":"on"' in nodes
    assert all('\n      annotations: {"agent":"off","mesh":"off"}' in job for job in jobs)
    for text in [*jobs, nodes]:
        assert '\n      priorityClassName: "high"' in text and '\n      affinity:\n        nodeAffinity: {"preferred' in text


def test_topics_users_and_acls() -> None:
    config = {"retention.ms": 10**12, "cleanup": {"policy": "compact,delete"}, "preallocate": False}
    values = {
        "auth": {"secretName": "users"},
        "topics": [{"name": "orders", "partitions": 6, "replicas": 3, "config": config}, {"name": "1"}],
        "users": [{"name": name, "secretName": "s"} for name in "ab"] + [{"name": "c", "secretName": "s", "key": "k"}],
        "acls": [{"allow": ["a", "b"], "producer": True, "topic": "orders", "transactionalId": "t"}],
    }
    manifest = render(values=values).stdout
    assert json.loads(json.loads(manifest.split("apply.json: ")[1].splitlines()[0])) == {
        "topics": [
            {
                "name": "orders",
                "partitions": 6,
                "replicas": 3,
                "config": {"retention.ms": "1000000000000", "cleanup.policy": "compact,delete", "preallocate": "false"},
            },
            {"name": "1", "config": {}},
        ],
        "users": [
            {"name": name, "password_file": f"/etc/stele/apply/secrets/s/{key}"}
            for name, key in (("a", "password"), ("b", "password"), ("c", "k"))
        ],
        "acls": [{"allow": ["a", "b"], "producer": True, "topic": "orders", "transactional_id": "t"}],
    }
    assert manifest.count('"path":"secrets/s/password"') == 1 and "hook: post-install,post-upgrade\n" in manifest
    plain = render("auth.secretName=users").stdout
    assert "apply" not in plain and part(manifest, "statefulset") == part(plain, "statefulset")  # no node restarts


def test_wrong_values():
    for settings, text in (
        ("replica=4", "replica"),
        ("replicas=0", "/replicas"),
        ("voters=2", "/voters"),
        ("voters=1", "a second, empty cluster"),
        ("persistence.size=10", "/persistence/size"),
        ("tls.enabled=true", "enabled"),
        ("fullnameOverride=1st", "must begin with a letter"),
        ("config.log.dirs=/data", "remove log.dirs"),
        (r"nodeConfig.2.broker\.rack=a", "remove broker.rack"),
        ("config.ssl.key.password=x", "extraEnv"),
        ("auth.secretName=a,auth.adminUser=root", "auth.superUsers"),
        ("auth.secretName=a,oauth.jwksUrl=https://a,oauth.issuer=a", "OAuth needs oauth.jwksUrl"),
        ("oauth.jwksUrl=https://a,oauth.issuer=a,oauth.audiences={a}", "OAuth needs auth.secretName"),
        ("oauth.jwksUrl=a", "/oauth/jwksUrl"),
        ("external.type=NodePort,external.host=a", "full control"),
        ("external.type=NodePort,auth.secretName=a", "node 1 has no address"),
        ("external.type=LoadBalancer,external.host=a,auth.secretName=a", "a host of its own"),
        ("image.digest=abc", "/image/digest"),
        ("bucket.url=logs", "/bucket/url"),
        ("bucket.backup=true", "needs bucket.url"),
        ("topics[0].name=a/b", "/topics/0/name"),
        ("topics[0].name=a,topics[0].partition=3", "partition"),
        ("topics[0].name=a,topics[1].name=a", "topics names a twice"),
        ("topics[0].name=a,topics[0].replicas=4", "cannot have 4 replicas"),
        ("users[0].name=a,users[0].secretName=s", "users needs auth.secretName"),
        ("auth.secretName=a,users[0].name=a,users[0].secretName=s,users[0].password=p", "password"),
        ("auth.secretName=a,auth.acls=false,acls[0].allow=a", "no node would enforce them"),
        ("auth.secretName=a,acls[0].alow=a", "alow"),
        (r"commonLabels.app\.kubernetes\.io/name=b", "from commonLabels"),
    ):
        assert_fails(render(settings), text)


def test_a_node_reads_its_settings_from_its_own_pod():
    external = "external.type=NodePort,external.host=a,external.allowAnonymous=true"
    assert render("voters=1,replicas=1").returncode == 0
    assert part(render("config.log.retention.hours=1", external).stdout, "configmap") == part(render().stdout, "configmap")
    assert part(render("replicas=16").stdout, "statefulset").replace("replicas: 16", "replicas: 3") == part(render().stdout, "statefulset")
    files = settings_files(render("replicas=17", "config.num.partitions=2,nodeConfig.17.num.partitions=4", external).stdout)
    assert "\nnum.partitions=2\n" in files["common.properties"]
    assert files["node-17.properties"].endswith("EXTERNAL://a:30917\nnum.partitions=4\n"), files


def test_settings_keep_their_values():
    kept = {
        "log.flush.interval.messages": 2**63 - 1,
        "log.retention.ms": 10**18,
        "log.retention.bytes": 2**53 - 1,
        "log.roll.ms": str(2**63 - 2),
        "default.replication.factor": -1,
        "listener.name.client.ssl.client.auth": "none",
        "num.replica.fetchers": 2,
        "confluent.balancer.enable": "false",
    }
    text = settings_files(render(values={"config": kept}).stdout)["common.properties"]
    assert "no node setting" not in render(values={"config": kept}).stdout
    for name, value in kept.items():
        assert f"\n{name}={value}\n" in text, name
    for number in 2**53 + 1, 10**19:
        assert_fails(render(values={"nodeConfig": {"1": {"log.retention.ms": number}}}), "put it in quotes")


def test_oauth():
    oauth = {"jwksUrl": "https://idp/keys", "issuer": "https://idp", "audiences": ["a", "b"]}
    values = {"auth": {"secretName": "users"}, "oauth": oauth}
    text = render("config.listener.name.client.oauthbearer.sasl.oauthbearer.clock.skew.seconds=1", values=values).stdout
    settings = settings_files(text)["common.properties"]
    for line in "512,OAUTHBEARER", "endpoint.url=https://idp/keys", "issuer=https://idp", "audience=a,b", "name=sub":
        assert line + "\n" in settings, settings
    assert "/etc/stele/oauth" not in text and "groups.claim" not in text and "use the OAuth tokens" in text
    text = render("oauth.caSecretName=ca,oauth.groupsClaim=roles,tls.secretName=tls", values=values).stdout
    assert "groups.claim.name=roles\n" in settings_files(text)["common.properties"] and "use the OAuth tokens" not in text
    assert "PLAIN,OAUTHBEARER\n" in settings_files(text)["common.properties"]
    assert "ca.location=/etc/stele/oauth/ca.crt" in text and "mountPath: /etc/stele/oauth" in text
    assert 'secretName: "ca"' in part(text, "statefulset")


def test_image():
    for settings, image, policy in (
        ("image.tag=dev", "stele:dev", "Never"),
        ("image.pullPolicy=Always", "stele:latest", "Always"),
        ("image.repository=r/s", "r/s:latest", "IfNotPresent"),
        (f"image.repository=r/s,image.digest={DIGEST}", f"r/s:latest@{DIGEST}", "IfNotPresent"),
    ):
        assert re.findall(r'image: "(.*)"\s+imagePullPolicy: (.*)', render(settings).stdout) == [(image, policy)] * 2


def test_warnings():
    assert "Warning" not in render("image.repository=r/s").stdout
    assert "# Warning: without image.repository" in render().stdout
    assert "# Warning: two voters survive no failure" in render("replicas=2").stdout
    local = "external.type=NodePort,external.host=a,external.allowAnonymous=true,external.trafficPolicy=Local"
    assert "only on its pod's machine" in render(local).stdout


def test_unknown_names_get_a_warning() -> None:
    for settings, text in (
        ("resources.limit.memory=4Gi", 'resources has the unknown key "limit"'),
        ("resources.limits.memroy=4Gi", 'resources.limits has the unknown key "memroy"'),
        ("resources.requests.cpus=1", '"cpus"'),
        ("podSecurityContext.fsGrup=1", '"fsGrup"'),
        ("securityContext.runAsUsr=1", '"runAsUsr"'),
        ("tolerations[0].operater=Exists", '"operater"'),
        ("nodeAffinity.required=a", '"required"'),
        ("extraEnv[0].name=A,extraEnv[0].valeu=b", '"valeu"'),
        ("extraVolumeMounts[0].path=/a", '"path"'),
        ("config.log.retention.hour=1", "no node setting log.retention.hour;"),
        ("nodeConfig.2.num.partition=1", "no node setting num.partition;"),
        ("config.listener.name.client.ssl.client.aut=none", "no node setting"),
    ):
        result = render("image.repository=r/s", settings)
        warnings = [line for line in result.stdout.splitlines() if line.startswith("# Warning")]
        assert result.returncode == 0 and len(warnings) == 1 and text in warnings[0], (settings, warnings, result.stderr)
    assert "Warning" not in render("resources=null,tolerations=null,auth.secretName=a", values=RARE_VALUES).stdout
    assert_fails(render("networkPolicy.clients[0].podSelecter.a=b"), "podSelecter")


def test_rare_values():
    text = render("metrics.serviceMonitor.enabled=true,removalCheck.denyKubectlScale=true", values=RARE_VALUES).stdout
    for line in "bytes=10000000000", "ratio=0.25", r"users=b\\c\nd=e", "//n3.example.com:9094", "//192.0.2.2:9094":
        assert line + "\n" in "".join(settings_files(text).values()), line
    for document in text.split("---\n")[1:]:
        has_pods = re.search(r"^kind: (StatefulSet|Job)$", document, re.MULTILINE) is not None
        assert len(re.findall(r'team"?: ?"?blue', document)) == 1 + has_pods, document
    assert text.count("externalTrafficPolicy: Local") == 3
    assert 'annotations: {"role":"r"}' in part(text, "service-account")
    assert text.count("serviceAccountName") == 1 and 'serviceAccountName: "a-stele"' in part(text, "statefulset")
    rules = dict(re.findall(r"port: (\d+)}\]\n(?: +from: (.*))?", part(text, "network-policy")))
    assert '"kafka":"yes"' in rules["9092"] and '"podSelector":{}' not in rules["9092"], rules
    assert '"node"' in rules["9093"] and rules["7837"] == '[{"podSelector":{}}]' and rules["9094"] == "", rules

    existing = render("serviceAccount.name=mine").stdout
    assert existing.count('serviceAccountName: "mine"') == 2 and "kind: ServiceAccount" not in existing
    assert "scheme: https" in render("metrics.serviceMonitor.enabled=true,tls.secretName=a").stdout
    assert "pre-upgrade" in render("removalCheck.always=true").stdout


def test_values_reused_from_the_first_chart():
    added = "commonLabels", "serviceAccount", "networkPolicy", "oauth", "image.digest", "external.trafficPolicy"
    added += "topics", "users", "acls", "applyTimeoutSeconds"
    external = "external.type=NodePort,external.host=a,external.allowAnonymous=true"
    result = render(external, *(f"{name}=null" for name in added))
    assert result.returncode == 0 and result.stdout == render(external).stdout, result.stderr


if __name__ == "__main__":
    subprocess.run(["helm", "lint", "--quiet", "--strict", "--kube-version=1.34.0", CHART], check=True)
    for test in [value for name, value in globals().items() if name.startswith("test_")]:
        test()
    print("test_rendering: ok")
