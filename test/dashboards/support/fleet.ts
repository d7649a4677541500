import { pino } from 'pino';
import { hashPassword } from '../../../core/auth/index.ts';
import { type Clock, systemClock } from '../../../core/base/time/index.ts';
import type { Device } from '../../../core/operations/device-view.ts';
import { searched } from '../../../core/protocol/devices/listing.ts';
import { encodeReading, meshTopic, type Point, ReadingPoint, storedMetrics } from '../../../core/protocol/index.ts';
import { type ConsoleConfig, consoleConfigSchema, startConsole } from '../../../dashboards/console/index.ts';
import { SITE, SITE_KEY, type TestBroker, type TestGateway } from './mesh.ts';

export const ACCESS_TOKEN = 'token-of-the-login-link-0';
export const OPERATOR = { username: 'operator', password: 'operator-password' };

export interface TestConsole {
  url: string;
  stop(): Promise<void>;
}

/** Starts a console on a free port, for the given brokers, gateways and store. */
export async function startTestConsole(
  parts: { brokers: readonly TestBroker[]; gateways?: readonly TestGateway[]; storeUrl: string; clock?: Clock },
  more: Partial<ConsoleConfig> = {},
): Promise<TestConsole> {
  const config = consoleConfigSchema.parse({
    site: SITE,
    listen: { port: 0 },
    siteKey: SITE_KEY,
    accounts: [{ username: OPERATOR.username, passwordHash: await hashPassword(OPERATOR.password), role: 'operator' }],
    accessToken: ACCESS_TOKEN,
    brokers: parts.brokers.map(({ id, host, port }) => ({ id, host, port })),
    gateways: (parts.gateways ?? []).map(({ id, http }) => ({ id, http })),
    store: { url: parts.storeUrl, database: 'lattice' },
    ...more,
  });
  const service = await startConsole(config, { clock: parts.clock ?? systemClock, log: pino({ level: 'silent' }) });
  return { url: String(service.detail['url']), stop: () => service.stop() };
}

export interface TestDevice {
  id: string;
  name: string;
  area: string;
  source: 'simulated' | 'replay' | 'sensor';
  metricsAt(ms: number): Record<string, number | boolean>;
}

const AREAS = ['Kitchen', 'Cellar', 'Roof', 'Workshop', 'Office', 'Greenhouse'];

/** Devices with smoothly varying values, for realistic charts. */
export function fleetOf(count: number): TestDevice[] {
  return Array.from({ length: count }, (_, index) => {
    const area = AREAS[index % AREAS.length] as string;
    const wave = (ms: number, periodS: number): number => Math.sin((2 * Math.PI * (ms / 1_000 + index * 97)) / periodS);
    return {
      id: `sim-${String(index + 1).padStart(3, '0')}`,
      name: `${area} ${Math.floor(index / AREAS.length) + 1}`,
      area,
      source: index % 5 === 4 ? 'replay' : 'simulated',
      metricsAt: (ms) => ({
        temperature: 21 + (index % 5) + 1.6 * wave(ms, 1_700) + 0.25 * wave(ms, 47),
        humidity: 44 + 6 * wave(ms, 2_600) + 0.7 * wave(ms, 61),
        ...(index % 3 === 0 ? { co2: 640 + 160 * wave(ms, 3_100) + 12 * wave(ms, 90) } : {}),
        ...(index % 4 === 1 ? { battery: 91 - index, motion: wave(ms, 30) > 0 } : {}),
      }),
    };
  });
}

/** A device's stored points, one every stepMs. */
export function historyOf(device: TestDevice, fromMs: number, toMs: number, stepMs: number): Point[] {
  const points: Point[] = [];
  for (let tsMs = fromMs, seq = 1; tsMs <= toMs; tsMs += stepMs, seq++) {
    const unavailable = seq % 10 === 0 ? ['battery'] : undefined;
    const metrics = storedMetrics({ metrics: device.metricsAt(tsMs), unavailable });
    points.push(
      new ReadingPoint({ site: SITE, device: device.id, boot: 'b1', seq, tsMs, timeQuality: 'sync', metrics }),
    );
  }
  return points;
}

/** Makes a fake gateway list and count the devices. Their values stay as they are, so that only MQTT can make a page change. */
export function serveDevices(gateway: TestGateway, fleet: readonly TestDevice[]): void {
  const lastSeenMs = Date.now() - 1_000;
  const devices = fleet.map(({ id, name, area, source, metricsAt }) => {
    const meta = { name, area, source, manufacturer: 'lattice-sim', model: 'Climate node', software: '0.1.0' };
    return listedDevice(id, { name, meta, availability: 'online', lastSeenMs, metrics: metricsAt(lastSeenMs) });
  });
  const counts = { total: fleet.length, online: fleet.length, silent: 0, offline: 0, never: 0, alarm: 0, urgent: 0 };
  gateway.routes['GET /device-totals'] = () => ({ ...counts, tests: 0, locationCount: 0, locations: [] });
  gateway.routes['GET /device-list'] = (query) => {
    const named = devices.filter(({ device }) => query.get('names')?.split(',').includes(device) !== false);
    const found = searched(named, query.get('search') ?? '');
    return { lacks: [], total: found.length, devices: found.slice(0, Number(query.get('limit'))) };
  };
}

export function listedDevice(device: string, fields: Partial<Device> = {}): Device {
  const topic = meshTopic(SITE, device, 'state');
  return { site: SITE, device, name: device, state: 'online', account: 'derived', topic, metrics: {}, ...fields };
}

export async function publishReading(broker: TestBroker, device: TestDevice, seq: number): Promise<void> {
  const tsMs = Date.now();
  const metrics = device.metricsAt(tsMs);
  await broker.publish(
    meshTopic(SITE, device.id, 'state'),
    encodeReading({ tsMs, seq, boot: 'b1', timeQuality: 'sync', metrics }),
  );
}
