"""An identity provider for tests, on the openssl command: it signs tokens, and can serve them and its keys."""

import base64
import http.server
import json
import ssl
import threading
import time
import urllib.parse
from pathlib import Path

from .certificates import Authority
from .common import require_programs, run

ISSUER, AUDIENCE = "https://provider.example", "stele"


def _base64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Provider:
    """Has one RS256 key at first. `keys_file` is its key set, and `settings` make a node accept its tokens."""

    def __init__(self, directory: Path) -> None:
        require_programs("openssl")
        directory.mkdir()
        self.keys_file = directory / "jwks.json"
        self.clients: dict[str, str] = {}  # the secrets of those that the token endpoint serves
        self.grants: list[dict[str, str]] = []  # the forms for which it has issued a token
        self.expires_in_s = 3600  # what it says of those tokens, which are valid for an hour
        self.url = ""  # set by serve
        self.key_reader = ""  # the bearer token that reading the key set needs, if any
        self.keys_moved_to = ""  # the path to which a read of the key set is redirected, if any
        self.paths_read: list[str] = []
        self.settings: dict[str, object] = {
            "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
            "sasl.oauthbearer.jwks.endpoint.url": self.keys_file.as_uri(),
            "sasl.oauthbearer.expected.issuer": ISSUER,
            "sasl.oauthbearer.expected.audience": AUDIENCE,
        }
        self._directory = directory
        self._keys: list[dict[str, str]] = []
        self.rotate()

    def rotate(self) -> None:
        """Publishes a further key, which signs from now on."""
        name = f"key{len(self._keys) + 1}"
        run("openssl", "genrsa", "-out", self._directory / name, 2048)
        modulus = run("openssl", "rsa", "-in", self._directory / name, "-noout", "-modulus").stdout.partition("=")[2]
        key = {"kty": "RSA", "kid": name, "use": "sig", "alg": "RS256", "n": _base64(bytes.fromhex(modulus)), "e": "AQAB"}
        write_atomically(self.keys_file, json.dumps({"keys": [*self._keys, key]}))
        self._keys.append(key)

    def token(self, subject: str, lifetime_s: int = 3600, **claims: object) -> str:
        now, name = int(time.time()), self._keys[-1]["kid"]
        body = {"iss": ISSUER, "aud": AUDIENCE, "sub": subject, "iat": now + min(lifetime_s, 0), "exp": now + lifetime_s}
        signed = ".".join(_base64(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": name}, body | claims))
        signature = run("openssl", "dgst", "-sha256", "-hex", "-sign", self._directory / name, stdin=signed).stdout
        return f"{signed}.{_base64(bytes.fromhex(signature.rpartition('=')[2]))}"

    def serve(self, authority: Authority) -> None:
        """Serves the key set at `url`/jwks and client credentials at `url`/token, over TLS, until the process ends."""
        provider = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                provider.paths_read.append(self.path)
                if provider.key_reader and self.headers["Authorization"] != f"Bearer {provider.key_reader}":
                    self.respond(401, {})
                elif provider.keys_moved_to and self.path != provider.keys_moved_to:
                    self.respond(307, {})
                else:
                    self.respond(200, json.loads(provider.keys_file.read_text()))

            def do_POST(self) -> None:
                form = self.rfile.read(int(self.headers["Content-Length"])).decode()
                self.respond(*provider._grant(self.headers["Authorization"], dict(urllib.parse.parse_qsl(form))))

            def respond(self, status: int, body: object) -> None:
                text = json.dumps(body).encode()
                self.send_response(status)
                self.send_header("Content-Length", str(len(text)))
                if status == 307:
                    self.send_header("Location", provider.url + provider.keys_moved_to)
                self.end_headers()
                self.wfile.write(text)

            def log_message(self, *_: object) -> None:
                pass

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(authority.issue("provider", ["127.0.0.1"]).keystore)
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.url = f"https://127.0.0.1:{server.server_port}"
        self.settings["sasl.oauthbearer.jwks.endpoint.url"] = f"{self.url}/jwks"
        self.settings["sasl.oauthbearer.jwks.endpoint.ca.location"] = authority.path

    def _grant(self, authorization: str, form: dict[str, str]) -> tuple[int, object]:
        login = base64.b64decode(authorization.removeprefix("Basic ")).decode()
        client, _, secret = map(urllib.parse.unquote_plus, login.partition(":"))
        if self.clients.get(client) != secret or form.get("grant_type") != "client_credentials":
            return 401, {"error": "invalid_client"}
        self.grants.append(form)
        return 200, {"access_token": self.token(client), "expires_in": self.expires_in_s}


def write_atomically(path: Path, text: str) -> None:
    path.with_suffix(".new").write_text(text)
    path.with_suffix(".new").replace(path)
