# SPDX-License-Identifier: Apache-2.0
"""PID 1 of the guest. Starts and signals processes for guest.py, over a link that only the lab can reach.

Each TCP connection carries one request, as a line of JSON:

    {"argv": [...], "env": {...}, "input": TEXT, "log": PATH}   replies {"pid": N}, and later {"code": N, "out": TEXT, "err": TEXT}
    {"signal": N, "pid": N}                                     replies {}

Run as `python3 agent.py ADDRESS PORT`."""

import contextlib
import json
import os
import socket
import subprocess
import sys
import threading
from typing import Any


def reply(connection: socket.socket, **fields: Any) -> None:
    connection.sendall(json.dumps(fields).encode() + b"\n")


def run(connection: socket.socket, request: dict[str, Any]) -> None:
    with open(request["log"], "ab") if request["log"] else contextlib.nullcontext(subprocess.PIPE) as output:
        child = subprocess.Popen(request["argv"], env=request["env"], stdin=subprocess.PIPE, stdout=output, stderr=output, text=True,
                                 errors="replace", start_new_session=True)
    reply(connection, pid=child.pid)
    out, err = child.communicate(request["input"])
    reply(connection, code=child.returncode, out=out, err=err)


def serve(connection: socket.socket) -> None:
    with connection, connection.makefile() as lines:
        request = json.loads(lines.readline())
        if "argv" in request:
            run(connection, request)
            return
        with contextlib.suppress(ProcessLookupError):
            os.kill(request["pid"], request["signal"])
        reply(connection)


def main() -> None:
    listener = socket.create_server((sys.argv[1], int(sys.argv[2])))
    print("the agent listens", flush=True)
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()


if __name__ == "__main__":
    main()
