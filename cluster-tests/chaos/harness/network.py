"""A network namespace for each node, with the harness's namespace as the router between them.

Node K has the address 10.77.0.K. The harness and the clients that it starts have 10.77.0.254. Every packet passes the
router's nftables rules, which drop it silently or divert it through a delay line.
"""

import fcntl
import functools
import heapq
import itertools
import os
import re
import select
import struct
import threading
import time
from collections.abc import Iterable
from pathlib import Path

from . import sandbox
from .common import Failure, Unavailable, require_programs, run

CLIENTS = 254  # In place of a node id: the harness and all clients.
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000

RULES = """
table ip chaos {
    set blocked { type ipv4_addr . ipv4_addr; }
    set delayed { type ipv4_addr; }
    counter dropped {}
    chain lossy {
        type filter hook forward priority filter;
    }
    chain firewall {
        type filter hook postrouting priority filter;
    }
    chain arriving {
        type filter hook prerouting priority mangle;
        ip saddr . ip daddr @blocked counter name dropped drop
        iifname "node*" ip saddr @delayed meta mark set 1
    }
    chain leaving {
        type filter hook postrouting priority mangle;
        ip saddr . ip daddr @blocked counter name dropped drop
    }
}
"""


def host(member: int) -> str:
    assert 1 <= member <= CLIENTS
    return f"10.77.0.{member}"


class DelayLine:
    """Holds back the packets that are routed to a TUN device. Unlike netem, TUN is in almost every kernel."""

    def __init__(self) -> None:
        self.seconds_by_source: dict[int, float] = {}
        self.packets = 0
        try:
            self._device = os.open("/dev/net/tun", os.O_RDWR)
            fcntl.ioctl(self._device, TUNSETIFF, struct.pack("16sH22x", b"delay", IFF_TUN | IFF_NO_PI))
        except OSError as error:
            raise Unavailable(f"needs /dev/net/tun: {error.strerror}") from None
        # The rule for marked packets must come before the local table, or packets for the clients would skip it.
        run("ip", "-batch", "-", stdin="""
            link set delay up txqueuelen 10000
            route add default dev delay table 100
            rule add priority 20 lookup local
            rule delete priority 0
            rule add priority 10 fwmark 1 lookup 100
        """)  # fmt: skip
        threading.Thread(target=self._relay, daemon=True).start()

    def _relay(self) -> None:
        held: list[tuple[float, int, bytes]] = []
        arrival = itertools.count()
        while True:
            wait = max(0.0, held[0][0] - time.monotonic()) if held else None
            if select.select([self._device], [], [], wait)[0]:
                packet = os.read(self._device, 65536)
                if packet[0] >> 4 == 4:  # IPv4; byte 15 is the last of the source address
                    due = time.monotonic() + self.seconds_by_source.get(packet[15], 0)
                    heapq.heappush(held, (due, next(arrival), packet))
                    self.packets += 1
            while held and held[0][0] <= time.monotonic():
                os.write(self._device, heapq.heappop(held)[2])


@functools.cache
def delay_line() -> DelayLine:
    """The one delay line of this process."""
    return DelayLine()


