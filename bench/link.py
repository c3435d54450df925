"""A network link with a delay, for the connections between nodes. It needs root.

The script runs in a network namespace of its own, in which every packet for FAR passes a TUN device. So the nodes' TCP
connections see the delay, as on a real link.
"""

import fcntl
import multiprocessing
import os
import select
import struct
import sys
import time
from collections import deque
from contextlib import ExitStack
from multiprocessing.sharedctypes import Synchronized

from harness import run

INSIDE = "STELE_BENCH_INSIDE"
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
NEAR, FAR = "10.88.0.1", "10.88.0.2"  # nodes listen on NEAR, and reach each other at FAR
PEER_PORTS = 50  # above a node's client port


def is_inside() -> bool:
    return INSIDE in os.environ


def enter_namespace() -> None:
    """Starts the script again, unless it is inside. It can download nothing from then on."""
    if not is_inside():
        os.execvpe("unshare", ["unshare", "--net", sys.executable, *sys.argv], os.environ | {INSIDE: "1"})


def listener_settings(port: int | str, peer_port: int | str) -> list[str]:
    """The same for Kafka and Stele. Clients have no delay."""
    return [
        f"listeners=CLIENT://127.0.0.1:{port},PEER://{NEAR}:{peer_port}",
        f"advertised.listeners=CLIENT://127.0.0.1:{port},PEER://{FAR}:{peer_port}",
        "listener.security.protocol.map=CLIENT:PLAINTEXT,PEER:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name=PEER",
    ]


def reflect(device: int, one_way_s: Synchronized[float]) -> None:
    """Returns each packet after the delay, with its addresses swapped. That leaves its checksums valid."""
    held: deque[tuple[float, bytes]] = deque()
    while True:
        wait_s = max(0.0, held[0][0] - time.monotonic()) if held else None
        if select.select([device], [], [], wait_s)[0]:
            packet = os.read(device, 65536)
            if packet[0] >> 4 == 4:
                swapped = b"".join((packet[:12], packet[16:20], packet[12:16], memoryview(packet)[20:]))
                held.append((time.monotonic() + one_way_s.value, swapped))
        while held and held[0][0] <= time.monotonic():
            os.write(device, held.popleft()[1])


def start_link(cleanup: ExitStack) -> Synchronized[float]:
    """Returns the one-way delay in seconds, which the caller may change."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"far", IFF_TUN | IFF_NO_PI))
    run("ip", "link", "set", "lo", "up")
    run("ip", "address", "add", NEAR, "peer", FAR, "dev", "far")
    run("ip", "link", "set", "far", "up", "mtu", "65535", "txqueuelen", "10000")
    context = multiprocessing.get_context("fork")
    one_way_s: Synchronized[float] = context.Value("d", 0.0)
    process = context.Process(target=reflect, args=(device, one_way_s), daemon=True)
    process.start()
    cleanup.callback(process.kill)
    return one_way_s
