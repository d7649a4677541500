import { expect, it } from 'vitest';
import { unwatchedNotes } from '../../../../cli/commands/device/show.ts';
import { historyStore, point, START_MS } from '../../../gateway/edits/history-store.ts';
import { PASSWORD, USERNAME } from '../../../store/servers.ts';

it('says that no alert watches a direct write to the store, also beside live readings', async () => {
  const { client, url } = await historyStore();
  const afterMs = Date.now() - START_MS - 1_000;
  const live = ['hall', 'porch'].map((device) => point(device, afterMs, { temperature: 4, tq: 'none' }));
  await client.write([...live, ...['hall', 'cellar'].map((device) => point(device, afterMs - 1, { temperature: 9 }))]);
  const endpoints = { store: { url, db: 'lattice' }, username: USERNAME, password: PASSWORD };
  const notesOf = (device: object) => unwatchedNotes({ endpoints } as never, { site: 'test', ...device } as never);
  expect(await notesOf({ device: 'porch' })).toEqual([]);
  for (const device of [{ device: 'hall' }, { device: 'cellar' }, { device: 'porch', importedUntilMs: 1 }])
    expect(await notesOf(device)).toEqual([expect.stringContaining('No alert watches')]);
});
