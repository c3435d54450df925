"""Runs the programs of a release's archive in a root that holds nothing else:  ARCHIVE CLANG TARGET [EMULATOR]

test.sh starts it in a network namespace of its own, beside an S3 server.
"""

import contextlib
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import urllib.parse
from collections.abc import Iterator
from pathlib import Path

from harness import Authority, wait_for
from harness.common import ROOT, bound_to_parent, run
from harness.provider import Provider

ARCHIVE, CLANG, TARGET, *EMULATOR = sys.argv[1:]
NAME_SERVER = "127.0.0.53"
IN_DNS, IN_HOSTS, STORE = "node.dns.test", "node.hosts.test", "store.dns.test"
CA_FILES = {
    "Debian": "/etc/ssl/certs/ca-certificates.crt",
    "Fedora": "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "CentOS 6": "/etc/pki/tls/certs/ca-bundle.crt",
    "SUSE": "/etc/ssl/ca-bundle.pem",
    "LibreSSL": "/etc/ssl/cert.pem",
}
OAUTH = "sasl.oauthbearer."
RECORDS = "".join(f"record {number}\n" for number in range(1000))


class Root:
    """The unpacked archive. `launchers` has a steled and a stele that run inside it."""

    def __init__(self, work: Path) -> None:
        self.work, self.path, self.launchers = work, work / "root", work / "build/bin"
        self.path.mkdir()
        self.launchers.mkdir(parents=True)
        run("tar", "-xf", ARCHIVE, "--strip-components=1", "-C", self.path)
        for name in EMULATOR:
            shutil.copy(shutil.which(name) or name, self.path)
        for name in "steled", "stele":
            words = [shutil.which("chroot"), self.path, *(f"/{one}" for one in EMULATOR), f"/bin/{name}"]
            (self.launchers / name).write_text(f'#!/bin/sh\nexec {" ".join(map(str, words))} "$@"\n')
            (self.launchers / name).chmod(0o755)

    def write(self, name: str, content: str | bytes) -> Path:
        file = self.path / name.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content.encode() if isinstance(content, str) else content)
        return file

    def stele(self, *words: object, stdin: str = "", check: bool = True) -> subprocess.CompletedProcess[str]:
        return run(self.launchers / "stele", *words, stdin=stdin, check=check, timeout=120)

    @contextlib.contextmanager
    def node(self, settings: dict[str, object]) -> Iterator[None]:
        out, log = self.work / "out", self.work / "log"
        command = [str(self.launchers / "steled")]
        for name, value in settings.items():
            command += ["--set", f"{name}={value}"]
        with out.open("w") as stdout, log.open("w") as stderr:
            process = subprocess.Popen(bound_to_parent(command), stdout=stdout, stderr=stderr)
        try:
            wait_for("the ready line", lambda: out.read_text() or process.poll() is not None)
            assert process.poll() is None, f"steled exited with {process.returncode}"
            yield
            process.terminate()
            assert process.wait(60) == 0, f"steled stopped with {process.returncode}"
        except BaseException:
            print(log.read_text()[-3000:])
            raise
        finally:
            process.kill()
            process.wait()


def serve_names() -> None:
    """A name server for which every name in dns.test is 127.0.0.1, and no other name exists."""
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind((NAME_SERVER, 53))

    def serve() -> None:
        while True:
            request, client = server.recvfrom(512)
            end = request.index(0, 12) + 1
            is_known = request[:end].endswith(b"\3dns\4test\0")
            has_address = is_known and request[end : end + 2] == b"\0\1"
            head = request[:2] + bytes([0x81, 0x80 if is_known else 0x83, 0, 1, 0, has_address, 0, 0, 0, 0])
            address = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton("127.0.0.1")
            server.sendto(head + request[12 : end + 4] + (address if has_address else b""), client)

    threading.Thread(target=serve, daemon=True).start()


def add_foreign_system(root: Root) -> None:
    """The files of a machine whose NSS and OpenSSL modules crash a program that loads them."""
    module = root.work / "module.so"
    source = "__attribute__((constructor)) static void crash(void) { __builtin_trap(); }"
    run(CLANG, f"--target={TARGET}", "-shared", "-nostdlib", "-o", module, "-x", "c", "-", stdin=source)
    for name in "/usr/lib/libnss_myhostname.so.2", "/usr/lib/libnss_resolve.so.2", "/usr/lib/provider.so":
        root.write(name, module.read_bytes())
    root.write("/etc/nsswitch.conf", "hosts: myhostname resolve [!UNAVAIL=return] files dns\n")
    root.write("/etc/resolv.conf", f"nameserver {NAME_SERVER}\n")
    root.write("/etc/hosts", f"127.0.0.1 {IN_HOSTS}\n")
    providers = "openssl_conf = init\n[init]\nproviders = providers\n[providers]\n"
    foreign = "foreign = foreign\n[foreign]\nmodule = /usr/lib/provider.so\nactivate = 1\n"
    root.write("/usr/lib/ssl/openssl.cnf", providers + foreign)


