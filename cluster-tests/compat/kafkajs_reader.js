// Prints the records of each topic, for test_log_shapes.sh:  kafkajs_reader.js SERVERS TOPIC...
const { Kafka, logLevel } = require('kafkajs');

async function main() {
  const kafka = new Kafka({ brokers: process.argv[2].split(','), logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: 'kafkajs', maxWaitTimeInMs: 200 });
  consumer.on(consumer.events.CRASH, ({ payload }) => console.error(payload.error));
  await consumer.connect();
  await consumer.subscribe({ topics: process.argv.slice(3), fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ topic, message }) =>
      console.log(`${topic} ${message.offset} ${message.key} ${message.value}`),
  });
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
