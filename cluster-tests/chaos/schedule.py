"""Draws the sequence of faults from a seed. Only the timing of the real processes differs between two runs."""

import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

ROLES = ("leader", "follower", "controller", "coordinator")
OVERLAP_CHANCE = 0.3


@dataclass(frozen=True)
class Step:
    fault: str
    role: str  # of the node that it hits, resolved when the step begins
    hold: float  # seconds until it is healed
    seed: int  # for the fault's own choices
    second_fault: str | None  # hits another node at the same time


def rounds(
    seed: int, faults: Sequence[str], overlapping: Sequence[str], roles: Sequence[str], hold: tuple[float, float]
) -> Iterator[list[Step]]:
    """Yields rounds without end. Each has every fault once. Two different `overlapping` faults can share a step."""
    rng = random.Random(seed)
    while True:
        steps = []
        for fault in rng.sample(faults, len(faults)):
            partners = [other for other in overlapping if other != fault] if fault in overlapping else []
            second = rng.choice(partners) if partners and rng.random() < OVERLAP_CHANCE else None
            steps.append(Step(fault, rng.choice(roles), round(rng.uniform(*hold), 2), rng.getrandbits(32), second))
        yield steps
