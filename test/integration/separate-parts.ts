import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect } from 'vitest';
import { parse } from 'yaml';
import {
  certificateRenewer,
  configFile,
  endpointsOf,
  loadSecrets,
  loadSettings,
  type MeshCounts,
  meshConfigs,
  networkOf,
  planMesh,
  saveEndpoints,
  tlsSettingsOf,
  withSettings,
  writeConfig,
} from '../../core/site/local-mesh/index.ts';
import { Parts } from '../../server/parts.ts';
import { eventually } from '../support/eventually.ts';
import { freePortBase } from '../support/free-port.ts';
import { TestDisk } from '../support/in-process/disk.ts';
import { runningNodes } from '../support/in-process/threads.ts';
import { ENTRY, TestMesh } from '../support/mesh.ts';
import { assertShardsBalanced } from '../support/mesh-faults.ts';

const kindOf = (name: string): string => name.replace(/-\d+$/, '');

/**
 * Brokers, gateways and stores with a configuration file each, for the settings and partial failures that `serve` rules out.
 * They run in the test's process, except those that a test will kill or pause. Nothing restarts them.
 */
export class SeparateParts extends TestMesh {
  readonly #disk = new TestDisk(this.dataDir);
  readonly #stops = new Map<string, () => Promise<unknown>>();
  readonly #processes = new Map<string, ChildProcess>();

  static override async prepare(): Promise<SeparateParts> {
    return new SeparateParts(mkdtempSync(join(tmpdir(), 'lattice-parts-')), await freePortBase());
  }

  /** Resolves once every gateway owns shards. */
  async startAll(counts: MeshCounts, { asProcess = '' } = {}): Promise<void> {
    runningNodes.add(this);
    const { dataDir, portBase } = this;
    const [secrets, settings] = [await loadSecrets(dataDir), loadSettings(dataDir)];
    const layout = planMesh({ ...counts, devices: 0, demo: false, portBase, tls: tlsSettingsOf(dataDir, settings) });
    await certificateRenewer(dataDir)(networkOf(layout), Date.now());
    this.endpoints = endpointsOf(layout, { secrets, dataDir, pidOf: () => process.pid });
    await saveEndpoints(dataDir, this.endpoints);
    const configs = withSettings(dataDir, meshConfigs(layout, secrets, dataDir), settings);
    for (const config of configs) await writeConfig(dataDir, config);
    for (const kinds of [
      ['store', 'broker'],
      ['gateway', 'console'],
    ]) {
      const stage = configs.filter(({ kind }) => kinds.includes(kind));
      await Promise.all(stage.map(({ name }) => (name === asProcess ? this.spawn(name) : this.start(name))));
    }
    await eventually(() => assertShardsBalanced(this), 60_000, 250);
  }

  async start(name: string): Promise<void> {
    const parts = new Parts(pino({ level: 'silent' }, { write() {} }), (error) => expect.unreachable(String(error)));
    this.#stops.set(name, () => parts.apply({}, [], undefined));
    await parts.apply({ [kindOf(name)]: parse(readFileSync(configFile(this.dataDir, name), 'utf8')) }, [], undefined);
  }

  async spawn(name: string): Promise<void> {
    const args = [ENTRY, kindOf(name), '--config', configFile(this.dataDir, name)];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'ignore', 'ipc'] });
    const exited = once(child, 'exit');
    this.#processes.set(name, child);
    this.#stops.set(name, async () => child.kill('SIGKILL') && exited);
    expect(await Promise.race([once(child, 'message'), exited])).toContainEqual(
      expect.objectContaining({ type: 'ready' }),
    );
  }

  pidOf(name: string): number {
    return this.#processes.get(name)?.pid ?? expect.unreachable(`${name} has no process`);
  }

  /** SIGKILL for a process, and otherwise a clean stop. */
  async end(name: string): Promise<void> {
    await this.#stops.get(name)?.();
    this.#stops.delete(name);
    this.#processes.delete(name);
  }

  override async destroy(): Promise<void> {
    for (const kind of ['console', 'gateway', 'broker', 'store'])
      await Promise.all([...this.#stops.keys()].filter((name) => kindOf(name) === kind).map((name) => this.end(name)));
    runningNodes.delete(this);
    await super.destroy();
    this.#disk.detach();
  }
}
