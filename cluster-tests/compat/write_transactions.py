"""Writes the transactional shapes of shapes_lib.sh: write_transactions.py SERVERS

Three transactional producers and a plain one interleave their batches. It prints TOPIC OFFSET KEY VALUE for each record
that a read_committed consumer has to get once the cleaner is done. Every other value is "aborted" or superseded.
"""

import random
import sys

from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient

CONFIG = {"bootstrap.servers": sys.argv[1], "log_level": 2}
WHOLE, TRIMMED, COMPACTED = MIXED = ["transactions", "transactions-trimmed", "transactions-compacted"]
ALL_ABORTED = "transactions-all-aborted"
stored: dict[str, list[tuple[int, str, str]]] = {topic: [] for topic in [*MIXED, ALL_ABORTED]}
choices = random.Random(1)


def write_batch(producer: Producer, value: str) -> None:
    def delivered(error, record) -> None:
        assert error is None, error
        stored[record.topic()].append((record.offset(), record.key().decode(), value))

    keys = [f"key{choices.randrange(60)}" for _ in range(4)]
    for topic in stored if value == "aborted" else MIXED:
        for key in keys:
            producer.produce(topic, value, key, on_delivery=delivered)
    assert producer.flush(120) == 0


def begin(producer: Producer, value: str) -> None:
    producer.begin_transaction()
    write_batch(producer, value)
    values[producer] = value


def end(producer: Producer) -> None:
    (producer.abort_transaction if values.pop(producer) == "aborted" else producer.commit_transaction)()


plain = Producer(CONFIG)
producers = [
    Producer(CONFIG | {"transactional.id": f"shapes{number}", "compression.type": codec})
    for number, codec in enumerate(["none", "gzip", "none"])
]
values: dict[Producer, str] = {}  # of the open transactions
for one in producers:
    one.init_transactions()
    one.list_topics()  # or it asks for each topic only after a second

# The trimmed log starts inside a batch of an aborted and inside a committed transaction.
begin(producers[0], "first")
begin(producers[1], "aborted")
start = stored[TRIMMED][-2][0]
write_batch(producers[0], "first")
write_batch(producers[1], "aborted")
end(producers[1])
for step in range(120):
    one = choices.choice([plain, *producers])
    if one is plain:
        write_batch(one, f"plain{step}")
    elif one not in values:
        begin(one, choices.choice(["aborted", f"committed{step}"]))
    elif choices.randrange(3) == 0:
        write_batch(one, values[one])
    else:
        end(one)
for one in list(values):
    end(one)
begin(producers[0], "aborted")  # every log ends with an aborted batch and its marker
end(producers[0])

admin = AdminClient(CONFIG)
for future in admin.delete_records([TopicPartition(TRIMMED, 0, start)]).values():
    future.result()
for topic in MIXED:
    records = sorted(record for record in stored[topic] if record[2] != "aborted")
    last = {key: offset for offset, key, _ in records}
    for offset, key, value in records:
        if {WHOLE: True, TRIMMED: offset >= start, COMPACTED: offset == last[key]}[topic]:
            print(topic, offset, key, value)
