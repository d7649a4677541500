import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';

/*
 * The least that a user could put between Mosquitto and InfluxDB: node glue.js MQTT_PORT WRITE_URL. It acknowledges on receipt and
 * batches in memory, so it is not durable. Plain JavaScript without a library, since both would cost it memory.
 */
const BATCH_LINES = 10_000;
const LINGER_MS = 400;
const [port, writeUrl] = process.argv.slice(2);
const string = (text) => [0, text.length, ...Buffer.from(text)];
const socket = connect({ port: Number(port), host: '127.0.0.1', noDelay: true });
const send = (type, body) => socket.write(Buffer.from([type, body.length, ...body]));
send(0x10, [...string('MQTT'), 4, 2, 0, 0, ...string('glue')]);
send(0x82, [0, 1, ...string('mesh/v1/+/+/state'), 1]);

const lines = [];
let unread = Buffer.alloc(0);
let serial = 0;
socket.on('data', (chunk) => {
  const bytes = unread.length === 0 ? chunk : Buffer.concat([unread, chunk]);
  const pubacks = [];
  const nowMs = Date.now();
  let at = 0;
  while (at + 3 <= bytes.length) {
    // The remaining length takes one or two bytes here.
    const body = at + (bytes[at + 1] < 128 ? 2 : 3);
    const end = body + (bytes[at + 1] & 127) + (body === at + 3 ? bytes[at + 2] << 7 : 0);
    if (end > bytes.length) break;
    if (bytes[at] >> 4 === 3) {
      const id = body + 2 + bytes.readUInt16BE(body);
      const [, , site, device] = bytes.toString('latin1', body + 2, id).split('/');
      const values = JSON.parse(bytes.toString('utf8', id + 2, end));
      let fields = '';
      for (const name in values) if (typeof values[name] === 'number') fields += `,${name}=${values[name]}`;
      const digits = String(serial++ % 1e6).padStart(6, '0');
      lines.push(`reading,device=${device},site=${site} ${fields.slice(1)} ${nowMs}${digits}`);
      pubacks.push(0x40, 2, bytes[id], bytes[id + 1]);
    }
    at = end;
  }
  unread = bytes.subarray(at);
  if (pubacks.length > 0) socket.write(Buffer.from(pubacks));
});

for (;;) {
  if (lines.length < BATCH_LINES / 2) await pause(LINGER_MS);
  if (lines.length === 0) continue;
  const response = await fetch(writeUrl, { method: 'POST', body: lines.splice(0, BATCH_LINES).join('\n') });
  await response.text();
}
