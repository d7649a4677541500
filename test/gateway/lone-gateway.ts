import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { hashPassword } from '../../core/auth/index.ts';
import { systemRandom } from '../../core/base/random/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { gatewayConfigSchema } from '../../gateway/config.ts';
import { type GatewayService, startGateway } from '../../gateway/gateway.ts';
import type { Needs, Services } from '../../gateway/wiring/index.ts';
import { cleanup, SITE, SITE_KEY } from '../broker/support/harness.ts';
import { freePort } from '../support/free-port.ts';

/** The services of a gateway, with those of the features that tests' helpers need. */
export function allServices({ services, features }: Pick<GatewayService, 'services' | 'features'>) {
  const provided = ['alerts', 'connected', 'hub', 'notifications', 'uplink'] as const;
  return { ...services, ...Object.fromEntries(provided.map((name) => [name, () => features.get(name)])) } as Needs<
    keyof Services | (typeof provided)[number]
  >;
}

export const OPERATOR = { username: 'ann', password: 'right' };

/** Starts a single-member gateway on this broker without a store. */
export async function gatewayAt(
  brokerPort: number,
  features?: Parameters<typeof startGateway>[2],
  overrides: object = {},
) {
  const dataDir = await mkdtemp(join(tmpdir(), 'lattice-gateway-'));
  cleanup(() => rm(dataDir, { recursive: true, force: true }));
  const dead = await freePort();
  const accounts = [
    { username: OPERATOR.username, passwordHash: await hashPassword(OPERATOR.password), role: 'operator' },
  ];
  const config = gatewayConfigSchema.parse({
    id: 'gateway-1',
    site: SITE,
    members: ['gateway-1'],
    dataDir,
    accounts,
    siteKey: SITE_KEY,
    http: { port: 0 },
    broker: { url: `mqtt://127.0.0.1:${brokerPort}` },
    store: { url: `http://127.0.0.1:${dead}`, database: 'none' },
    ...overrides,
  });
  const deps = { clock: systemClock, random: systemRandom(), log: pino({ level: 'silent' }) };
  const gateway = await startGateway(config, deps, features);
  cleanup(() => gateway.stop());
  return { ...gateway, url: gateway.detail['http'] as string };
}
