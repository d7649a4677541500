import mqtt from 'mqtt';
import { expect, it, vi } from 'vitest';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { addGauge } from '../../../core/net/http/index.ts';
import { FEATURES } from '../../../gateway/features/index.ts';
import { Features } from '../../../gateway/wiring/features.ts';
import { defineFeature, type Feature, type Needs } from '../../../gateway/wiring/index.ts';
import { cleanup, credentials, SITE, startBroker } from '../../broker/support/harness.ts';
import { gatewayAt, OPERATOR } from '../lone-gateway.ts';

it('calls the hooks of a feature that is only listed, and stops it while the broker still delivers', async () => {
  const { port } = await startBroker();
  const events: string[] = [];
  const feature = (name: string): Feature => ({
    name,
    needs: ['broker', 'devices'],
    start: ({ devices, broker }) => ({
      routes: (app) => void app.get(`/${name}`, async () => devices.entry('lamp')?.metrics),
      observe: (batch, from) => void events.push(`${name} saw ${batch.reading(from).device}`),
      findings: () => [{ code: 'USAGE', reason: `found by ${name}` }],
      status: () => ({ limits: [{ name: `limit of ${name}`, used: 1, max: 2, advice: '' }] }),
      fillMetrics: (registry) => addGauge(registry, `of_${name}`, 'A test').set(7),
      stop: () => events.push(`${name} stopped, connected: ${broker.client.isUp}`),
      close: () => events.push(`${name} closed`),
    }),
  });
  const unused = { name: 'unused', needs: [], start: () => undefined };
  const gateway = await gatewayAt(port, [feature('first'), unused, ...FEATURES, feature('last')]);
  const headers = { authorization: basicAuthHeader(OPERATOR.username, OPERATOR.password) };
  const get = async (path: string) => (await fetch(gateway.url + path, { headers })).text();
  const lamp = await mqtt.connectAsync(`mqtt://127.0.0.1:${port}`, credentials('device', 'lamp'));
  cleanup(() => lamp.endAsync(true));

  await lamp.publishAsync(`mesh/v1/${SITE}/lamp/state`, '{"power":9}', { qos: 1 });
  await expect.poll(() => events).toEqual(['first saw lamp', 'last saw lamp']);
  expect(await get('/first')).toBe('{"power":9}');
  expect((await fetch(`${gateway.url}/first`)).status).toBe(401);
  expect(await get('/status')).toMatch(/found by first.*found by last.*limit of first.*limit of last/);
  expect(await get('/metrics')).toContain('of_last 7');

  await gateway.stop();
  expect(events.slice(2)).toEqual([
    'last stopped, connected: true',
    'first stopped, connected: true',
    'last closed',
    'first closed',
  ]);
});

it('reports a change of a device to all features, or fails so that it is retried', async () => {
  const features = new Features();
  const change = { kind: 'remove', site: SITE, device: 'lamp' } as const;
  const told: string[] = [];
  const feature = (name: string): Feature => ({
    name,
    needs: [],
    start: async () => ({ onEdit: async () => told.push(name) }),
  });
  const starting = features.start([feature('first'), feature('last')], {});
  await expect(features.emit(change)).rejects.toThrow('still starting');
  await starting;
  await features.emit(change);
  expect(told).toEqual(['first', 'last']);
});

it('gives a feature only the services that it names, and those of other features once they have started', async () => {
  const [services, switches] = [{ config: {}, clock: {}, log: {}, devices: {}, readings: {} }, {} as never];
  const seen: unknown[] = [];
  const start = vi.fn((given: Needs<'devices' | 'switches'>) => void seen.push(given.switches()));
  const listed = [
    defineFeature({ name: 'user', needs: ['devices', 'switches'], start }),
    defineFeature({ name: 'provider', needs: [], start: () => ({ provides: { switches } }) }),
  ];
  await new Features().start(listed, services);
  const [given] = start.mock.calls[0]!;
  expect(Object.keys(given)).toEqual(['config', 'clock', 'log', 'devices', 'switches']);
  expect([...seen, given.switches()]).toEqual([undefined, switches]);
});

it('gives each feature a name of its own', () => {
  expect(new Set(FEATURES.map(({ name }) => name)).size).toBe(FEATURES.length);
});

it('reports a removal to every feature, even if an earlier one fails', async () => {
  const hooks = [vi.fn().mockRejectedValue(new Error('disk full')), vi.fn()];
  const features = new Features();
  await features.start(
    hooks.map((onEdit, index) => ({ name: `feature-${index}`, needs: [], start: () => ({ onEdit }) })),
    {},
  );
  const removal = { kind: 'remove', site: 'home', device: 'lamp' } as const;
  await expect(features.emit(removal)).rejects.toThrow('disk full');
  expect(hooks[1]).toHaveBeenCalledWith(removal);
});