class Network:
    """Members are node ids, or CLIENTS. Faults add up until `heal`."""

    def __init__(self) -> None:
        sandbox.require_entered()
        require_programs("nft", "nsenter")
        self._nodes: list[int] = []
        self._delay_line: DelayLine | None = None
        try:
            run("nft", "-f", "-", stdin=RULES)
        except Failure as failure:
            raise Unavailable(f"needs nftables in the kernel: {failure}") from None
        # With early demux, a packet for a client's socket would skip the delay line or be dropped on the way to it.
        switches = {"ip_forward": 1, "ip_early_demux": 0, "conf/all/rp_filter": 0, "conf/default/rp_filter": 0}
        for name, value in switches.items():
            Path("/proc/sys/net/ipv4", name).write_text(str(value))

    def attach(self, node: int) -> list[str]:
        """Creates the node's namespace, and returns the prefix that runs a command in it."""
        name, router = f"node{node}", host(CLIENTS)
        run("ip", "netns", "add", name)
        run("ip", "-batch", "-", stdin=f"""
            link add {name} type veth peer name eth0 netns {name}
            address add {router} peer {host(node)} dev {name}
            link set {name} up
        """)  # fmt: skip
        run("ip", "-netns", name, "-batch", "-", stdin=f"""
            link set lo up
            address add {host(node)} peer {router} dev eth0
            link set eth0 up
            route add default via {router}
        """)  # fmt: skip
        self._nodes.append(node)
        return ["nsenter", f"--net=/run/netns/{name}"]

    def block(self, sources: Iterable[int], targets: Iterable[int]) -> None:
        """Drops the packets from the sources to the targets. The other direction still works."""
        pairs = ", ".join(f"{host(a)} . {host(b)}" for a, b in itertools.product(sources, targets) if a != b)
        run("nft", f"add element ip chaos blocked {{ {pairs} }}")

    def partition(self, one_side: Iterable[int], other_side: Iterable[int]) -> None:
        """Drops the packets between two sides, in both directions."""
        one_side, other_side = list(one_side), list(other_side)
        self.block(one_side, other_side)
        self.block(other_side, one_side)

    def isolate(self, node: int) -> None:
        """Cuts a node off from all other nodes and from the clients."""
        self.partition([node], [*self._nodes, CLIENTS])

    def delay(self, node: int, seconds: float) -> None:
        """Delays every packet that the node sends."""
        self._delay_line = delay_line()
        self._delay_line.seconds_by_source[node] = seconds
        run("nft", f"add element ip chaos delayed {{ {host(node)} }}")

    def lose(self, percent: int) -> None:
        """Drops that share of the packets between nodes, at random."""
        run("nft", f"add rule ip chaos lossy numgen random mod 100 < {percent} counter name dropped drop")

    def lose_large(self, node: int, both_ways: bool = False) -> None:
        """Drops the full-sized packets that the node sends to other nodes, as a wrong MTU does."""
        for end in ["saddr", "daddr"] if both_ways else ["saddr"]:
            run("nft", f"add rule ip chaos lossy ip {end} {host(node)} meta length > 1450 counter name dropped drop")

    def close_port(self, address: str) -> None:
        """Drops the packets of nodes and clients to a listener. Its node can still connect to the others."""
        ip, port = address.split(":")
        run("nft", f"add rule ip chaos firewall ip daddr {ip} tcp dport {port} counter name dropped drop")

    def forget_connections(self) -> None:
        """Drops the packets of every open connection between nodes, as a firewall that lost its state. New ones work."""
        ends = []
        for node in self._nodes:
            sockets = run("nsenter", f"--net=/run/netns/node{node}", "ss", "-Htn", "state", "established").stdout
            pairs = re.findall(r"([\d.]+)]?:(\d+) +(?:\[::ffff:)?([\d.]+)]?:(\d+)", sockets)  # Java maps them to IPv6
            ends += [" . ".join(pair) for pair in pairs]
        match = f"ip saddr . tcp sport . ip daddr . tcp dport {{ {', '.join(ends)} }}"
        run("nft", "-f", "-", stdin=f"add rule ip chaos lossy {match} counter name dropped drop")

    def heal(self) -> None:
        run("nft", "flush set ip chaos blocked; flush set ip chaos delayed")
        run("nft", "flush chain ip chaos lossy; flush chain ip chaos firewall")

    def close(self) -> None:
        """Removes the nodes' namespaces and the rules, so that another Network can be created."""
        for node in self._nodes:
            run("ip", "-batch", "-", stdin=f"link delete node{node}\nnetns delete node{node}\n")
        run("nft", "delete table ip chaos")

    def affected_packets(self) -> int:
        """The packets dropped or delayed so far. It shows that a fault had an effect."""
        words = run("nft", "list counter ip chaos dropped").stdout.split()
        return int(words[words.index("packets") + 1]) + (self._delay_line.packets if self._delay_line else 0)
