import { setTimeout as sleep } from 'node:timers/promises';
import { connectAsync, type MqttClient } from 'mqtt';
import { TasmotaPlug } from '../../support/tasmota-plug.ts';
import { SENSOR_TOPIC, type Site } from './sites.ts';

/** Each event's latency in ms, by path. */
export type Times = Record<string, number[]>;

const NEIGHBOURS = 25;
const SETTLE_MS = 4_000;
/** The pause after an event varies, so that events do not keep step with a timer of the server. */
const PAUSE_MS = { min: 1_100, spread: 300 };

/** Throws if an event does not arrive on each path before the next is due. */
export async function measure(site: Site, { events, qos }: { events: number; qos: 0 | 1 }): Promise<Times> {
  const [near, far = near] = site.ports as [number, number?];
  const clients: MqttClient[] = [];
  const timers: NodeJS.Timeout[] = [];
  const connect = async (port: number): Promise<MqttClient> => {
    const client = await connectAsync(`mqtt://127.0.0.1:${port}`, { ...site.login, reconnectPeriod: 0 });
    (client.stream as { setNoDelay?(): void }).setNoDelay?.();
    clients.push(client);
    return client;
  };
  const watched: Record<string, [port: number, topic: string]> = {
    'same broker': [near, SENSOR_TOPIC],
    ...(far !== near && { 'other broker': [far, SENSOR_TOPIC] }),
    $readings: [near, site.decodedTopic],
  };
  const paths = [...(qos > 0 ? ['PUBACK'] : []), ...Object.keys(watched), 'command'];
  const times: Times = Object.fromEntries(paths.map((path) => [path, []]));
  let [sentMs, waiting] = [0, new Set<string>()];
  const arrived = (path: string): void => {
    if (waiting.delete(path)) times[path]?.push(performance.now() - sentMs);
  };
  try {
    const [sensor, plug] = [await connect(near), await TasmotaPlug.attach(await connect(near), 'lamp')];
    plug.onToggle = () => arrived('command');
    await sensor.publishAsync(SENSOR_TOPIC, '{"motion":false}', { qos: 1 });
    await site.addRule(() => connect(near));
    for (const [path, [port, topic]] of Object.entries(watched))
      await (await connect(port)).on('message', () => arrived(path)).subscribeAsync(topic, { qos: 1 });
    for (let number = 0; number < NEIGHBOURS; number++) {
      const client = await connect(near);
      const reading = (): string => JSON.stringify({ temperature: 20 + Math.random() });
      timers.push(setInterval(() => client.publish(`mesh/v1/home/room-${number}/state`, reading(), { qos: 1 }), 1_000));
      await sleep(1_000 / NEIGHBOURS);
    }
    await sleep(SETTLE_MS);
    for (let event = 0; event < events; event++) {
      [sentMs, waiting] = [performance.now(), new Set(paths)];
      await sensor.publishAsync(SENSOR_TOPIC, JSON.stringify({ motion: event % 2 === 0 }), { qos });
      arrived('PUBACK');
      await sleep(PAUSE_MS.min + PAUSE_MS.spread * Math.random());
      if (waiting.size > 0) throw new Error(`Event ${event + 1} is missing on: ${[...waiting].join(', ')}.`);
    }
    return times;
  } finally {
    timers.forEach(clearInterval);
    await Promise.all(clients.map((client) => client.endAsync(true)));
  }
}
