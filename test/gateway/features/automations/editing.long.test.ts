import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { FieldRow, Scan } from '../../../../core/history/source.ts';
import { automationRequestSchema } from '../../../../core/protocol/automations/automations.ts';
import { followName } from '../../../../gateway/collections/index.ts';
import { Site } from './site.ts';

let site: Site;
beforeEach(async () => {
  site = await Site.start(1);
});
afterEach(() => site.stop());

test("a location's rename leaves the switch on, and refuses an edit that began before it", async () => {
  const { revision } = await site.add({ devices: [], locations: ['tunnel'] });
  const rename = { kind: 'location', from: 'Tunnel', to: 'Dome', by: 'ada' } as const;
  const report = (temperature: number) => {
    site.send('bed-1', { temperature });
    return site.pass(3_000);
  };
  await report(35);
  await site.settle(followName(site.book.collection, { ...rename, keepsFrom: true }));
  // 29.9 is below the rule's limit of 30, but within its hysteresis, so the switch stays on only if the rule has kept its state.
  await report(29.9);
  site.bedsLocation = 'Dome';
  await report(29.9);
  await site.settle(followName(site.book.collection, rename));
  await report(29.9);
  expect([site.toggles, site.service.view().automations[0]?.locations]).toEqual([[true], ['Dome']]);
  await report(20);
  expect(site.toggles).toEqual([true, false]);
  await expect(site.add({ revision })).rejects.toThrow('Someone else has changed');
});

test('a change that is refused because of a damaged automation is not saved', async () => {
  await site.add({});
  const { collection } = site.book;
  await site.settle(site.group.put(`${collection.declaration.prefix}other`, '{'));
  await expect(site.settle(site.service.setPaused('fan', true, 'ada'))).rejects.toThrow('other cannot be read');
  expect(await site.settle(collection.get('fan'))).toMatchObject({ isPaused: false });
});

describe('an edit', () => {
  test('keeps the actions, and is refused after another change', async () => {
    const { revision, onEnter } = await site.add({ onEnter: ['webhook http://127.0.0.1:10100/secret'] });
    expect(await site.add({ revision, label: 'Fan 1' })).toMatchObject({ label: 'Fan 1', onEnter });
    await expect(site.add({ revision })).rejects.toThrow('Someone else has changed');
    const replaced = await site.add({ replace: true });
    expect(replaced).toMatchObject({ label: 'Fan 1', onEnter: [] });
    await site.settle(site.service.remove('fan', 'ada'));
    await expect(site.add({ revision: replaced.revision })).rejects.toThrow('no automation');
  });

  test("is refused after its sensor's rename", async () => {
    const { revision } = await site.add({});
    await site.moveDevice('greenhouse', 'tunnel');
    await expect(site.add({ revision })).rejects.toThrow('Someone else has changed');
  });

  test.each([
    [{ durationMs: 1_000 }, false],
    [{ cron: '0 0 29 2 *' }, false],
    [{ switch: 'other' }, false],
    [{ label: 'Water' }, true],
  ])('of %o during a run leaves the switch on: %s', async (change, isOn) => {
    site.describe('other', { relay: false }, 'tasmota');
    const rule = { when: undefined, devices: [], cron: '* * * * *', durationMs: 3_600_000 };
    const { revision } = await site.add(rule);
    await site.pass(65_000 - (site.clock.wallMs() % 60_000));
    expect(site.isOn).toBe(true);
    await site.add({ ...rule, ...change, revision });
    await site.pass(1_000);
    expect(site.isOn).toBe(isOn);
  });

  test.each([
    [{ devices: ['greenhouse', 'gren'] }, 'no sensor named gren'],
    [{ when: 'temperatur > 30' }, 'reports temperatur.'],
    [{ until: 'power@solar < 1' }, 'reports power@solar'],
  ])('can refuse the missing sensor of %o', async (rule, message) => {
    await site.hold(20);
    await expect(site.add({ ...rule, requireSensors: true })).rejects.toThrow(message);
  });
});

describe('a preview', () => {
  const preview = (rule: object, field: string, rows: FieldRow[]) => {
    const source = {
      fields: async () => new Map([[field, true]]),
      async *rows({ fromMs, toMs }: Scan) {
        yield rows.filter(([atMs]) => atMs >= fromMs && atMs < toMs);
      },
    };
    const request = automationRequestSchema.parse({ name: 'a', devices: ['greenhouse'], switch: 'plug', ...rule });
    return site.service.preview(request, 'ada', { source, isCancelled: () => false });
  };

  test('agrees with the running engine, through timers and gaps', async () => {
    const rule = {
      when: 'temperature > 30',
      until: 'temperature < 27',
      minOffMs: 80_000,
      maxRunMs: 140_000,
      staleMs: 75_000,
    };
    await site.add(rule);
    const [rows, seen] = [[] as FieldRow[], [] as [number, boolean][]];
    for (const temperature of await fc.sample(fc.constantFrom(25, 28, 31, 33, undefined), { seed: 55, numRuns: 40 })) {
      if (temperature) rows.push([site.clock.wallMs(), temperature]);
      if (temperature) site.send('greenhouse', { temperature });
      await site.pass(58_000);
      seen.push([site.clock.wallMs(), site.isOn]);
      await site.pass(2_000);
    }
    const { runs, unknownMs } = await preview(rule, 'temperature', rows);
    expect(seen.map(([atMs]) => [atMs, runs.some(([from, to]) => from <= atMs && atMs < to)])).toEqual(seen);
    expect(runs.length).toBeGreaterThan(3);
    expect(unknownMs).toBeGreaterThan(23 * 3_600_000);
  });

  test("holds a door's stored state, not its present one", async () => {
    site.update('door', { metrics: { contact: true }, availability: 'online' });
    const [openedMs, closedMs] = [site.clock.wallMs() - 7_200_000, site.clock.wallMs() - 60_000];
    const day = await preview({ when: 'contact == false', devices: ['door'] }, 'contact', [
      [openedMs, 0],
      [closedMs, 1],
    ]);
    expect(day.runs).toEqual([[openedMs, closedMs]]);
  });
});
