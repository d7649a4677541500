import { expect, onTestFinished } from 'vitest';
import { sampleClocks } from '../../cli/clients/mesh-clocks.ts';
import { connectToBroker } from '../../cli/clients/mqtt.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { masterOf } from '../../core/protocol/index.ts';
import { loadEndpoints } from '../../core/site/local-mesh/index.ts';
import type { MeshSnapshot } from '../../dashboards/console/model/types.ts';
import type { DeviceEntry } from '../../gateway/devices/registry/index.ts';
import { eventually } from './eventually.ts';
import { lattice, type TestMesh } from './mesh.ts';
import { WebhookReceiver } from './webhook.ts';

/** Tolerance for time checks: far less than any clock error that the tests inject, and more than a slow machine's delays. */
const NEAR_MS = 600_000;
const RETAINED_TOPIC = 'greenhouse/vent';

const soon = <T>(check: () => Promise<T> | T): Promise<T> => eventually(check, 90_000, 250);

/** Waits until the console reports the fault; the commands must then fail with it. */
export async function expectReported(node: TestMesh, text: string, commands: string[]): Promise<void> {
  const { console: url, username, password } = node.endpoints;
  await soon(async () => {
    const response = await fetch(new URL('/api/mesh', url), {
      headers: { authorization: basicAuthHeader(username, password) },
    });
    const { overview } = (await response.json()) as MeshSnapshot;
    expect(overview.problems).toContainEqual(
      expect.objectContaining({ tone: 'bad', text: expect.stringContaining(text) }),
    );
  });
  const runs = await Promise.all(commands.map((command) => lattice(command, '--data', node.dataDir)));
  for (const run of runs) expect(run).toMatchObject({ code: 1, stdout: expect.stringContaining(text) });
}

/** The time master's id and round, once there is one. */
export function timeMaster(node: TestMesh): Promise<{ id: string; round: number }> {
  return soon(async () => {
    const master = masterOf(await sampleClocks(loadEndpoints(node.dataDir), systemClock));
    if (master === undefined) throw new Error('There is no time master.');
    return { id: master.id, round: master.time.round };
  });
}

/** Asserts that every gateway still shows the true time plus offsetMs after more sync rounds than a clock step would take. */
export async function expectTimeStays(node: TestMesh, offsetMs: number): Promise<void> {
  const { round } = await timeMaster(node);
  await soon(async () => expect(Math.abs((await timeMaster(node)).round - round)).toBeGreaterThan(4));
  await soon(async () => {
    for (const { time } of await sampleClocks(loadEndpoints(node.dataDir), systemClock))
      expect(Math.abs((time?.ms ?? 0) - offsetMs - Date.now())).toBeLessThan(NEAR_MS);
  });
}

/**
 * Checks that live state and alerts survive a clock correction. Call it while the clock is wrong and `device` reports a rising
 * metric `id`. Call `corrected` after the correction, and `stopped` after the device's last reading.
 */
export async function watchLiveState(node: TestMesh, device: string) {
  const endpoints = loadEndpoints(node.dataDir);
  const webhook = await WebhookReceiver.start();
  onTestFinished(() => webhook.stop());
  const addRule = (name: string, ...rule: string[]) =>
    soon(async () => {
      const to = ['--device', device, '--webhook', webhook.url, '--replace', '--data', node.dataDir];
      expect(await lattice('alert', 'add', name, ...rule, ...to)).toMatchObject({ code: 0 });
    });
  const firesNow = (rule: string) =>
    soon(() => {
      const last = webhook.notifications.findLast((notification) => notification.rule === rule);
      expect(last?.state).toBe('firing');
      expect(Math.abs((last?.atMs ?? 0) - Date.now())).toBeLessThan(NEAR_MS);
    });
  const retain = async (at: number, payload: string): Promise<void> => {
    const client = await connectToBroker(endpoints, endpoints.brokers.at(at)!);
    await client.publishAsync(RETAINED_TOPIC, payload, { qos: 1, retain: true }).finally(() => client.endAsync());
  };
  const retainedAt = async (broker: (typeof endpoints.brokers)[number]): Promise<string> => {
    const client = await connectToBroker(endpoints, broker);
    const message = new Promise<string>((resolve) => client.once('message', (_, payload) => resolve(String(payload))));
    await client.subscribeAsync(RETAINED_TOPIC);
    return message.finally(() => client.endAsync());
  };

  await Promise.all([addRule('quiet', '--when', 'silent', '--for', '2s'), retain(0, 'open')]);
  return {
    async corrected(nextId: number): Promise<void> {
      await Promise.all([addRule('rising', '--when', `id >= ${nextId}`, '--for', '1s'), retain(-1, 'closed')]);
      await firesNow('rising');
    },
    async stopped(lastId: number): Promise<void> {
      await soon(async () => {
        for (const broker of endpoints.brokers) expect(await retainedAt(broker)).toBe('closed');
        for (const { http } of endpoints.gateways) {
          const response = await gatewayRequest(`${http}/devices/home/${device}`, { account: endpoints });
          const { metrics, lastSeenMs = 0 } = (await response.json()) as DeviceEntry;
          expect(metrics['id']).toBe(lastId);
          expect(Math.abs(lastSeenMs - Date.now())).toBeLessThan(NEAR_MS);
        }
      });
      await firesNow('quiet');
    },
  };
}
