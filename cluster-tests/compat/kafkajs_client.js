// KafkaJS creates a topic, produces, consumes in a group and administers:  kafkajs_client.js SERVERS
const assert = require('node:assert/strict');
const { Kafka, CompressionTypes, Partitioners, logLevel } = require('kafkajs');

async function main() {
  const kafka = new Kafka({ brokers: process.argv[2].split(','), logLevel: logLevel.NOTHING });
  const topic = 'node',
    groupId = 'node',
    sent = [...Array(1000).keys()],
    read = [];
  const admin = kafka.admin();
  await admin.connect();
  assert(await admin.createTopics({ topics: [{ topic, numPartitions: 3, replicationFactor: 3 }] }));

  const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const messages = sent.map((i) => ({ key: `${i}`, value: `${i}`, headers: { origin: 'node' } }));
  await producer.send({ topic, messages, compression: CompressionTypes.GZIP });
  await producer.disconnect();

  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await new Promise((resolve, reject) =>
    consumer
      .run({
        eachMessage: async ({ message }) => {
          if (read.push(message) === sent.length) resolve();
        },
      })
      .catch(reject),
  );
  assert.equal((await admin.describeGroups([groupId])).groups[0].state, 'Stable');
  await consumer.disconnect();
  assert.deepEqual(
    read.map((message) => Number(message.value)).sort((a, b) => a - b),
    sent,
  );
  assert(read.every((message) => `${message.headers.origin}` === 'node'));

  const total = (partitions) => partitions.reduce((sum, { offset }) => sum + Number(offset), 0);
  assert.equal(total((await admin.fetchOffsets({ groupId, topics: [topic] }))[0].partitions), sent.length);
  assert.equal(total(await admin.fetchTopicOffsets(topic)), sent.length);
  await admin.deleteGroups([groupId]);
  await admin.deleteTopics({ topics: [topic] });
  await admin.disconnect();
  console.log('KafkaJS: 1000 records');
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
