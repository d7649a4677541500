import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import { loadEndpoints } from '../../core/site/local-mesh/index.ts';
import { ENTRY } from '../support/mesh.ts';
import { canCreateNamespaces, Namespace, type NamespaceProcess } from '../support/namespaces.ts';
import { patiently } from '../support/patiently.ts';
import { describeWithPeers, type Peer } from '../support/peers.ts';
import { shortLivedNode } from '../support/startup-snapshot.ts';

/** The server's addresses on the devices' network. */
export const LAN = { v4: '192.168.77.1', v6: 'fd77::1' };
export const TEST_TIMEOUT_MS = 600_000;

export function describeOnLan(name: string, body: () => void, peers: readonly Peer[] = []): void {
  if (canCreateNamespaces()) describeWithPeers(name, ['mosquitto_pub', 'curl', ...peers], body);
  else describe.skip(`${name} (needs root and ip netns)`, body);
}

/** Retries `check` until it passes. Polls slowly, because each attempt starts a program. */
export const soon = <T>(check: () => Promise<T>): Promise<T> => patiently(check, 180_000, 400);

/** A server and a device on one network, each in its own namespace. */
export class Lan {
  readonly server = new Namespace();
  readonly device = new Namespace();
  readonly folder = mkdtempSync(join(tmpdir(), 'lattice-lan-'));
  readonly data = join(this.folder, 'data');
  executable = [...shortLivedNode(), ENTRY];
  #mesh: NamespaceProcess | undefined;

  connect(): Promise<void> {
    return this.server.link('lan0', [`${LAN.v4}/24`, `${LAN.v6}/64`], this.device, ['192.168.77.2/24', 'fd77::2/64']);
  }

  /** Starts or restarts the mesh; resolves with its banner. */
  async up(...args: string[]): Promise<string> {
    await this.#mesh?.stop();
    this.#mesh = this.server.start(...this.executable, 'up', '--data', this.data, ...args);
    await this.#mesh.printed('Ctrl-C');
    return this.#mesh.stdout;
  }

  /** Runs a command on the server. */
  lattice(...args: string[]): Promise<string> {
    return this.server.run(...this.executable, ...args, '--data', this.data);
  }

  /** An HTTP request from the device, as the reader, who needs no TLS. */
  get(url: string, ...args: string[]): Promise<string> {
    const { reader } = loadEndpoints(this.data);
    const login = ['--cacert', join(this.data, 'node/ca.crt'), '-u', `${reader?.username}:${reader?.password}`];
    return this.device.run('curl', '-fsSg', '--noproxy', '*', ...login, ...args, url);
  }

  /** The temperatures that the store has of one device. */
  async temperatures(storeUrl: string, device: string): Promise<number[]> {
    const query = new URLSearchParams({
      db: 'lattice',
      q: `SELECT temperature FROM reading WHERE device = '${device}'`,
    });
    const { results } = JSON.parse(await this.get(`${storeUrl}/query?${query}`));
    return (results[0].series?.[0].values ?? []).map(([, value]: [string, number]) => value);
  }

  /** Starts a shim on the device, and waits until it has completed a rollout of the real shim bundle. */
  async rollOutTo(device: string, settings: Record<string, unknown>): Promise<NamespaceProcess> {
    const [config, bundle] = [join(this.folder, 'shim.yaml'), join(this.folder, 'shim.mjs')] as const;
    const keys = (await this.lattice('artifact', 'key')).match(/[\da-f]{64}/);
    const common = { device, dataDir: join(this.folder, device), intervalMs: 500, updates: { keys, stayMs: 1_000 } };
    writeFileSync(config, JSON.stringify({ ...common, ...settings }));
    const shim = this.device.start(...this.executable, 'shim', '--config', config);
    await this.server.run(...this.executable, 'shim', '--bundle', bundle);
    await this.lattice('artifact', 'put', 'shim', bundle);
    await shim.printed('shim started');
    const { id } = JSON.parse(await soon(() => this.lattice('rollout', 'start', 'shim', '--device', device, '--json')));
    await soon(async () => {
      const [status] = [JSON.parse(await this.lattice('rollout', 'status', id, '--json'))].flat();
      expect(status, shim.stdout).toMatchObject({ phase: 'done', waves: [{ devices: 1, updated: 1 }] });
    });
    return shim;
  }

  async destroy(): Promise<void> {
    await this.device.destroy();
    await this.server.destroy();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
