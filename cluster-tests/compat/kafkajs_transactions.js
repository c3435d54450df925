// The steps of test_transactional_clients.sh:  kafkajs_transactions.js NAME SERVERS
const assert = require('node:assert/strict');
const readline = require('node:readline');
const { Kafka, Partitioners, logLevel } = require('kafkajs');

const name = process.argv[2];
const kafka = new Kafka({ brokers: process.argv[3].split(','), logLevel: logLevel.NOTHING });

async function connect() {
  const producer = kafka.producer({
    transactionalId: name,
    maxInFlightRequests: 1,
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  return producer;
}

async function write(producer, value, offset) {
  const transaction = await producer.transaction();
  await transaction.send({ topic: name, messages: [0, 1, 2].map((partition) => ({ partition, value })) });
  if (offset) {
    const topics = [{ topic: name, partitions: [{ partition: 0, offset }] }];
    await transaction.sendOffsets({ consumerGroupId: name, topics });
  }
  return transaction;
}

async function main() {
  const first = await connect();
  await (await write(first, 'first', '2')).commit();
  await (await write(first, 'aborted', '4')).abort();
  const fenced = await write(first, 'fenced', '6');
  const second = await connect();
  const last = await write(second, 'second'); // KafkaJS sends InitProducerId with its first transaction
  await assert.rejects(fenced.commit(), { type: 'INVALID_PRODUCER_EPOCH' });
  await last.commit();
  const input = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  for (let value; (value = (await input.next()).value);) {
    const transaction = await write(second, value);
    console.log(value);
    await input.next();
    await transaction.commit();
    console.log('committed');
  }
  process.stdin.destroy();
  await Promise.all([first.disconnect(), second.disconnect()]);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