def properties(values: dict[str, object]) -> list[str]:
    return [f"-X{name}={value}" for name, value in values.items()]


def readme_tour(root: Root) -> None:
    (root.work / "stele-data").symlink_to(root.path / "stele-data")
    skipped = "make build", "build/hello"  # an archive has neither the sources nor libstele
    run("env", "-C", root.work, ROOT / "cluster-tests/manual/tour.sh", ROOT / "README.md", *skipped, timeout=300)


def tls_by_name_with_the_systems_cas(root: Root) -> None:
    add_foreign_system(root)
    authority = Authority(root.work / "ca")
    root.write("/node.pem", authority.issue("node", [IN_DNS, IN_HOSTS]).keystore.read_text())
    root.write("/ca.pem", authority.path.read_text())
    tls = {"ssl.keystore.location": "/node.pem", "ssl.truststore.location": "/ca.pem"}
    client = ["-b", f"{IN_HOSTS}:9093", "-Xsecurity.protocol=SSL"]
    with root.node({"listeners": f"SSL://{IN_DNS}:9093", **tls}):
        refused = root.stele(*client, "topic", "list", check=False)
        assert refused.returncode > 0 and "certificate" in refused.stderr, refused
        for distribution, name in CA_FILES.items():
            bundle = root.write(name, authority.path.read_text())
            assert root.stele(*client, "topic", "list", check=False).returncode == 0, distribution
            bundle.unlink()

        client.append("-Xssl.ca.location=/ca.pem")
        root.stele(*client, "topic", "create", "secret")
        codecs = "none", "gzip", "snappy", "lz4", "zstd"
        for codec in codecs:
            root.stele(*client, "produce", "secret", "--compression", codec, stdin=RECORDS)
        assert root.stele(*client, "consume", "secret", "--to", "end").stdout == RECORDS * len(codecs)

        # A provider that the user asks for is not replaced in silence.
        named = ("env", "OPENSSL_CONF=/usr/lib/ssl/openssl.cnf", root.launchers / "stele")
        refused = run(*named, *client, "topic", "list", check=False)
        assert refused.returncode > 0 and "TLS cannot be set up" in refused.stderr, refused


def oauth_over_https_with_the_systems_cas(root: Root) -> None:
    add_foreign_system(root)
    authority, provider = Authority(root.work / "ca"), Provider(root.work / "provider")
    provider.clients["app"] = "app-secret"
    provider.serve(authority)
    del provider.settings[OAUTH + "jwks.endpoint.ca.location"]
    bundle = root.write(CA_FILES["Fedora"], authority.path.read_text())
    root.write("/users", "node=node-secret\n")
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", OAUTH + "client.id": "app"}
    login |= {OAUTH + "client.secret": "app-secret", OAUTH + "token.endpoint.url": provider.url + "/token"}
    command = ["-b", f"{IN_DNS}:9092", *properties(login), "topic", "list"]
    settings = {"listeners": "SASL_PLAINTEXT://127.0.0.1:9092", "sasl.credentials.file": "/users"}
    with root.node(settings | provider.settings):
        wait_for("a login with a token", lambda: root.stele(*command))
        assert provider.grants and "/jwks" in provider.paths_read
        bundle.unlink()
        refused = root.stele(*command, check=False)
        assert refused.returncode > 0 and "certificate" in refused.stderr, refused


def backup_to_s3_by_name(root: Root) -> None:
    add_foreign_system(root)
    os.environ["AWS_ENDPOINT_URL"] = f"http://{STORE}:{urllib.parse.urlsplit(os.environ['AWS_ENDPOINT_URL']).port}"
    url = "s3://logs/prod"
    with root.node({"log.dirs": "/lost", "remote.storage.url": url}):
        root.stele("topic", "create", "orders")
        root.stele("config", "set", "--cluster", "remote.backup.enable=true")
        root.stele("produce", "orders", stdin=RECORDS)
        root.stele("backup", "now")
    shutil.rmtree(root.path / "lost")
    root.stele("backup", "verify", url)
    root.stele("backup", "restore", url, "--to", "/restored", "--yes")
    with root.node({"log.dirs": "/restored", "remote.storage.url": url}):
        assert root.stele("consume", "orders", "--to", "end").stdout == RECORDS


def main() -> None:
    for name in list(os.environ):
        if name.lower().endswith("_proxy") or name.startswith(("SSL_CERT_", "OPENSSL_", "STELE_BOOT", "STELE_PROFILE")):
            del os.environ[name]
    serve_names()
    tests = readme_tour, tls_by_name_with_the_systems_cas, oauth_over_https_with_the_systems_cas, backup_to_s3_by_name
    for test in tests:
        with tempfile.TemporaryDirectory() as work:
            test(Root(Path(work)))
        print(f"ok: {test.__name__}", flush=True)


main()
