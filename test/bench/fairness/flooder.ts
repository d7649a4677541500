import { once } from 'node:events';
import { generate } from 'mqtt-packet';
import { Connection } from '../broker/load/connection.ts';
import type { Flooded, FloodSpec } from './flood.ts';

/* A device in a publish loop. It writes whenever its socket has room, and never waits for a PUBACK. */
const PACKETS_PER_WRITE = 500;

const spec: FloodSpec = JSON.parse(process.argv[2] as string);
const { topic, qos } = spec;
const counts: Flooded = { sent: 0, acknowledged: 0 };
const allAcknowledged = Promise.withResolvers<void>();
let isDone = false;
let expected = Number.POSITIVE_INFINITY;

const connection = new Connection({
  ...spec,
  handler: { publish: () => {}, puback: () => void counts.acknowledged++ },
  onRead: () => counts.acknowledged >= expected && allAcknowledged.resolve(),
  onClose: (reason) => {
    if (!isDone) throw new Error(reason);
  },
});
const packet = (level: number, packetQos: 0 | 1): Buffer => {
  const payload = JSON.stringify({ level }).padEnd(spec.payloadBytes ?? 0);
  return generate(
    { cmd: 'publish', topic, payload, qos: packetQos, messageId: level + 1, retain: false, dup: false },
    spec,
  );
};
const packets = Buffer.concat(Array.from({ length: PACKETS_PER_WRITE }, (_, at) => packet(at, qos)));

let isStopped = false;
process.on('message', () => {
  isStopped = true;
});
process.on('disconnect', () => process.exit());
await connection.open();
process.send?.('started');
while (!isStopped && counts.sent < (spec.messagesMax ?? Number.POSITIVE_INFINITY)) {
  counts.sent += PACKETS_PER_WRITE;
  if (connection.socket.write(packets)) await new Promise(setImmediate);
  else await once(connection.socket, 'drain');
}
// End with a QoS 1 message, whose PUBACK shows that the broker has read all earlier QoS 0 messages too.
connection.socket.write(packet(0, 1));
counts.sent += 1;
expected = qos === 0 ? 1 : counts.sent;
await allAcknowledged.promise;
isDone = true;
process.send?.(counts, () => process.exit());
