"""Writes records with any bytes, headers and timestamps."""

from typing import Any

from harness import Cluster, Unavailable


def produce(cluster: Cluster, topic: str, records: list[dict[str, Any]], settings: dict[str, Any] | None = None) -> None:
    """Each record has the keyword arguments of confluent_kafka's Producer.produce, and by default goes to partition 0."""
    try:
        from confluent_kafka import Producer
    except ImportError:
        raise Unavailable("needs confluent_kafka; run tools/deps.sh full") from None
    errors: list[object] = []
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, **(settings or {})})
    for record in records:
        producer.produce(topic, on_delivery=lambda error, _: errors.append(error), **{"partition": 0, **record})
    producer.flush(60)
    assert errors == [None] * len(records), errors


def framed(schema_id: int, payload: bytes) -> bytes:
    """A value as a schema registry's serializer writes it."""
    return b"\0" + schema_id.to_bytes(4, "big") + payload
