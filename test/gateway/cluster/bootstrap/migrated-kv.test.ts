import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { describe, expect, it, onTestFinished } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { rewriteOldRecords, withMigratedReads } from '../../../../gateway/cluster/bootstrap/migrated-kv.ts';
import { withSavedSettings } from '../../../../gateway/cluster/bootstrap/saved-settings.ts';
import { editJson } from '../../../../migrations/json.ts';
import type { KvMigration } from '../../../../migrations/kv-migration.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';

const MIGRATIONS: KvMigration[] = [
  { keys: 'rule/', migrate: (value) => (value === 'deleted' ? undefined : value) },
  { keys: 'rule/', migrate: editJson((rule) => Object.assign(rule, { ack: 0, ...rule })) },
  { keys: 'price', companion: 'spare', migrate: (value, _, spare) => (value === 'placeholder' ? spare : value) },
  { keys: 'spare', migrate: () => undefined },
];
const OLD = {
  other: '{}',
  price: 'placeholder',
  'rule/a': 'deleted',
  'rule/b': '{}',
  'rule/c': '{"ack":5}',
  'rule/d': '{damaged',
  spare: '0.30',
};
const MIGRATED = { other: '{}', price: '0.30', 'rule/b': '{"ack":0}', 'rule/c': '{"ack":5}', 'rule/d': '{damaged' };
const deps = { clock: systemClock, log: pino({ level: 'silent' }) };

async function oldStore() {
  const store = new MemoryStore(systemClock);
  onTestFinished(() => store.stop());
  const raw = new MemoryCoordinator(store);
  for (const [key, value] of Object.entries(OLD)) await raw.put(key, value);
  return { raw, view: withMigratedReads(raw, MIGRATIONS) };
}

const valuesOf = (entries) => Object.fromEntries(entries.map(({ key, value }) => [key, value]));
const contents = async (kv) => valuesOf((await kv.range({ prefix: '' })).keyValues);

describe('a KV store with old records', () => {
  it("shows today's form to every kind of read, without a write", async () => {
    const { raw, view } = await oldStore();
    expect(await contents(view)).toEqual(MIGRATED);
    expect([(await view.get('price'))?.value, await view.get('rule/a')]).toEqual(['0.30', undefined]);
    const get = { op: 'get', range: { prefix: '' } } as const;
    const { results } = await view.transaction({ compare: [], success: [get], failure: [] });
    expect(valuesOf(results[0].keyValues)).toEqual(MIGRATED);
    const page = await view.range({ prefix: 'rule/' }, { limit: 1 });
    expect([valuesOf(page.keyValues), page.hasMore]).toEqual([{ 'rule/b': '{"ack":0}' }, true]);
    const events = [];
    for await (const batch of view.watch(
      { prefix: 'rule/' },
      { fromRevision: 1, signal: new AbortController().signal },
    ))
      if (events.push(...batch.events) === 2) break;
    expect(events).toMatchObject([{ type: 'delete', key: 'rule/a' }, { keyValue: { value: '{"ack":0}' } }]);
    expect(await contents(raw)).toEqual(OLD);
  });

  it.each([
    [{ 'site/price': 'placeholder', 'site/spare': '0.30' }, '0.30'],
    [{ 'site/price': '0.25' }, '0.25'],
  ])('reads the saved copy of %o while etcd or ZooKeeper is unreachable', async (records, price) => {
    const dataDir = await mkdtemp(join(tmpdir(), 'lattice-kv-copy-'));
    onTestFinished(() => rm(dataDir, { recursive: true }));
    const keyValues = Object.entries(records).map(([key, value]) => ({ key, value }));
    const copies = [['site/', { keyValues, revision: 1, hasMore: false }]];
    await writeFile(join(dataDir, 'kv-copy.json'), JSON.stringify({ version: 1, copies }));
    const down = () => Promise.reject(new LatticeError('COORDINATION_UNAVAILABLE', 'unreachable'));
    const saved = await withSavedSettings({ get: down, range: down, close: async () => {} }, { ...deps, dataDir });
    onTestFinished(() => saved.close());
    const view = withMigratedReads(saved, [{ ...MIGRATIONS[2], keys: 'site/price', companion: 'site/spare' }]);
    const read = await view.range({ prefix: 'site/' }, { consistency: 'serializable' });
    expect(valuesOf(read.keyValues)['site/price']).toBe(price);
  });

  it.each([0, 1, 2, 3])(
    'reads the same after a leader dies at write %i, and the next leader finishes',
    async (last) => {
      const { raw, view } = await oldStore();
      const [transaction, died] = [raw.transaction.bind(raw), new AbortController()];
      let writes = 0;
      raw.transaction = (each) => {
        if (writes++ < last) return transaction(each);
        died.abort();
        return Promise.reject(new Error('killed'));
      };
      await rewriteOldRecords(raw, deps, died.signal, MIGRATIONS);
      expect(await contents(raw)).not.toEqual(MIGRATED);
      expect(await contents(view)).toEqual(MIGRATED);
      raw.transaction = transaction;
      await rewriteOldRecords(raw, deps, new AbortController().signal, MIGRATIONS);
      expect(await contents(raw)).toEqual(MIGRATED);
    },
  );

  it('keeps an edit that is made during the migration', async () => {
    const { raw } = await oldStore();
    const transaction = raw.transaction.bind(raw);
    raw.transaction = async (each) => {
      raw.transaction = transaction;
      await raw.put('rule/a', '{"ack":9}');
      return transaction(each);
    };
    await rewriteOldRecords(raw, deps, new AbortController().signal, MIGRATIONS);
    expect(await contents(raw)).toEqual({ ...MIGRATED, 'rule/a': '{"ack":9}' });
  });
});
