import { readFileSync, rmSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { expect, it, onTestFinished } from 'vitest';
import { SiteStore, START_MS } from './rollups/site-store.ts';

it('reads a catalogue of format 2, and raises it on opening', async () => {
  const store = await new SiteStore().open();
  onTestFinished(() => store.close());
  await store.write([['pump', START_MS, 1]]);
  await store.engine.check();
  await store.engine.close();
  const path = `${store.dataDir}/catalogue.db`;
  const db = new DatabaseSync(path);
  db.exec('PRAGMA user_version = 2');
  db.close();
  rmSync(`${path}.copy`);
  await store.open();
  expect([path, `${path}.copy`].map((file) => readFileSync(file).readInt32BE(60))).toEqual([3, 3]);
  await store.open();
  expect(store.readings).toBe(1);
});
