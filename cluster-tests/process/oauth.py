"""OAuth on real nodes."""

import base64
import http.client
import json
import subprocess
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Cluster, Feature, run_test, wait_for
from harness.common import run
from harness.provider import Provider, write_atomically

Properties = Mapping[str, object]
OAUTH = "sasl.oauthbearer."
BEARER = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER"}
SECRET = "app+secret"
SKEW_S = 2
REAUTHENTICATIONS = "stele_authentication_renewals_total"


def start(cluster: Cluster, settings: Properties) -> Provider:
    provider = Provider(cluster.work / "provider")
    provider.clients["app"] = SECRET
    provider.serve(cluster.authority)
    for node in cluster.nodes:
        node.settings |= provider.settings | {OAUTH + "clock.skew.seconds": SKEW_S, **settings}
    cluster.start()
    return provider


def command(cluster: Cluster, properties: Properties, *words: object) -> list[object]:
    options = [word for name, value in properties.items() for word in ("-X", f"{name}={value}")]
    return [cluster.programs / "stele", "-b", cluster.bootstrap, *options, *words]


def refused(cluster: Cluster, properties: Properties, text: str, *words: object) -> None:
    """A command that only retried would outlast `run`'s timeout."""
    line = command(cluster, {"request.timeout.ms": 600000, **properties}, *(words or ("topic", "list")))
    done = run(*line, check=False)
    assert done.returncode in (1, 2) and text in done.stderr, done
    assert SECRET not in done.stderr and "eyJ" not in done.stderr, done


def with_token(path: Path, token: str) -> dict[str, object]:
    write_atomically(path, token + "\n")
    return BEARER | {OAUTH + "token.file": path}


def with_secret(cluster: Cluster, provider: Provider) -> dict[str, object]:
    names = {"token.endpoint.url": provider.url + "/token", "client.id": "app", "client.secret": SECRET}
    trust = {"https.ca.location": cluster.authority.path, OAUTH + "header.urlencode": "true"}
    return BEARER | trust | {OAUTH + name: value for name, value in names.items()}


def console(cluster: Cluster, authorization: str, path: str = "/api/topics") -> tuple[int, str, str]:
    connection = http.client.HTTPConnection(cluster[1].http_address, timeout=60)
    connection.request("GET", path, headers={"Authorization": authorization})
    response = connection.getresponse()
    return response.status, response.getheader("WWW-Authenticate", ""), response.read().decode()


def check_client_credentials(cluster: Cluster, provider: Provider) -> None:
    app = with_secret(cluster, provider)
    run(*command(cluster, app | {OAUTH + "scope": "a b&c", OAUTH + "audience": "x:y"}, "topic", "list"))
    assert provider.grants == [{"grant_type": "client_credentials", "scope": "a b&c", "audience": "x:y"}], provider.grants
    store, profile = cluster.work / "ca.p12", cluster.work / "java.properties"
    run("openssl", "pkcs12", "-export", "-nokeys", "-in", cluster.authority.path, "-out", store, "-passout", "pass:p")
    jaas = f'clientId=app clientSecret="{SECRET}" ssl.truststore.location="{store}" ssl.truststore.password=p'
    java = {name: app[name] for name in (*BEARER, OAUTH + "token.endpoint.url", OAUTH + "header.urlencode")}
    java["sasl.jaas.config"] = f"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required {jaas};"
    profile.write_text("".join(f"{name}={value}\n" for name, value in java.items()))
    run(*command(cluster, {}, "-F", profile, "topic", "list"))
    refused(cluster, app | {OAUTH + "client.id": "other"}, "status 401, invalid_client")
    refused(cluster, app | {OAUTH + "header.urlencode": "false"}, "header.urlencode=true")
    refused(cluster, app | {"https.ca.location": ""}, "https.ca.location")
    refused(cluster, app | {OAUTH + "token.endpoint.url": f"http://{cluster.free_address()}/"}, "cannot get a token")
    refused(cluster, app | {OAUTH + "client.secret": ""}, "exactly one of")
    refused(cluster, BEARER, "token.file")
    refused(cluster, BEARER | {OAUTH + "token.file": cluster.work / "none"}, "No such file")


