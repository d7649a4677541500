import { setTimeout as sleep } from 'node:timers/promises';
import mqtt, { type MqttClient } from 'mqtt';

/*
 * Clients that know one broker address. Arguments: URL USERNAME PASSWORD. Keep-alive is off, so only a TCP reset tells them of
 * a failover. Every message has a unique number and is sent once. Output, one event to a line, after the time in ms:
 *   reading N    a PUBACK for a plain reading with that `level`
 *   order N      a PUBACK for a message on `orders`, which no gateway stores
 *   idle PORT    the subscriber that never sends has subscribed again, from that port
 */
const DEVICES = 4;
const INTERVAL_MS = 200;
const [url = '', username = '', password = ''] = process.argv.slice(2);
let next = 0;

const report = (event: string, number: number): boolean => process.stdout.write(`${Date.now()} ${event} ${number}\n`);

async function keepConnected(work: (client: MqttClient) => Promise<unknown>): Promise<never> {
  for (;;) {
    const options = { username, password, reconnectPeriod: 0, keepalive: 0, connectTimeout: 5_000 };
    const client = mqtt.connect(url, options);
    client.on('error', () => client.end(true)).on('connect', () => work(client).catch(() => client.end(true)));
    await new Promise<void>((resolve) => client.once('close', resolve));
    await sleep(500);
  }
}

function publisher(event: string, topic: string): Promise<never> {
  return keepConnected(async (client) => {
    while (client.connected) {
      const level = next++;
      client.publish(topic, JSON.stringify({ level }), { qos: 1 }, (error) => error || report(event, level));
      await sleep(INTERVAL_MS);
    }
  });
}

await Promise.all([
  ...Array.from({ length: DEVICES }, (_, at) => publisher('reading', `mesh/v1/home/tank-${at}/state`)),
  publisher('order', 'orders'),
  keepConnected(async (client) => {
    await client.subscribeAsync('silence');
    report('idle', (client.stream as { localPort?: number }).localPort ?? 0);
  }),
]);
