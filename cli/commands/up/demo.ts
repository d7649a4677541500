import type { MqttClient } from 'mqtt';
import { messageOf } from '../../../core/base/errors/index.ts';
import { delay, systemClock, waitAtMost } from '../../../core/base/time/index.ts';
import { meshTopic, SIMULATOR } from '../../../core/protocol/index.ts';
import { type DemoDevice, DemoFarm, type FarmDevice, startFarmDevice } from '../../../device-sim/demo/index.ts';
import type { Send } from '../../../device-sim/firmware/index.ts';
import { connectClient, connectionLost } from '../../clients/mqtt.ts';
import { addExamples } from './demo-examples.ts';
import { addCooling, prepareDemo, withdrawCooling } from './demo-site.ts';

const INTERVAL_MS = 5_000;
const STOP_TIMEOUT_MS = 2_000;

/** Runs the demo's farm against the mesh in `data`. A failure is a warning, and never stops the mesh. */
export function startDemo(data: string, site: string, onWarning: (text: string) => void): { stop(): Promise<void> } {
  const stopping = new AbortController();
  const { signal } = stopping;
  const warn = (text: string) => (error: unknown) => {
    if (!signal.aborted) onWarning(`${text}: ${messageOf(error)}`);
  };
  const running = (async () => {
    const model = new DemoFarm(-new Date().getTimezoneOffset() * 60_000);
    const { names, isNew } = await prepareDemo(data, model, systemClock.wallMs());
    if (isNew) addExamples(data, signal).catch(warn("The demo's examples are incomplete"));
    const demo: Demo = { data, site, signal, devices: new Map(), report: () => {} };
    const { devices } = demo;
    for (const name of names) {
      const host = { clock: systemClock, report: () => demo.report(name), onFailure: warn("The demo's farm failed") };
      devices.set(name, await startFarmDevice(model, name, host));
    }
    while (!signal.aborted && devices.size > 0) {
      // Reconnects after a broker restarts, with the operator's present password.
      const client = await connectClient({ data }).catch(() => undefined);
      if (client !== undefined) {
        const connection = runConnected(client, demo);
        await Promise.race([connection, connectionLost(client)]).catch(() => {});
        client.end(true);
      }
      await delay(systemClock, 1_000, signal);
    }
  })().catch(warn("The demo's farm did not start"));
  return {
    stop() {
      stopping.abort();
      return waitAtMost(systemClock, STOP_TIMEOUT_MS, running);
    },
  };
}

interface Demo {
  data: string;
  site: string;
  devices: Map<DemoDevice, FarmDevice>;
  signal: AbortSignal;
  /** Sends a device's reading on the present connection. */
  report(name: DemoDevice): void;
}

/** The devices share one connection, and stop one by one as the user removes them. */
async function runConnected(client: MqttClient, demo: Demo): Promise<void> {
  const { data, site, devices, signal } = demo;
  const send: Send = (topic, payload) => void client.publish(topic, payload as string, { qos: 1 }, () => {});
  const report = async (name: DemoDevice): Promise<unknown> => {
    const { running, firmware } = devices.get(name) ?? {};
    if (running === undefined || firmware === undefined) return;
    const [values, nowMs] = [await running.read(), systemClock.wallMs()];
    firmware.onReading?.(values, send, nowMs);
    return client.publishAsync(firmware.topics.state, firmware.encode(nowMs, values) as string, { qos: 1 });
  };
  demo.report = (name) => void report(name).catch(() => {});
  const announce = (state: 'online' | 'offline'): Promise<unknown> =>
    Promise.all(
      Array.from(devices.values(), ({ firmware: { topics } }) =>
        client.publishAsync(topics.availability, topics[state], { qos: 1, retain: true }),
      ),
    );
  const canCool = (): boolean => devices.has('demo-cold') && devices.has('demo-cooler');

  client.on('message', (topic, payload) => {
    const device = [...devices.keys()].find((name) => topic.split('/').includes(name));
    if (device === undefined) return;
    if (topic !== meshTopic(site, device, 'meta'))
      return devices.get(device)?.firmware.onMessage?.(topic, payload, send);
    // The mark is gone once the user removes the device, or a real one takes its name.
    if (payload.includes(SIMULATOR)) return;
    devices.delete(device);
    if (!canCool()) withdrawCooling(data, site).catch(() => {});
  });
  await client.subscribeAsync(
    [...devices].flatMap(([name, { firmware }]) => [meshTopic(site, name, 'meta'), ...(firmware.topics.filters ?? [])]),
  );
  await announce('online');
  for (const { firmware } of devices.values()) firmware.onConnect?.(send);
  while (!signal.aborted && client.connected) {
    await Promise.all([...devices.keys()].map(report));
    // Fails until a gateway knows the plug, and while there is no quorum.
    if (canCool()) await addCooling(data).catch(() => {});
    await delay(systemClock, INTERVAL_MS, signal);
  }
  if (!signal.aborted) return;
  await withdrawCooling(data, site);
  await announce('offline');
}
