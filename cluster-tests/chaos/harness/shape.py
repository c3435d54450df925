"""The shapes of cluster that the variable STELE_SHAPE selects."""

import os
import sys
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Shape:
    settings: dict[str, object] = field(default_factory=dict)  # They override those given to the Cluster.
    controller_ids: tuple[int, ...] = ()  # of dedicated controllers


SHAPES = {
    "controllers": Shape(controller_ids=(101, 102, 103)),
    "64-shards": Shape({"num.network.threads": 64}),
    "128-mib": Shape({"memory.limit": 128 << 20}),
}
# The prefixes of the settings that an operator would put in a dedicated controller's file. It gets no others.
CONTROLLER_SETTINGS = (
    *("controller.", "metadata.", "broker.session.", "broker.heartbeat.", "leader.imbalance.", "remote.storage."),
    *("ssl.", "sasl.", "authorizer.", "super.users"),
)

NAME = os.environ.get("STELE_SHAPE", "")
if NAME and NAME not in SHAPES:
    sys.exit(f"STELE_SHAPE is {NAME!r}; unset it, or choose from {', '.join(SHAPES)}")
SELECTED = SHAPES.get(NAME, Shape())
