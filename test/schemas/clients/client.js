// Writes or reads orders with Confluent's JavaScript clients. clients_test.go describes the arguments.
const fs = require('node:fs')
const { Kafka, logLevel } = require('@confluentinc/kafka-javascript').KafkaJS
const sr = require('@confluentinc/schemaregistry')
const { createFileRegistry, createMutableRegistry, fromBinary, fromJson } = require('@bufbuild/protobuf')
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')

const [action, brokers, url, descriptors, argument] = process.argv.slice(2)
const kafka = new Kafka({ kafkaJS: { brokers: brokers.split(','), logLevel: logLevel.NOTHING } })
const newClient = () => new sr.SchemaRegistryClient({ baseURLs: [url] })
const { VALUE } = sr.SerdeType

async function registerWithReference(client, topic, schemaType, extension, name) {
  const subject = `customer.${extension}`
  const text = (file) => fs.readFileSync(`testdata/${file}`, 'utf8')
  await client.register(subject, { schemaType, schema: text(subject) })
  await client.register(`${topic}-value`, { schemaType, schema: text(`order.${extension}`), references: [{ name, subject, version: 1 }] })
}

async function write(order) {
  const client = newClient()
  await registerWithReference(client, 'avro', 'AVRO', 'avsc', 'shop.Customer')
  await registerWithReference(client, 'json', 'JSON', 'json', 'customer.json')
  const Order = createFileRegistry(fromBinary(FileDescriptorSetSchema, fs.readFileSync(descriptors))).getMessage('shop.Order')
  const producer = kafka.producer()
  await producer.connect()
  for (const conf of [{}, { schemaIdSerializer: sr.HeaderSchemaIdSerializer }]) {
    const latest = { ...conf, useLatestVersion: true }
    const automatic = { ...conf, autoRegisterSchemas: true, registry: createMutableRegistry(Order) }
    for (const [topic, serializer, message] of [
      ['avro', new sr.AvroSerializer(client, VALUE, { ...latest }), order],
      ['protobuf', new sr.ProtobufSerializer(client, VALUE, automatic), fromJson(Order, order)],
      ['json', new sr.JsonSerializer(client, VALUE, { ...latest, validate: true }), order],
    ]) {
      const headers = {}
      const value = await serializer.serialize(topic, message, headers)
      await producer.send({ topic, messages: [{ value, headers }] })
    }
  }
  await producer.disconnect()
}

async function read(count) {
  const client = newClient()
  const deserializers = {
    avro: new sr.AvroDeserializer(client, VALUE, {}),
    protobuf: new sr.ProtobufDeserializer(client, VALUE, {}),
    json: new sr.JsonDeserializer(client, VALUE, { validate: true }),
  }
  const consumer = kafka.consumer({ kafkaJS: { groupId: 'javascript', fromBeginning: true } })
  await consumer.connect()
  await consumer.subscribe({ topics: Object.keys(deserializers) })
  await new Promise((resolve, reject) => consumer.run({
    eachMessage: ({ topic, message }) => deserializers[topic].deserialize(topic, message.value, message.headers).then((o) => {
      console.log(JSON.stringify({ topic, order: { id: Number(o.id), customer: { name: o.customer.name }, labels: o.labels } }))
      if (--count === 0) resolve()
    }, reject),
  }))
  await consumer.disconnect()
}

(action === 'write' ? write(JSON.parse(argument)) : read(Number(argument))).catch((err) => {
  console.error(err)
  process.exit(1)
})
