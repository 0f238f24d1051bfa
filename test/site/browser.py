# SPDX-License-Identifier: Apache-2.0
"""Drives a headless Chromium through ChromeDriver's WebDriver API. The browser can reach only 127.0.0.1."""

import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from typing import Any

from test.lab.process import wait_until

TIMEOUT_S = 60
ARGUMENTS = ["--headless", "--disable-gpu", "--disable-dev-shm-usage", "--disable-quic", "--no-first-run", "--no-proxy-server",
             "--disable-background-networking", "--disable-component-update", "--disable-sync", "--force-prefers-reduced-motion",
             "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


class Browser:
    def __init__(self, driver_port: int, width: int, height: int) -> None:
        self.port, self.width, self.path = driver_port, width, "/session"
        as_root = ["--no-sandbox"] if os.geteuid() == 0 else []  # Chromium's sandbox refuses to run as root
        options = {"args": ARGUMENTS + as_root,
                   "mobileEmulation": {"deviceMetrics": {"width": width, "height": height, "mobile": False, "touch": False}}}
        wanted = {"goog:chromeOptions": options, "goog:loggingPrefs": {"browser": "SEVERE"}}
        self.path += "/" + self.call("POST", "", capabilities={"alwaysMatch": wanted})["sessionId"]

    def call(self, method: str, path: str, **body: Any) -> Any:
        with closing(HTTPConnection("127.0.0.1", self.port, timeout=2 * TIMEOUT_S)) as connection:
            connection.request(method, self.path + path, json.dumps(body) if method == "POST" else None)
            response = connection.getresponse()
            value = json.load(response)["value"]
        assert response.status == 200, value["message"]
        return value

    def close(self) -> None:
        self.call("DELETE", "")

    def open(self, url: str) -> None:
        self.call("POST", "/url", url=url)

    def evaluate(self, expression: str) -> Any:
        """Returns the value of a JavaScript expression, in which all(selector) is an array of elements."""
        return self.call("POST", "/execute/sync", script=f"const all = s => [...document.querySelectorAll(s)]; return {expression}",
                         args=[])

    def wait_for(self, expression: str) -> Any:
        return wait_until(lambda: self.evaluate(expression), expression, TIMEOUT_S, 0.2, lambda: "\n".join(self.errors()))

    def element(self, selector: str, text: str = "") -> str:
        """Waits for a visible element that contains the text, and returns its path in the API."""
        found = self.wait_for(f"all({json.dumps(selector)}).find(e => e.checkVisibility() && e.textContent.includes({json.dumps(text)}))")
        return "/element/" + next(iter(found.values()))

    def click(self, selector: str, text: str = "") -> None:
        self.call("POST", self.element(selector, text) + "/click")

    def type(self, selector: str, text: str) -> None:
        self.call("POST", self.element(selector) + "/value", text=text)

    def clipboard(self) -> str:
        self.call("POST", "/permissions", descriptor={"name": "clipboard-read"}, state="granted")
        return self.evaluate("navigator.clipboard.readText()")

    def errors(self) -> list[str]:
        """Returns the script errors and the failed or refused requests since the last call."""
        return [entry["message"] for entry in self.call("POST", "/se/log", type="browser")]


@contextmanager
def chromium(width: int, height: int) -> Iterator[Browser]:
    assert shutil.which("chromedriver"), "chromedriver is missing; install it with test/deps --site"
    with subprocess.Popen(["chromedriver", "--port=0"], stdout=subprocess.PIPE, text=True) as driver:
        try:
            port = next(int(m[1]) for line in driver.stdout if (m := re.search(r"started successfully on port (\d+)", line)))
            with closing(Browser(port, width, height)) as browser:
                yield browser
        finally:
            driver.terminate()
