import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { codeOf } from '../../core/base/errors/index.ts';
import { damageProblems } from '../../core/base/files/index.ts';
import { type Consensus, writeSeed } from '../../gateway/cluster/bootstrap/index.ts';
import type { Coordinator } from '../../gateway/cluster/coordination/index.ts';
import { open } from '../gateway/cluster/bootstrap/open.ts';
import { eventually } from '../support/eventually.ts';

/** An etcd or ZooKeeper server whose data a test can snapshot, restore and erase. */
export interface RestorableEngine {
  /** The `agreement` configuration of a site. */
  config(site: string): object;
  /** A client that does not check for rollbacks. */
  connect(site: string): Promise<Coordinator>;
  /** Resolves with a function that restores the snapshot. */
  snapshot(): Promise<() => Promise<void>>;
  erase(site: string): Promise<void>;
}

const BOARD_KEY = 'lattice/boards/v1/boards/hall';
const BOARD = { id: 'hall', name: 'Hall', pins: [], links: [] };
const LINK = { hash: 'ab', name: 'Door', by: 'ada', createdAtMs: 0 };
const PATIENT = { timeoutMs: 60_000 };

class Gateway {
  readonly dataDir = mkdtempSync(join(tmpdir(), 'lattice-rollback-'));
  readonly tokens: number[] = [];
  readonly #config: object;
  readonly #name: string;
  consensus!: Consensus;

  constructor(config: object, name = 'g1') {
    this.#config = config;
    this.#name = name;
    onTestFinished(async () => {
      await this.consensus.stop();
      rmSync(this.dataDir, { recursive: true });
    });
  }

  get kv(): Coordinator {
    return this.consensus.coordinator;
  }

  async start(): Promise<this> {
    this.consensus = await open(this.#name, this.#config, [this.#name], this.dataDir);
    this.consensus.onLeadership((token) => token && this.tokens.push(token));
    return this;
  }

  /** Writes a value and resolves with its revision, once the gateway has also rewritten the marker key by which it detects rollbacks. */
  async set(value: string): Promise<number> {
    const { revision } = await eventually(() => this.kv.put('lattice/alerts/rule', value));
    await expect
      .poll(async () => (await this.kv.get(`lattice/gateways-marker/${this.#name}`))?.modRevision)
      .toBeGreaterThan(revision);
    return revision;
  }

  async value(): Promise<string | undefined> {
    return (await this.kv.get('lattice/alerts/rule', { timeoutMs: 1_000 }))?.value;
  }

  /** The next batch after a revision, or the code with which the watch ends. */
  next(revision: number): Promise<unknown> {
    const watch = this.kv.watch(
      { prefix: 'lattice/alerts/' },
      { fromRevision: revision + 1, signal: new AbortController().signal },
    );
    return watch[Symbol.asyncIterator]()
      .next()
      .then(({ value }) => value, codeOf);
  }
}

const fill = (kv: Coordinator, count: number): Promise<unknown> =>
  Promise.all(Array.from({ length: count }, (_, at) => kv.put(`key-${at}`, '', PATIENT)));

export function rollbackContract(name: string, engineOf: () => RestorableEngine): void {
  describe(`${name}: an engine that loses data`, () => {
    it('is noticed after a restore by running and stopped gateways, whose tokens still rise', async () => {
      const engine = engineOf();
      const start = (site: string, gateway?: string): Promise<Gateway> =>
        new Gateway(engine.config(site), gateway).start();
      const writers = await Promise.all([start('running'), start('stopped'), start('overtaken')]);
      const [running, stopped, overtaken] = writers;
      await Promise.all(writers.map((each) => each.set('old')));
      const reader = await start('running', 'g2');
      await reader.set('old');
      for (const { kv } of writers) await kv.put(BOARD_KEY, JSON.stringify({ ...BOARD, links: [LINK] }));
      const restore = await engine.snapshot();
      const lost = await Promise.all(writers.map((each) => fill(each.kv, 200).then(() => each.set('new'))));
      const watches = [running, reader].map((each) => each.next(lost[0]!));
      for (const each of [stopped, overtaken]) await each.consensus.stop();
      expect(writers.flatMap(({ dataDir }) => damageProblems(dataDir))).toEqual([]);

      await restore();
      await stopped.start();
      // Other clients advance the engine's revision beyond the lost revisions before this gateway returns.
      const other = await engine.connect('overtaken');
      onTestFinished(() => other.close());
      await fill(other, 700);
      await overtaken.start();

      await expect.poll(() => damageProblems(running.dataDir)).not.toEqual([]);
      expect(await Promise.all(watches)).toEqual(['REVISION_COMPACTED', 'REVISION_COMPACTED']);
      for (const [at, gateway] of writers.entries()) {
        expect(await eventually(() => gateway.value())).toBe('old');
        expect(JSON.parse((await eventually(() => gateway.kv.get(BOARD_KEY)))?.value ?? '')).toEqual(BOARD);
        expect(damageProblems(gateway.dataDir)).toEqual([
          {
            code: 'COORDINATION_ROLLED_BACK',
            reason: expect.stringMatching(/went back from revision \d+ to .*lattice\/alerts/),
            subject: { file: '', lost: expect.stringContaining('went back from revision') },
            values: { aspect: 'loss' },
          },
        ]);
        const tokens = (): number[] => [...gateway.tokens, ...(gateway === running ? reader.tokens : [])];
        await expect.poll(() => Math.max(...tokens())).toBeGreaterThan(lost[at]!);
      }
      await eventually(async () => expect(await reader.next(lost[0]!)).toBe('REVISION_COMPACTED'));
      const revision = await running.set('again');
      expect(await reader.next(revision - 1)).toMatchObject({ events: [{ keyValue: { value: 'again' } }] });
    });

    it("is refused while the site's keys are deleted, also after a restart, until they are restored", async () => {
      const engine = engineOf();
      const gateway = await new Gateway(engine.config('erased')).start();
      const watch = gateway.next(await gateway.set('kept'));
      const restore = await engine.snapshot();
      await engine.erase('erased');
      await expect.poll(async () => (await gateway.consensus.status()).reason).toMatch(/has lost/);
      await gateway.consensus.stop();
      expect(await watch).toMatch(/REVISION_COMPACTED|COORDINATION_UNAVAILABLE/);
      await gateway.start();
      await expect.poll(() => gateway.value().catch(String)).toMatch(/has lost/);
      await expect(gateway.kv.put('a', '1')).rejects.toMatchObject({ code: 'COORDINATION_UNAVAILABLE' });
      await restore();
      expect(await eventually(() => gateway.value())).toBe('kept');
    });

    it("keeps the versions of a backup's keys, which two gateways load at once", async () => {
      const gateways = ['g1', 'g2'].map((gateway) => new Gateway(engineOf().config('moved'), gateway));
      const keys = [1, 2, 300].map((version) => ({ key: `plan-${version}`, value: 'summer', version }));
      const saved = keys.map((each) => ({ ...each, createRevision: 1, modRevision: 400, leaseId: '' }));
      for (const { dataDir } of gateways) await writeSeed(dataDir, saved, 400);
      await Promise.all(gateways.map((each) => each.start()));
      expect((await gateways[0]!.kv.range({ prefix: 'plan' })).keyValues).toMatchObject(keys);
    });
  });
}
