import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import * as mesh from '../../../../core/site/local-mesh/index.ts';
import type { Timeline } from '../../../views/timeline.ts';
import { Supervised } from '../../up/supervised.ts';
import { SteppedClocks } from '../stepped-clocks.ts';
import { createFolder, removeFolder, type ThrowawayOptions } from '../throwaway-mesh.ts';

export type SiteOptions = Omit<ThrowawayOptions, 'onEvent'> & { portBase: number };
/** The first relay's port, as an offset from `portBase`. It is above the ports that the largest drill's processes use. */
const FIRST_RELAY_PORT = 24;

/** A throwaway site whose processes start one by one, and stay down when killed. A drill starts only those that it needs. */
export class ShowSite {
  readonly dataDir: string;
  readonly clocks: SteppedClocks;
  /** Overrides of the configuration, by process. */
  readonly settings: Record<string, Record<string, unknown>> = {};
  layout!: mesh.MeshLayout;
  endpoints!: mesh.Endpoints;
  #configs: mesh.ProcessConfig[] = [];
  readonly #running = new Map<string, Supervised>();
  readonly #options: SiteOptions;
  readonly #timeline: Timeline;
  readonly #destroyed = new AbortController();
  /** The latest write to the site's folder. Deleting the folder must wait for it, or the write would recreate the folder. */
  #writing: Promise<unknown> | undefined;
  #relays = 0;

  constructor(options: SiteOptions, timeline: Timeline) {
    this.#options = options;
    this.#timeline = timeline;
    this.dataDir = createFolder(options.tempDir);
    mkdirSync(join(this.dataDir, 'logs'));
    this.clocks = new SteppedClocks(this.dataDir);
  }

  async plan(counts: { gateways: number; brokers?: number; stores?: number }): Promise<mesh.Endpoints> {
    const { dataDir } = this;
    this.layout = mesh.planMesh({ brokers: 1, ...counts, devices: 0, demo: false, portBase: this.#options.portBase });
    await mesh.checkPorts(this.layout);
    const secrets = await this.#write(() => mesh.loadSecrets(dataDir));
    this.#configs = mesh.meshConfigs(this.layout, secrets, dataDir);
    this.endpoints = mesh.endpointsOf(this.layout, { secrets, dataDir, pidOf: () => 0 });
    return this.endpoints;
  }

  async start(...names: string[]): Promise<void> {
    const parts = this.#configs
      .filter(({ name }) => names.includes(name))
      .map((part) => ({ ...part, config: mesh.merged(part.config, this.settings[part.name] ?? {}) }));
    const files = await this.#write(() => Promise.all(parts.map((part) => mesh.writeConfig(this.dataDir, part))));
    this.#destroyed.signal.throwIfAborted();
    const env = { NODE_COMPILE_CACHE: join(this.dataDir, 'cache'), ...process.env, ...this.clocks.env };
    const starts = parts.map(({ name, kind }, at) => {
      const logPath = join(this.dataDir, 'logs', `${name}.log`);
      const args = [kind, '--config', files[at]!];
      const child = new Supervised({ name, args, entry: this.#options.entry, logPath, env });
      this.#running.set(name, child);
      this.#timeline.follow(name, logPath);
      return child.start();
    });
    await Promise.all(starts);
  }

  async kill(name: string): Promise<void> {
    const child = this.#running.get(name);
    if (child?.pid !== undefined) process.kill(child.pid, 'SIGKILL');
    await child?.stop(0);
  }

  /** Opens a port that forwards to `toPort`. Data in either direction waits for `passes`; false breaks the connection. */
  async relay(toPort: number, passes: () => boolean | Promise<boolean>): Promise<number> {
    async function* gate(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
      for await (const chunk of chunks) yield (await passes()) ? chunk : Promise.reject(new Error('the link is cut'));
    }
    const port = this.#options.portBase + FIRST_RELAY_PORT + this.#relays++;
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect({ port: toPort, host: mesh.LOOPBACK, noDelay: true });
      const close = (): unknown => [near.destroy(), far.destroy()];
      pipeline(near, gate, far, close);
      pipeline(far, gate, near, close);
    });
    await once(server.listen({ port, host: mesh.LOOPBACK, signal: this.#destroyed.signal }), 'listening');
    return port;
  }

  async destroy(): Promise<void> {
    this.#destroyed.abort();
    await Promise.allSettled([this.#writing, ...Array.from(this.#running.keys(), (name) => this.kill(name))]);
    removeFolder(this.dataDir, this.#options.logs);
  }

  #write<T>(write: () => Promise<T>): Promise<T> {
    this.#destroyed.signal.throwIfAborted();
    const writing = write();
    this.#writing = writing;
    return writing;
  }
}