def check_verdicts(cluster: Cluster, provider: Provider, token: str) -> None:
    verdict = json.loads(cluster.stele("user", "check-token", "-o", "json", stdin=token + "\n").stdout)
    assert verdict["valid"] and verdict["principal"] == "User:zoë" and verdict["groups"] == ["Group:ops"], verdict
    assert "Group:ops" in cluster.stele("user", "check-token", "--node", 2, stdin=token).stdout
    for text, wrong in ("audience", provider.token("a", aud="other")), ("expired", provider.token("a", -60)):
        done = cluster.stele("user", "check-token", stdin=wrong, check=False)
        assert done.returncode == 1 and text in done.stdout and wrong not in done.stdout + done.stderr, done
        refused(cluster, with_token(cluster.work / "wrong", wrong), "authentication failed")
    assert "without Bearer" in cluster.stele("user", "check-token", stdin="Bearer " + token, check=False).stderr


def check_console(cluster: Cluster, provider: Provider, token: str) -> None:
    status, _, text = console(cluster, "Bearer " + token)
    assert status == 200 and '"shop.a"' in text and "payroll" not in text, text
    assert console(cluster, "Bearer " + provider.token("zoë", more="x" * 20000))[0] == 200
    assert console(cluster, "Bearer " + token, "/api/doctor")[0] == 403
    assert console(cluster, "Bearer " + provider.token("root"), "/api/doctor")[0] == 200
    for wrong in provider.token("zoë", iss="other"), "a b", "":
        status, challenge, text = console(cluster, "Bearer " + wrong)
        assert status == 401 and challenge.startswith("Bearer"), (status, challenge, text)

    def guess(number: int) -> int:
        return console(cluster, "Basic " + base64.b64encode(f"admin:{number}".encode()).decode())[0]

    with ThreadPoolExecutor(12) as pool:
        assert set(pool.map(guess, range(10))) <= {401, 429}
        wait_for("a refused guess", lambda: 429 in pool.map(guess, range(12)))
        guesses = pool.map(guess, range(100))
        assert console(cluster, "Bearer " + token)[0] == 200
        assert set(guesses) <= {401, 429}


def check_service_account(cluster: Cluster) -> None:
    name, access = "system:serviceaccount:shop:billing", ("--operation", "Write", "--topic", "bills")
    cluster.stele("acl", "add", "--allow", "User:" + name, "--allow", "Team:a", *access)
    wait_for("the account's ACL", lambda: cluster.json("acl", "explain", "--principal", name, *access)["allowed"])
    for given, stored in (name, "User:" + name), ("Team:a", "Team:a"):
        wait_for("the list", lambda g=given, s=stored: s in cluster.stele("acl", "list", "--principal", g).stdout)
    assert "User:" + name in cluster.stele("acl", "remove", "--principal", name).stdout
    assert "User:" + name in cluster.stele("acl", "add", "--allow", name, *access).stdout
    warning = "does not limit the user " + name
    assert warning in cluster.stele("quota", "set", "--user", "User:" + name, "--produce", "1MiB").stderr
    wait_for("the quota", lambda: warning in cluster.stele("quota", "list").stderr)
    assert cluster.stele("quota", "delete", "--user", "User:" + name).stderr == ""


def tokens_and_groups(cluster: Cluster) -> None:
    provider = start(
        cluster,
        {
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:node;User:admin;User:root",
            OAUTH + "groups.claim.name": "realm.roles",
        },
    )
    token = provider.token("zoë", realm={"roles": ["ops"]})
    zoe = with_token(cluster.work / "token", token)
    cluster.stele("topic", "create", "payroll")
    cluster.stele("acl", "add", "--allow", "Group:ops", "--operation", "All", "--topic", "shop.", "--prefixed")
    explain = ("acl", "explain", "--principal", "zoë", "--operation", "Write", "--topic", "shop.a")
    for node in cluster.nodes:
        wait_for("the ACL", lambda n=node: cluster.json(*explain, "--member-of", "ops", via=n.address)["allowed"])
    assert not cluster.json(*explain)["allowed"]
    follower = cluster.others(cluster.controller())[0]
    run(*command(cluster, zoe | {"bootstrap.servers": follower.address}, "topic", "create", "shop.a"))
    refused(cluster, zoe, "not authorized", "topic", "create", "other")
    cluster.wait_healthy()
    check_client_credentials(cluster, provider)
    check_verdicts(cluster, provider, token)
    check_console(cluster, provider, token)
    check_service_account(cluster)
    assert "oauth_super_users" in cluster.stele("doctor", "-o", "json", check=False).stdout
    assert not any("eyJ" in node.log_text() for node in cluster.nodes)


