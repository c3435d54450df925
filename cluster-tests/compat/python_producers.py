"""librdkafka or kafka-python, by its NAME, as a producer of turned_away.py."""

import os
import sys
import time
from collections.abc import Callable
from typing import Any

Produce = Callable[[], object]


def open_librdkafka(servers: str, token: str) -> Produce:
    from confluent_kafka import KafkaException, Producer

    settings: dict[str, object] = {"bootstrap.servers": servers, "log_level": 0}
    if token:
        settings |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER"}
        settings["oauth_cb"] = lambda _: (token, time.time() + 3600)
    producer = Producer(settings)

    def produce() -> None:
        errors = []
        producer.produce("orders", b"order", on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if errors != [None]:
            raise KafkaException(*errors)

    return produce


def open_kafka_python(servers: str, token: str) -> Produce:
    import kafka

    settings: dict[str, Any] = {"bootstrap_servers": servers}
    if token:
        from kafka.net.sasl.oauth import AbstractTokenProvider

        settings |= {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "OAUTHBEARER"}
        settings["sasl_oauth_token_provider"] = type("Provider", (AbstractTokenProvider,), {"token": lambda _: token})()
    producer = kafka.KafkaProducer(**settings)
    return lambda: producer.send("orders", b"order").get()


def main() -> None:
    open_producer = {"librdkafka": open_librdkafka, "kafka-python": open_kafka_python}[sys.argv[1]]
    producers: dict[str, Produce] = {}
    print("ready", flush=True)
    for line in sys.stdin:
        label, servers, token = line.rstrip("\n").split(" ")
        try:
            if label not in producers:
                producers[label] = open_producer(servers, token)
            producers[label]()
            print("ok", flush=True)
        except Exception as error:  # noqa: BLE001 - the caller judges the error
            print(repr(error), flush=True)
    os._exit(0)


main()
