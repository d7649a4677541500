import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { whyNotEmpty } from '../../../../cli/offline/restore/empty-site.ts';
import { setAside } from '../../../../cli/offline/restore/set-aside.ts';
import { belongsToSite } from '../../../../server/backup/restore/data-folder.ts';
import { startSite } from '../../../support/in-process/index.ts';

it('takes a site with one operator and its settings for empty, and puts it back whole', async () => {
  const { node, clock } = await startSite({ at: '2030-01-01T02:58:00Z' });
  await node.cli('user add ann --role operator');
  await node.cli('site set --time-zone Europe/London --retention 1y --yes');
  await clock.advance(7 * 60_000, { stepMs: 20_000 });
  expect(await whyNotEmpty(node.dataDir)).toBeUndefined();
  await expect(setAside(node.dataDir)).rejects.toMatchObject({ code: 'DATA_LOCKED' });
  await node.interrupt();
  expect(await whyNotEmpty(node.dataDir)).toMatch(/^it is stopped/);

  const entries = (): string[] => readdirSync(node.dataDir).filter(belongsToSite);
  writeFileSync(join(node.dataDir, 'upload'), '');
  const before = entries();
  const { putBack } = await setAside(node.dataDir, ['upload']);
  expect(entries()).toEqual(['upload']);
  writeFileSync(join(node.dataDir, 'engines.json'), 'from a failed join');
  await putBack();
  expect(entries()).toEqual(before);
  await node.up();
  await expect.poll(() => whyNotEmpty(node.dataDir)).toBeUndefined();
  await node.cli('user add bob --role operator');
  expect(await whyNotEmpty(node.dataDir)).toBe('it has devices or users');
});

it('takes a site for empty after it has recorded its own downtime', async () => {
  const { node, clock } = await startSite();
  await clock.advance(60_000, { stepMs: 5_000 });
  await node.interrupt();
  await clock.advance(600_000, { stepMs: 60_000 });
  await node.up();
  await clock.advance(120_000, { stepMs: 5_000 });
  expect(JSON.stringify(await node.json('kv get lattice/alerts/v1/events/ --prefix'))).toContain('site down');
  expect(await whyNotEmpty(node.dataDir)).toBeUndefined();
});

it('finds a rule, a device, a reading and another node [full]', async () => {
  const site = await startSite();
  const { node } = site;
  await node.cli('alert add thaw --when', 'temperature > 0');
  expect(await whyNotEmpty(node.dataDir)).toBe('it has rules or other records');
  await node.cli('device add probe');
  expect(await whyNotEmpty(node.dataDir)).toMatch(/^it has devices/);
  await node.cli('pub mesh/v1/home/probe/state {"temperature":-1}');
  expect(await whyNotEmpty(node.dataDir)).toBe('it has readings');
  await site.addNode();
  expect(await whyNotEmpty(node.dataDir)).toBe('it is not a single node');
});

it('finds points that were written straight to the store', async () => {
  const { node } = await startSite();
  const { store, username, password } = node.endpoints;
  await fetch(`${store.url}/write?db=lattice&u=${username}&p=${password}`, { method: 'POST', body: 'cpu load=1' });
  expect(await whyNotEmpty(node.dataDir)).toBe('it has readings');
});
