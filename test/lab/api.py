# SPDX-License-Identifier: Apache-2.0
"""A small Kubernetes API client for the tests. A request takes 1-2 ms, whereas a kubectl process takes 100 ms."""

import http.client
import json
import socket
import ssl
import threading
from typing import Any
from urllib.parse import quote

from test.lab.process import wait_until
from test.lab.sandbox import Sandbox

MERGE = "application/merge-patch+json"
STRATEGIC = "application/strategic-merge-patch+json"
METALLB = "/apis/metallb.io/v1beta1"


class ApiError(RuntimeError):
    def __init__(self, method: str, path: str, status: int, body: Any) -> None:
        message = body.get("message", "") if isinstance(body, dict) else str(body)
        super().__init__(f"{method} {path}: {status} {message}")
        self.status, self.body = status, body


class _Connection(http.client.HTTPSConnection):
    """An HTTPS connection whose socket is opened in a network namespace of the sandbox."""

    def __init__(self, sandbox: Sandbox, netns: str, host: str, port: int, context: ssl.SSLContext, timeout: float) -> None:
        super().__init__(host, port, context=context, timeout=timeout)
        self._sandbox, self._netns, self._tls = sandbox, netns, context

    def connect(self) -> None:
        with self._sandbox.in_netns(self._netns):
            raw = socket.create_connection((self.host, self.port), self.timeout)
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.sock = self._tls.wrap_socket(raw, server_hostname=self.host)


class Api:
    """An API client for one user. Thread-safe: each thread has its own connection."""

    def __init__(self, sandbox: Sandbox, netns: str, host: str, port: int, ca_file: str, token: str) -> None:
        self._target = (sandbox, netns, host, port)
        self._tls = ssl.create_default_context(cafile=ca_file)
        self._token = token
        self._local = threading.local()

    def headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self._token}", "Accept": "application/json"}

    def connection(self, timeout: float) -> _Connection:
        """Returns the calling thread's connection, for requests that exchange() cannot make."""
        if getattr(self._local, "c", None) is None:
            self._local.c = _Connection(*self._target, self._tls, timeout)
        return self._local.c

    def exchange(self, method: str, path: str, body: Any = None, content_type: str = "application/json",
                 timeout: float = 30) -> tuple[int, Any]:
        """Returns (status, decoded body). Raises OSError if the server is unreachable. Reopens a connection that was closed while idle."""
        data = None if body is None else body.encode() if isinstance(body, str) else json.dumps(body).encode()
        headers = self.headers()
        if data is not None:
            headers["Content-Type"] = content_type
        for attempt in (1, 2):
            c = self.connection(timeout)
            fresh = c.sock is None
            c.timeout = timeout
            if c.sock is not None:
                c.sock.settimeout(timeout)
            try:
                c.request(method, path, data, headers)
                response = c.getresponse()
                raw = response.read()
                break
            except (OSError, http.client.HTTPException) as e:
                c.close()
                self._local.c = None
                if fresh or attempt == 2 or isinstance(e, TimeoutError):
                    raise OSError(f"{method} {path}: {e!r}") from e
        try:
            return response.status, json.loads(raw)
        except ValueError:
            return response.status, raw.decode(errors="replace")

    def call(self, method: str, path: str, body: Any = None, content_type: str = "application/json") -> Any:
        """With etcd 3.5 the API server refuses the first list of a resource until its cache is filled. Like kubectl, this tries again."""
        def attempt() -> tuple[int, Any] | None:
            status, response = self.exchange(method, path, body, content_type)
            is_starting = status == 429 and "storage is (re)initializing" in str(response)
            return None if is_starting else (status, response)

        status, response = wait_until(attempt, f"the API server has filled its cache for {path}", 30)
        if status >= 300:
            raise ApiError(method, path, status, response)
        return response

    def get(self, path: str) -> Any:
        return self.call("GET", path)

    def find(self, path: str) -> Any:
        """Like get(), but returns None if the object does not exist."""
        try:
            return self.call("GET", path)
        except ApiError as e:
            if e.status == 404:
                return None
            raise

    def items(self, path: str, labels: str = "", fields: str = "") -> list[Any]:
        query = "&".join(f"{k}={quote(v)}" for k, v in (("labelSelector", labels), ("fieldSelector", fields)) if v)
        return self.call("GET", path + ("?" + query if query else ""))["items"]

    def create(self, path: str, body: Any) -> Any:
        return self.call("POST", path, body)

    def patch(self, path: str, body: Any, content_type: str = MERGE) -> Any:
        return self.call("PATCH", path, body, content_type)

    def delete(self, path: str) -> Any:
        return self.call("DELETE", path)
