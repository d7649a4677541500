import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { migratedAutomationsFile } from '../../migrations/automations.ts';
import { migratedEntries } from '../../migrations/kv.ts';
import { Site } from '../gateway/features/automations/site.ts';

/** What 0.7.0 stored one minute into a run of at most two. */
const OLD = JSON.parse(readFileSync(new URL('automations-0.7.0.json', import.meta.url), 'utf8'));

function migrated(value: string) {
  const once = migratedEntries([{ key: 'lattice/automations/v1/rules/fan', value }]);
  expect(migratedEntries(once)).toEqual(once);
  return JSON.parse(once[0]!.value);
}

it("keeps a switch's state, run time and history without a quorum", async () => {
  const site = await Site.start();
  onTestFinished(() => site.stop());
  site.kill('gateway-1');
  site.clock.setWallMs(OLD.file.wallMs);
  const file = migratedAutomationsFile(OLD.file);
  site.disks.set('gateway-1', JSON.stringify(file));
  [site.isOn, site.hasQuorum] = [true, () => false];
  site.boot('gateway-1');
  await site.hold(28, 50_000);
  expect([site.isOn, site.toggles]).toEqual([true, []]);
  await site.hold(28, 15_000);
  expect(site.service.history({ limit: 2 }).map(({ reason }) => reason)).toEqual([
    'locked out after the maximum run time',
    'the condition holds (temperature@greenhouse is 35)',
  ]);
  expect(site.toggles).toEqual([false]);
  for (const current of [file, JSON.parse(site.disks.get('gateway-1')!)])
    expect(migratedAutomationsFile(current)).toBe(current);
});

it('unwraps the condition of a rule', () => {
  expect(OLD.rule).toContain('needs a newer Lattice');
  expect(migrated(OLD.rule)).toEqual({ ...OLD.file.rules[0], syntax: 2 });
  const scheduled = { onEnter: [], when: '"needs a newer Lattice" > 0', runsWhen: '', holdsStates: true };
  expect(migrated(JSON.stringify(scheduled))).toEqual({ onEnter: [], syntax: 2, holdsStates: true });
});

it.each([
  [900_000, true],
  [60_000, false],
])('decides whether a rule of 0.3.0 with a stale time of %i ms holds states', (staleMs, holdsStates) => {
  expect(migrated(JSON.stringify({ onEnter: [], staleMs }))).toMatchObject({ holdsStates });
});

it('takes the facts from the sentences that 0.5.0 left beside outdated ones', () => {
  const text = 'no fresh reading of t@bed: safe state';
  const output = {
    version: 8,
    factsVersion: 7,
    reasonFact: { kind: 'paused' },
    reason: 'switched by ada',
    fault: 'plug:relay does not obey: it was switched on, but reports no state',
    history: [{ reason: text }],
  };
  expect(migratedAutomationsFile({ rules: [], outputs: [['key', output]] }).outputs[0]?.[1]).toEqual({
    version: 8,
    reasonFact: { kind: 'manual', by: 'ada' },
    faultFact: { kind: 'notObeying', device: 'plug', output: 'relay', state: 'on', reported: 'nothing' },
    history: [{ reasonFact: { kind: 'note', text } }],
  });
});
