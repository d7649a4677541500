import { setTimeout as sleep } from 'node:timers/promises';
import mqtt from 'mqtt';

/*
 * Publishes plain readings to each broker URL in its arguments, without ever retrying one. Every reading has a unique `level`.
 * It prints "URL LEVEL" for each PUBACK.
 */
const DEVICES = 16;
const [username = '', password = '', ...urls] = process.argv.slice(2);
let next = 0;

async function publishTo(url: string): Promise<void> {
  const client = await mqtt.connectAsync(
    url,
    { username, password, reconnectPeriod: 0, keepalive: 10, connectTimeout: 5_000 },
    false,
  );
  client.on('error', () => client.end(true));
  for (let count = 0; client.connected; count++) {
    const level = next++;
    client.publish(`mesh/v1/home/tank-${count % DEVICES}/state`, JSON.stringify({ level }), { qos: 1 }, (error) => {
      if (!error) process.stdout.write(`${url} ${level}\n`);
    });
    await sleep(100);
  }
}

await Promise.all(
  urls.map(async (url) => {
    for (;;) await publishTo(url).catch(() => sleep(500));
  }),
);
