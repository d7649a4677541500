import { setTimeout as sleep } from 'node:timers/promises';
import mqtt from 'mqtt';
import { seededRandom } from '../../../core/base/random/index.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { buildGenerator } from '../../../device-sim/generators/generator.ts';
import { DEFAULT_METRICS } from '../../../device-sim/generators/metrics.ts';

/*
 * Simulates sensors in a site's network namespace. Usage: sensors.ts DATA SENSORS INTERVAL_MS PAST_READINGS. Each sensor first publishes
 * PAST_READINGS backdated readings. The program then prints "live", and keeps publishing in real time.
 */

const [sensors, intervalMs, past] = process.argv.slice(3).map(Number) as [number, number, number];
const { brokers, site, username, password } = loadEndpoints(process.argv[2]!);
const startMs = Date.now();

async function start(at: number): Promise<() => Promise<void>> {
  const client = await mqtt.connectAsync({ host: '127.0.0.1', port: brokers[0]!.port, username, password });
  const [device, room] = [seededRandom(`sensor-${at}`), seededRandom(`room-${at}`)];
  const generate = buildGenerator({
    metrics: DEFAULT_METRICS,
    intervalMs: 60_000,
    hourAt: (ms) => 12 + ms / 3_600_000,
    device,
    room,
  });
  const phaseMs = device.below(intervalMs - 100);
  const timeOf = (seq: number): number => startMs + phaseMs + (seq - past - 1) * intervalMs + device.below(100);
  const publish = (seq: number, ts: number): Promise<unknown> => {
    const payload = JSON.stringify({ ...generate(seq * 60_000), ts, seq, boot: `boot${at}` });
    return client.publishAsync(meshTopic(site, `sensor-${at}`, 'state'), payload, { qos: 1 });
  };
  let seq = 0;
  while (seq < past)
    await Promise.all(Array.from({ length: Math.min(100, past - seq) }, () => publish(++seq, timeOf(seq))));
  return async () => {
    for (;;) {
      const ts = timeOf(++seq);
      await sleep(Math.max(0, ts - Date.now()));
      await publish(seq, ts);
    }
  };
}

const loops = await Promise.all(Array.from({ length: sensors }, (_, at) => start(at)));
process.stdout.write('live\n');
await Promise.all(loops.map((loop) => loop()));