def sessions_outlast_their_tokens(source: Cluster) -> None:
    """A producer with client credentials, a group consumer with a password, and a mirror with a token file."""
    provider = start(source, {"connections.max.reauth.ms": 2000})
    provider.expires_in_s = 2
    source.create_topic("t")
    source.stele("user", "create", "bob", stdin="secret")
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    bob = source.sasl_properties("bob", "secret")
    producer = source.spawn(command(source, with_secret(source, provider), "produce", "t"), **pipes)
    consumer = source.spawn(command(source, bob, "consume", "t", "--group", "g", "--from", "beginning"), **pipes)
    sent: list[str] = []

    def send() -> None:
        sent.append(f"{len(sent)}\n")
        producer.stdin.write(sent[-1])
        producer.stdin.flush()
        assert consumer.stdout.readline() == sent[-1], consumer.communicate()

    with Cluster(source.programs, 1, {"mirror.config.dir": source.work, "mirror.poll.interval.ms": 100}) as copy:
        copy.start()
        send()
        epoch = source.json("group", "describe", "g")["groups"][0]["group_epoch"]
        properties = with_token(source.work / "token", provider.token("mirror")) | {OAUTH + "token.file": "token"}
        lines = [f"{name}={value}\n" for name, value in (properties | {"bootstrap.servers": source.bootstrap}).items()]
        (source.work / "old").write_text("".join(lines))
        copy.stele("mirror", "create", "old", "--from", source.bootstrap, "--topics", "t", "--source-config", "old")

        short = with_token(source.work / "token", provider.token("mirror", 1))
        stale = with_token(source.work / "stale", provider.token("stale", 1))
        expiry = time.time() + 1 + SKEW_S
        reader = source.spawn(command(source, stale, "consume", "t"), **pipes)
        provider.rotate()
        wait_for("the tokens' end", lambda: send() or (time.time() > expiry and len(provider.grants) > 2))
        assert "authentication failed" in reader.communicate(timeout=60)[1] and reader.returncode == 1
        wait_for("the refusal", lambda: "refuses the token" in copy.stele("mirror", "status", "old", check=False).stdout)
        with_token(short[OAUTH + "token.file"], provider.token("mirror"))
        send()
        wait_for("the copy", lambda: copy.stele("consume", "t", "--to", "end").stdout == "".join(sent))

    assert source.json("group", "describe", "g")["groups"][0]["group_epoch"] == epoch and source[1].metric(REAUTHENTICATIONS) > 2
    assert producer.communicate(timeout=60) == ("", "") and producer.returncode == 0


def the_console_finds_the_listener_for_tokens(cluster: Cluster) -> None:
    """The peer listener is plaintext and asks for no login."""
    node, provider = cluster[1], Provider(cluster.work / "provider")
    node.settings |= provider.settings | cluster.tls_settings(node)
    node.settings["listeners"] = f"PLAINTEXT://{node.address},SASL_SSL://{cluster.free_address()}"
    node.settings["ssl.client.auth"] = "none"
    cluster.start()
    for path in "/api/topics", "/api/doctor":
        assert console(cluster, "Bearer " + provider.token("a"), path)[0] == 200
    assert console(cluster, "Bearer " + provider.token("a", -60))[0] == 401
    status, _, text = console(cluster, "Basic YTpi")
    assert status == 403 and "needs a bearer token" in text, text


def a_key_set_behind_a_bearer_token(cluster: Cluster) -> None:
    """As Kubernetes serves it. Then the server redirects, which is an outage for the node."""
    node, provider, token_file = cluster[1], Provider(cluster.work / "provider"), cluster.work / "reader"
    provider.key_reader = "reader.token"
    provider.serve(cluster.authority)
    write_atomically(token_file, provider.key_reader + "\n")
    node.settings |= provider.settings | {OAUTH + "jwks.endpoint.token.file": token_file}
    cluster.start()
    app = with_token(cluster.work / "token", provider.token("app"))
    run(*command(cluster, app, "topic", "list"))
    wait_for("the stored key set", lambda: any(cluster.work.rglob("stele-oauth-keys." + "?" * 8)))
    node.stop()
    provider.keys_moved_to = "/elsewhere"
    node.start()
    run(*command(cluster, app, "topic", "list"))
    assert node.get("/readyz")[0] == 200 and set(provider.paths_read) == {"/jwks"}, provider.paths_read
    assert "redirects are not followed" in node.log_text() and provider.key_reader not in node.log_text()


SETTINGS: dict[str, object] = {"offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0}
run_test(tokens_and_groups, size=2, features=[Feature.SASL], settings=SETTINGS, start=False)
run_test(sessions_outlast_their_tokens, size=1, features=[Feature.SASL], settings=SETTINGS, start=False)
run_test(the_console_finds_the_listener_for_tokens, size=1, start=False)
run_test(a_key_set_behind_a_bearer_token, size=1, features=[Feature.SASL], start=False)
