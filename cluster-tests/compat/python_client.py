"""kafka-python creates a topic, produces, resumes in a group and administers: python_client.py SERVERS"""

import sys

import kafka
from kafka.admin import ConfigResource, ConfigResourceType, NewTopic

SERVERS = sys.argv[1].split(",")


def consume(count: int) -> list[int]:
    consumer = kafka.KafkaConsumer(
        "python", bootstrap_servers=SERVERS, group_id="python", auto_offset_reset="earliest", enable_auto_commit=False
    )
    values = [int(next(consumer).value) for _ in range(count)]
    consumer.commit()
    consumer.close()
    return values


admin = kafka.KafkaAdminClient(bootstrap_servers=SERVERS)
admin.create_topics([NewTopic("python", 3, 3, topic_configs={"retention.ms": "3600000"})])
producer = kafka.KafkaProducer(bootstrap_servers=SERVERS, acks="all", compression_type="gzip", retries=5)
for future in [producer.send("python", key=b"%d" % i, value=b"%d" % i) for i in range(1000)]:
    future.get(60)
producer.close()

assert sorted(consume(400) + consume(600)) == list(range(1000))
assert sum(entry.offset for entry in admin.list_consumer_group_offsets("python").values()) == 1000
assert ("python", "consumer") in admin.list_consumer_groups()
assert admin.describe_consumer_groups(["python"])[0].state == "Empty"
configs = admin.describe_configs([ConfigResource(ConfigResourceType.TOPIC, "python")])[0].resources[0][4]
assert ("retention.ms", "3600000") in [config[:2] for config in configs]
admin.delete_topics(["python"])
print(f"kafka-python {kafka.__version__}: 1000 records")
