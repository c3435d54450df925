"""Runs real Stele nodes for process tests and for the fault-injection suite."""

from .certificates import Authority
from .cluster import Cluster, Feature
from .common import Failure, Unavailable, wait_for
from .network import CLIENTS
from .node import Node
from .testing import run_test

__all__ = ["CLIENTS", "Authority", "Cluster", "Failure", "Feature", "Node", "Unavailable", "run_test", "wait_for"]
