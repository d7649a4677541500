import { expect, test } from 'vitest';
import { storeTargetSchema } from '../../../core/clients/store-client/index.ts';
import { SiteEdits } from '../../../gateway/edits/index.ts';
import { DeviceNames } from '../../../gateway/edits/names.ts';
import { HOUR_MS, historyStore, point, START_MS } from './history-store.ts';
import { memoryLog } from './memory-log.ts';

/** Previews merges of devices with readings at these times. */
async function site(timesMs: Record<string, number[]>, units: Record<string, Record<string, string>> = {}) {
  const [{ client }, log] = [await historyStore(), memoryLog('test')];
  await client.write(Object.entries(timesMs).flatMap(([name, all]) => all.map((ms) => point(name, ms, { gas: 1 }))));
  const edits = new SiteEdits({
    config: {
      id: 'a',
      site: 'test',
      store: storeTargetSchema.parse({ url: 'http://127.0.0.1' }),
      copies: [],
      trustedAccounts: ['shared'],
    },
    log,
    names: new DeviceNames(log),
    store: Object.assign(client, { database: 'lattice' }),
    timeZone: 'UTC',
    nowMs: () => START_MS + HOUR_MS,
    liveDevices: () => Object.keys(timesMs),
    inputOf: (device) => (device.startsWith('z.') ? 'zigbee2mqtt' : undefined),
    isFlashed: () => false,
    unitsOf: (device) => units[device] ?? {},
    locationOf: async () => undefined,
    calibrationsOf: () => [],
    start: (_, add) => add(),
  });
  const roleOf = (name: string) => (name.startsWith('z.') ? undefined : 'device');
  const who = { user: 'ada', audit: (action: () => Promise<string>) => action(), roleOf, hubs: ['z'] };
  return (old: string, to: string) => edits.merge(old, { to, keep: 'old', interleave: false, dryRun: true }, who);
}

test('takes the report that zigbee2mqtt repeats after a rename for no overlap', async () => {
  const merge = await site({ 'z.old': [0, 1_000], 'z.new': [1_000, 2_000], 'z.other': [0, 500], wifi: [1_000, 2_000] });
  expect(await merge('z.old', 'z.new')).toMatchObject({ device: 'z.old' });
  for (const other of ['z.other', 'wifi']) await expect(merge('z.old', other)).rejects.toThrow('Both devices have');
});

test('revokes a login only if the replaced sensor has one', async () => {
  const merge = await site({ 'z.old': [0], old: [0], new: [1_000] });
  expect((await merge('old', 'new')).notes.join()).toContain('old is revoked');
  expect((await merge('z.old', 'new')).notes.join()).not.toContain('revoked');
});

test('keeps a login through which other devices report', async () => {
  const merge = await site({ station: [0], 'station.soil': [0], shared: [0], new: [1_000] });
  expect((await merge('station', 'new')).notes.join()).toContain('stays, because station.soil reports');
  expect((await merge('shared', 'new')).notes.join()).toContain('stays, because any device may report');
});

test('refuses to join a metric in two units, and says how to convert it', async () => {
  const units = { old: { gas: 'm3' }, litres: { gas: 'L' }, energy: { gas: 'kWh' }, same: { gas: 'm³', tank: 'L' } };
  const merge = await site({ old: [0], litres: [1_000], energy: [1_000], same: [1_000] }, units);
  await expect(merge('old', 'litres')).rejects.toThrow('lattice metric set litres gas --scale 0.001 --unit m3');
  await expect(merge('old', 'energy')).rejects.toThrow('gas is in m3 on old, but in kWh on energy');
  await merge('old', 'same');
});
