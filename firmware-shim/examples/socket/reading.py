#!/usr/bin/env python3
"""Sends a reading to the Lattice shim and waits until it is stored on disk.

    ./reading.py /run/lattice/readings.sock soil_moisture=41.5 pump=true
"""
import json
import socket
import sys
import time


def send_reading(path, values, timeout_s=60):
    """Returns when the shim has the reading on its disk. Raises ValueError for a reading that it refuses."""
    # An explicit timestamp stays correct however long the shim is down.
    line = json.dumps({"ts": round(time.time() * 1000), **values}) + "\n"
    deadline = time.monotonic() + timeout_s
    while True:
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as shim:
                shim.settimeout(10)
                shim.connect(path)
                shim.sendall(line.encode())
                answer = shim.makefile().readline().strip()
        except OSError:
            answer = ""
        if answer == "ok":
            return
        if answer:
            raise ValueError(answer)
        # The shim may be restarting.
        if time.monotonic() > deadline:
            raise TimeoutError(f"nobody answers at {path}")
        time.sleep(1)


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    pairs = (pair.split("=", 1) for pair in sys.argv[2:])
    send_reading(sys.argv[1], {name: json.loads(value) for name, value in pairs})
