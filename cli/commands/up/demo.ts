import type { MqttClient } from 'mqtt';
import { messageOf } from '../../../core/errors/index.ts';
import { meshTopic, SIMULATOR } from '../../../core/protocol/index.ts';
import { delay, systemClock, waitAtMost } from '../../../core/time/index.ts';
import { availabilityOf, DEMO_PLUGS, type DemoDevice, DemoFarm, messagesOf } from '../../../device-sim/demo/index.ts';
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
    const devices = new Set(names);
    while (!signal.aborted && devices.size > 0) {
      // Reconnects after a broker restarts, with the operator's present password.
      const client = await connectClient({ data }).catch(() => undefined);
      if (client !== undefined) {
        const connection = runConnected(client, { data, site, model, devices, signal });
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
  model: DemoFarm;
  devices: Set<DemoDevice>;
  signal: AbortSignal;
}

async function runConnected(client: MqttClient, { data, site, model, devices, signal }: Demo): Promise<void> {
  const report = (names: Iterable<DemoDevice>): Promise<unknown> => {
    const nowMs = systemClock.wallMs();
    const readings = model.read(nowMs);
    const messages = [...names].flatMap((name) => messagesOf(name, nowMs, readings[name]));
    return Promise.all(messages.map((message) => client.publishAsync(...message, { qos: 1 })));
  };
  const announce = (state: 'online' | 'offline'): Promise<unknown> =>
    Promise.all(
      [...devices].map((name) => client.publishAsync(...availabilityOf(name, state), { qos: 1, retain: true })),
    );
  const canCool = (): boolean => devices.has('demo-cold') && devices.has('demo-cooler');

  client.on('message', (topic, payload) => {
    const plug = DEMO_PLUGS.find((name) => topic === `cmnd/${name}/POWER` && devices.has(name));
    if (plug !== undefined) {
      model.plugs[plug].isOn = String(payload) === 'ON';
      report([plug]).catch(() => {});
    }
    // The mark is gone once the user removes the device, or a real one takes its name.
    const device = [...devices].find((name) => topic === meshTopic(site, name, 'meta'));
    if (device === undefined || payload.includes(SIMULATOR)) return;
    devices.delete(device);
    if (!canCool()) withdrawCooling(data, site).catch(() => {});
  });
  await client.subscribeAsync([...devices].flatMap((name) => [meshTopic(site, name, 'meta'), `cmnd/${name}/POWER`]));
  await announce('online');
  while (!signal.aborted && client.connected) {
    await report(devices);
    // Fails until a gateway knows the plug, and while there is no quorum.
    if (canCool()) await addCooling(data).catch(() => {});
    await delay(systemClock, INTERVAL_MS, signal);
    if (!signal.aborted) model.step(systemClock.wallMs(), INTERVAL_MS);
  }
  if (!signal.aborted) return;
  await withdrawCooling(data, site);
  await announce('offline');
}
