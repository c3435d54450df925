// KafkaJS as a producer of turned_away.py.
const readline = require('node:readline');
const { Kafka, Partitioners, logLevel } = require('kafkajs');

async function open(servers, value) {
  const sasl = value ? { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value }) } : undefined;
  const kafka = new Kafka({ brokers: servers.split(','), sasl, logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  return producer;
}

async function main() {
  const producers = {};
  console.log('ready');
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [label, servers, token] = line.split(' ');
    try {
      producers[label] ??= await open(servers, token);
      await producers[label].send({ topic: 'orders', messages: [{ value: 'order' }] });
      console.log('ok');
    } catch (error) {
      console.log(JSON.stringify(`${error.name}: ${error.message}`));
    }
  }
  process.exit(0);
}

main();
