"""Headless Chromium on the console of one node."""

import contextlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness import Cluster, Failure, Node, Unavailable, wait_for

try:
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service
except ImportError:
    webdriver = None

# The browser must contact nothing but the nodes.
FLAGS = [
    "--headless", "--hide-scrollbars", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
    "--disable-component-update", "--disable-sync", "--no-proxy-server", "--disable-dev-shm-usage",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--window-size=1280,900",
]  # fmt: skip


class Browser:
    def __init__(self, driver: Any) -> None:
        self.driver = driver

    def run(self, script: str, *arguments: object) -> Any:
        return self.driver.execute_script(script, *arguments)

    def open(self, node: Node, address: str = "") -> None:
        """Loads the console anew, as a bookmark does."""
        self.driver.get("about:blank")
        self.driver.get(f"http://{node.http_address}/#/{address}")

    def texts(self, selector: str) -> list[str]:
        return self.run("return [...document.querySelectorAll(arguments[0])].map((e) => e.textContent)", selector)

    def rows(self, card: str) -> list[list[str]]:
        """The cells of the table in the card with that title."""
        script = "return [...document.querySelectorAll(arguments[0])].map(r => [...r.cells].map(c => c.textContent))"
        return self.run(script, f'section[aria-label="{card}"] tbody tr')

    def until(self, what: str, condition: Any) -> Any:
        try:
            return wait_for(what, condition)
        except Failure as failure:
            raise Failure(f"{failure}; the page shows:\n{self.run('return document.body.innerText')}") from None

    def see(self, text: str, selector: str = "main") -> None:
        self.until(f"{text!r} in {selector}", lambda: any(text in found for found in self.texts(selector)))

    def column(self, card: str, index: int, expected: list[str]) -> None:
        """Waits until a column has exactly these cells."""
        self.until(f"{expected} in {card}", lambda: [row[index] for row in self.rows(card)] == expected)

    def click(self, text: str) -> None:
        """Waits for a link or button with exactly this text, and activates it."""
        script = """
            const found = [...document.querySelectorAll('a[href], button')].find((e) => e.textContent === arguments[0]);
            found?.click();
            return Boolean(found);
        """
        self.until(f"a link {text!r}", lambda: self.run(script, text))

    def type(self, *keys: str) -> None:
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def settle(self) -> None:
        """Waits until the page has all its data."""
        script = """
            const main = document.querySelector('main');
            return main.ariaBusy === 'false' && !/Loading…|Searching…/.test(main.textContent);
        """
        self.until("the data", lambda: self.run(script))

    def resize(self, width: int, height: int = 900) -> None:
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)

    def download(self, link: str, name: str) -> bytes:
        """Clicks a link, and returns the content of the file that the browser saves under that name."""
        with tempfile.TemporaryDirectory() as directory:
            self.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": directory})
            self.click(link)
            path = Path(directory, name)
            self.until(name, lambda: list(path.parent.iterdir()) == [path] and path.stat().st_size > 0)
            return path.read_bytes()

    def copy(self, label: str) -> str:
        """Opens the commands, clicks the Copy button of the one with that label, and returns the clipboard."""
        script = """
            const label = [...document.querySelectorAll('.commands p')].find((e) => e.textContent.startsWith(arguments[0]));
            if (label) label.parentNode.open = true;
            return label?.nextSibling.querySelector('button');
        """
        self.driver.execute_cdp_cmd("Browser.grantPermissions", {"permissions": ["clipboardReadWrite"]})
        self.until(f"the command {label!r}", lambda: self.run(script, label)).click()
        return self.run("return navigator.clipboard.readText()")

    def errors(self) -> list[str]:
        """Script errors and policy violations since the last call. A failed request is neither."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["source"] != "network"]


def shell(cluster: Cluster, command: str) -> str:
    """Runs a copied command in a POSIX shell, and returns its output."""
    environment = {"PATH": f"{cluster.programs.resolve()}:{os.environ['PATH']}", "STELE_BOOTSTRAP": cluster.bootstrap}
    done = subprocess.run(["sh", "-c", command], env=environment, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done
    return done.stdout


@contextlib.contextmanager
def browser(cluster: Cluster) -> Iterator[Browser]:
    """Fails at the end if a page had a script error or violated its content security policy."""
    chromium, driver_path = shutil.which("chromium"), shutil.which("chromedriver")
    if webdriver is None or chromium is None or driver_path is None:
        raise Unavailable("needs chromium, chromedriver and selenium; run tools/deps.sh full")
    options = webdriver.ChromeOptions()
    options.binary_location = chromium
    for flag in [*FLAGS, *(["--no-sandbox"] if os.geteuid() == 0 else [])]:
        options.add_argument(flag)
    options.set_capability("goog:loggingPrefs", {"browser": "WARNING"})
    driver = webdriver.Chrome(service=Service(driver_path), options=options)
    try:
        page = Browser(driver)
        yield page
        errors = page.errors()
        assert not errors, errors
    finally:
        driver.quit()
