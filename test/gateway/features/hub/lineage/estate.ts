import { cpSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { callGateways } from '../../../../../core/clients/gateway-client/index.ts';
import { HUB } from '../../../../../core/operations/hub.ts';
import { SITES } from '../../../../../core/operations/sites.ts';
import { queryStore } from '../../../../../core/site/local-mesh/store-query.ts';
import { connect } from '../../../../server/served-node.ts';
import { eventually } from '../../../../support/eventually.ts';
import { TestClock, TestNode } from '../../../../support/in-process/index.ts';

export const INTERVAL_MS = 2_000;
export type Row = [device: string, atMs: number, energy: number];

/** A hub and the machines of its sites, each a `lattice serve` in this process, until the test ends. */
export class Estate {
  readonly clock = TestClock.install('2030-03-04T09:20Z');
  hub!: TestNode;
  readonly #folder = mkdtempSync(join(tmpdir(), 'lattice-estate-'));
  readonly #nodes: TestNode[] = [];
  #files = 0;

  static async start(): Promise<Estate> {
    const estate = new Estate();
    onTestFinished(async () => {
      await Promise.all(estate.#nodes.map((node) => node.destroy())).finally(() => estate.clock.uninstall());
      rmSync(estate.#folder, { recursive: true });
    });
    estate.hub = await estate.install();
    return estate;
  }

  async machine(): Promise<TestNode> {
    const node = await TestNode.prepare();
    this.#nodes.push(node);
    return node;
  }

  async install(...args: string[]): Promise<TestNode> {
    const node = await this.machine();
    node.configure({ gateway: { uplink: { intervalMs: INTERVAL_MS } } });
    await node.up(...args);
    return node;
  }

  async invite(node: TestNode, name: string, ...args: string[]): Promise<TestNode> {
    const { token } = await this.hub.json(`hub invite ${name} --replace`);
    await node.cli('hub connect', token, ...args);
    return node;
  }

  async backUp(node: TestNode): Promise<string> {
    const file = join(this.#folder, `${this.#files++}.backup`);
    await node.cli(this.#files % 2 ? 'backup --snapshot' : 'backup', file);
    return file;
  }

  /** Replaces the node's folder. */
  async restore(file: string, node: TestNode, ...args: string[]): Promise<TestNode> {
    await node.interrupt();
    rmSync(node.dataDir, { recursive: true, force: true });
    await node.cli('restore', file, ...args);
    await node.up();
    return node;
  }

  /** Stops the node, and copies its folder to another machine. Starts neither. */
  async copy(node: TestNode, to?: TestNode): Promise<TestNode> {
    const copy = to ?? (await this.machine());
    await Promise.all([node.interrupt(), copy.interrupt()]);
    rmSync(copy.dataDir, { recursive: true });
    cpSync(node.dataDir, copy.dataDir, { recursive: true, filter: (path) => !statSync(path).isSocket() });
    return copy;
  }

  async publish(node: TestNode, device: string, energy: number, ts?: number): Promise<void> {
    const client = await connect(node, node.endpoints);
    await client.publishAsync(
      `mesh/v1/home/${device}/state`,
      JSON.stringify({ energy, ...(ts && { ts, tq: 'sync' }) }),
      { qos: 1 },
    );
    await client.endAsync();
    await eventually(async () => expect((await rowsOf(node)).map((row) => row[2])).toContain(energy));
  }

  async import(node: TestNode, rows: Row[], metric = 'energy'): Promise<void> {
    const file = join(this.#folder, `${this.#files++}.csv`);
    const lines = rows.map(([device, atMs, energy]) => `${new Date(atMs).toISOString()},${device},${energy}\n`);
    writeFileSync(file, `time,device,${metric}\n${lines.join('')}`);
    await node.cli('store import', file);
  }

  passHours(hours: number): Promise<void> {
    return this.clock.advance(hours * 3_600_000, { stepMs: 3_600_000 });
  }

  detailOf(name: string) {
    return callGateways(this.hub.endpoints, SITES.get, { params: { name } });
  }

  /** Resolves as soon as the hub, having heard from the site again, shows no problem but sensors that have stopped. */
  async untilOk(name: string): Promise<void> {
    const sinceMs = this.clock.wallMs() + 1.5 * INTERVAL_MS;
    await eventually(
      async () => {
        const { site, problems } = await this.detailOf(name);
        expect(problems.filter((text) => !text.includes('not reporting'))).toEqual([]);
        expect(['ok', 'warning']).toContain(site.health);
        expect(site.lastContactMs).toBeGreaterThan(sinceMs);
      },
      90_000,
      500,
    );
  }
}

export const reachesState = (node: TestNode, state: string) =>
  eventually(async () => expect(await callGateways(node.endpoints, HUB.uplink)).toMatchObject({ state }), 60_000, 500);

/** A site's stored readings, sorted by value. */
export async function rowsOf(node: TestNode, site = 'home'): Promise<Row[]> {
  const [series] = await queryStore(node.endpoints, `SELECT "device", "energy" FROM reading WHERE "site" = '${site}'`);
  const rows = (series?.values ?? []).map(
    ([at, device, energy]) => [device, new Date(at as number).getTime(), energy] as Row,
  );
  return rows.sort((one, other) => one[2] - other[2]);
}
