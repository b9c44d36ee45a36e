// The KafkaJS client of run.sh.
const fs = require('fs');
const { Kafka, Partitioners, logLevel } = require('kafkajs');

const pem = (name) => fs.readFileSync(`${process.env.PKI}/${name}`);

async function token(id, secret) {
  const response = await fetch(process.env.TOKEN_URL, {
    method: 'POST',
    headers: { authorization: `Basic ${Buffer.from(`${id}:${secret}`).toString('base64')}` },
    body: new URLSearchParams({ grant_type: 'client_credentials' }),
  });
  return { value: (await response.json()).access_token };
}

function connect(address, tls, mechanism, username, password) {
  const config = {
    brokers: [address], logLevel: logLevel.NOTHING, retry: { retries: 3 },
    connectionTimeout: 30000, reauthenticationThreshold: 2500,
  };
  if (tls !== '-') config.ssl = { ca: [pem('ca.crt')] };
  if (tls !== '-' && tls !== 'ca') Object.assign(config.ssl, { key: pem(`${tls}.key`), cert: pem(`${tls}.crt`) });
  if (mechanism !== '-') {
    config.sasl = { mechanism: mechanism.toLowerCase(), username, password, oauthBearerProvider: () => token(username, password) };
  }
  return new Kafka(config);
}

async function run(topic, address, tls, mechanism, user, secret, seconds) {
  const kafka = connect(address, tls, mechanism, user, secret);
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  try {
    await producer.connect();
    const end = Date.now() + seconds * 1000;
    do {
      await producer.send({ topic, messages: [{ value: topic }] });
      await new Promise((resolve) => setTimeout(resolve, 20));
    } while (Date.now() < end);
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    const value = await new Promise((resolve, reject) => {
      consumer.run({ eachMessage: async ({ message }) => resolve(message.value.toString()) }).catch(reject);
    });
    if (value !== topic) throw new Error(`read ${value}`);
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()]);
  }
}

async function main() {
  for (const line of fs.readFileSync(0, 'utf8').trim().split('\n')) {
    const fields = line.split(' ');
    console.log(fields[0], await run(...fields).then(() => 'ok', (e) => `failed ${e.message.replaceAll('\n', ' ')}`));
  }
}

main().then(() => process.exit(0));
