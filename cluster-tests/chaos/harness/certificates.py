"""A certificate authority for tests, on the openssl command."""

import ipaddress
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from .common import require_programs, run

DAY = 86400
NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc")


@dataclass(frozen=True)
class Certificate:
    certificate: Path
    key: Path
    keystore: Path  # the key and the certificate, for ssl.keystore.location

    @property
    def client_properties(self) -> dict[str, object]:
        """For libstele, `stele -X` and kcat."""
        return {"ssl.certificate.location": self.certificate, "ssl.key.location": self.key}


class Authority:
    """A new CA in a new directory. `path` is its certificate, for ssl.ca.location and ssl.truststore.location."""

    def __init__(self, directory: Path, name: str = "Test CA") -> None:
        require_programs("openssl")
        directory.mkdir()
        self._directory = directory
        self._issued = 0
        self.path = directory / "ca.pem"
        (directory / "index").touch()
        (directory / "ca.cnf").write_text(
            f"[ca]\ndefault_ca = own\n[own]\ndatabase = {directory}/index\nnew_certs_dir = {directory}\n"
            f"certificate = {self.path}\nprivate_key = {directory}/ca.key\nrand_serial = yes\nunique_subject = no\n"
            "default_md = sha256\ncopy_extensions = copy\npolicy = any\n[any]\ncommonName = supplied\n"
        )
        run(
            "openssl", "req", "-x509", *NEW_KEY, "-keyout", directory / "ca.key", "-out", self.path, "-days", 3650,
            "-subj", f"/CN={name}", "-addext", "keyUsage=keyCertSign",
        )  # fmt: skip

    def issue(self, name: str, hosts: Iterable[str] = (), days: float = 365, usage: str = "") -> Certificate:
        """A certificate with the subject CN=name, for servers and clients unless `usage` names an extended key usage.

        With negative `days` it has expired.
        """
        self._issued += 1
        stem = self._directory / f"issued{self._issued}"
        issued = Certificate(stem.with_suffix(".crt"), stem.with_suffix(".key"), stem.with_suffix(".pem"))
        names = ",".join(_alternative_name(host) for host in hosts)
        run(
            "openssl", "req", *NEW_KEY, "-keyout", issued.key, "-out", stem, "-subj", f"/CN={name}",
            "-addext", "basicConstraints=CA:FALSE", *(("-addext", f"subjectAltName={names}") if names else ()),
            *(("-addext", f"extendedKeyUsage={usage}") if usage else ()),
        )  # fmt: skip
        run(
            "openssl", "ca", "-batch", "-notext", "-config", self._directory / "ca.cnf", "-in", stem,
            "-out", issued.certificate, "-startdate", _date(min(days, 0) - 30), "-enddate", _date(days),
        )  # fmt: skip
        issued.keystore.write_text(issued.key.read_text() + issued.certificate.read_text())
        return issued

    def expired_copy(self) -> str:
        """This CA's certificate as it was before a renewal with the same name and key."""
        request, key = self._directory / "ca.csr", self._directory / "ca.key"
        run("openssl", "x509", "-x509toreq", "-copy_extensions", "copy", "-in", self.path, "-key", key, "-out", request)
        return run(
            "openssl", "ca", "-batch", "-notext", "-selfsign", "-config", self._directory / "ca.cnf", "-in", request,
            "-startdate", _date(-30), "-enddate", _date(-1),
        ).stdout  # fmt: skip


def _alternative_name(host: str) -> str:
    try:
        return f"IP:{ipaddress.ip_address(host)}"
    except ValueError:
        return f"DNS:{host}"


def _date(days_from_now: float) -> str:
    return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days_from_now * DAY))
