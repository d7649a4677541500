import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { basicAuthHeader, hashPassword } from '../../../../core/auth/index.ts';
import { makePrivateDirectory } from '../../../../core/base/files/index.ts';
import type { Service } from '../../../../core/base/process/index.ts';
import { systemRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { CHUNK_BYTES, chunkHash, signRelease, siteArtifactKey } from '../../../../core/device/artifacts/index.ts';
import type { RolloutView } from '../../../../core/operations/updates.ts';
import { loadSecrets, saveEndpoints } from '../../../../core/site/local-mesh/index.ts';
import { createFleet, type Fleet, parseScenario } from '../../../../device-sim/index.ts';
import { gatewayConfigSchema } from '../../../../gateway/config.ts';
import type { RolloutRequest } from '../../../../gateway/devices/rollouts/index.ts';
import { startGateway } from '../../../../gateway/gateway.ts';
import { cleanup, SITE, SITE_KEY, startBroker } from '../../../broker/support/harness.ts';
import { eventually } from '../../../support/eventually.ts';
import { freePorts } from '../../../support/free-port.ts';

const OPERATOR = { username: 'ann', password: 'right' };
const HEADERS = { authorization: basicAuthHeader(OPERATOR.username, OPERATOR.password) };

/** A broker, a cluster of real gateways and simulated updatable devices, all in this process. Stops when the test ends. */
export class UpdatingSite {
  /** The data folder for CLI commands. */
  data = '';
  readonly #gateways = new Map<string, { service: Service; url: string }>();
  #brokerPort = 0;

  static async start(gateways = 3): Promise<UpdatingSite> {
    const site = new UpdatingSite();
    const { port } = await startBroker();
    site.#brokerPort = port;
    const folder = await mkdtemp(join(tmpdir(), 'lattice-rollouts-'));
    cleanup(() => rm(folder, { recursive: true, force: true }));
    const [dead, ...ports] = (await freePorts(gateways + 1)) as [number, ...number[]];
    const names = ports.map((_, at) => `gateway-${at + 1}`);
    const members = names.map((name, at) => ({ name, address: `127.0.0.1:${ports[at]}` }));
    const passwordHash = await hashPassword(OPERATOR.password);
    await Promise.all(
      names.map(async (id, at) => {
        const config = gatewayConfigSchema.parse({
          id,
          site: SITE,
          members: names,
          dataDir: join(folder, id),
          siteKey: SITE_KEY,
          http: { port: 0 },
          accounts: [{ username: OPERATOR.username, passwordHash, role: 'operator' }],
          broker: { url: `mqtt://127.0.0.1:${port}` },
          store: { url: `http://127.0.0.1:${dead}`, database: 'none' },
          agreement: { driver: 'raft', listen: { port: ports[at] }, members },
        });
        const log = pino({ level: 'silent' });
        const service = await startGateway(config, { clock: systemClock, random: systemRandom(), log });
        site.#gateways.set(id, { service, url: service.detail['http'] as string });
        cleanup(() => service.stop());
      }),
    );
    await site.#saveData(join(folder, 'data'));
    return site;
  }

  /** Starts a fleet, and resolves once the gateways know all its devices. */
  async fleet(devices: number, updates: object): Promise<Fleet> {
    const fleet = await createFleet(
      parseScenario({
        site: SITE,
        siteKey: SITE_KEY,
        brokers: [this.broker],
        shadows: true,
        updates,
        rampUpMs: 0,
        fleets: [{ kind: 'simulated', prefix: 'pump', count: devices, intervalMs: 2_000 }],
      }),
    );
    fleet.start();
    cleanup(() => fleet.stop());
    const areKnown = async (): Promise<void> => {
      const known = (await this.ask('/devices')) as { availability?: string }[];
      const online = known.filter(({ availability }) => availability === 'online').length;
      if (online < devices) throw new Error(`${online} of ${devices} devices are known.`);
    };
    await eventually(areKnown, undefined, 500);
    return fleet;
  }

  get broker(): string {
    return `mqtt://127.0.0.1:${this.#brokerPort}`;
  }

  /** Uploads a release, by default two chunks of random data. */
  async put(version: number, contents: Buffer = randomBytes(CHUNK_BYTES + 1_000), name = 'shim'): Promise<void> {
    const count = Math.ceil(contents.length / CHUNK_BYTES);
    const chunks = Array.from({ length: count }, (_, at) =>
      contents.subarray(at * CHUNK_BYTES, (at + 1) * CHUNK_BYTES),
    );
    const names = chunks.map(chunkHash);
    const manifest = { name, version, sizeBytes: contents.length };
    for (const [at, chunk] of chunks.entries()) {
      await this.ask(`/artifacts/chunks/${names[at]}`, chunk, 'PUT');
    }
    const release = signRelease(manifest, names, siteArtifactKey(SITE_KEY));
    await eventually(() => this.ask('/artifacts/releases', release));
  }

  begin(request: Partial<RolloutRequest>): Promise<RolloutView> {
    const all = { name: 'shim', devices: [`${SITE}/*`], first: [], waves: [], failingMax: 0, patienceMs: 60_000 };
    return this.ask('/rollouts', { ...all, ...request }) as Promise<RolloutView>;
  }

  async rollout(id: string): Promise<RolloutView> {
    const found = ((await this.ask('/rollouts')) as RolloutView[]).find((one) => one.id === id);
    return found ?? Promise.reject(new Error(`There is no ${id}.`));
  }

  async #saveData(data: string): Promise<void> {
    await makePrivateDirectory(data);
    const secrets = await loadSecrets(data);
    await writeFile(join(data, 'secrets.json'), JSON.stringify({ ...secrets, siteKey: SITE_KEY }));
    await saveEndpoints(data, {
      ready: true,
      brokers: [],
      console: '',
      site: SITE,
      dataDir: data,
      ...OPERATOR,
      gateways: [...this.#gateways].map(([id, { url }]) => ({ id, http: url, pid: 0 })),
      store: { url: 'http://127.0.0.1:1', db: 'none', pid: 0 },
    });
    this.data = data;
  }

  /** Resolves with the rollout once it is done or halted. */
  async ended(id: string): Promise<RolloutView> {
    return eventually(
      async () => {
        const view = await this.rollout(id);
        if (view.phase === 'done' || view.phase === 'halted') return view;
        throw new Error(`It is ${view.phase}: ${JSON.stringify(view.waves)}`);
      },
      120_000,
      250,
    );
  }

  /** The leader's name, as reported in the status. */
  async leader(): Promise<string> {
    return eventually(async () => {
      const { agreement } = (await this.ask('/status')) as { agreement?: { leader?: string } };
      return agreement?.leader ?? Promise.reject(new Error('Nobody leads.'));
    });
  }

  async stop(gateway: string): Promise<void> {
    const stopped = this.#gateways.get(gateway);
    this.#gateways.delete(gateway);
    await stopped?.service.stop();
  }

  /** Sends a request to the first running gateway. */
  async ask(path: string, body?: object, method = body === undefined ? 'GET' : 'POST'): Promise<unknown> {
    const url = [...this.#gateways.values()][0]?.url;
    const isBytes = Buffer.isBuffer(body);
    const response = await fetch(`${url}${path}`, {
      method,
      headers: { ...HEADERS, 'content-type': isBytes ? 'application/octet-stream' : 'application/json' },
      ...(body === undefined ? {} : { body: isBytes ? new Uint8Array(body) : JSON.stringify(body) }),
    });
    const answer: unknown = await response.json();
    if (response.ok) return answer;
    throw new Error(`${path}: ${JSON.stringify(answer)}`);
  }
}
