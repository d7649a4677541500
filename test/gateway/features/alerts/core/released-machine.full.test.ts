import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../../core/random/index.ts';
import { ruleOf, settingsOf, step } from '../../../../../gateway/features/alerts/core/index.ts';
import { RELEASES } from '../../../../compatibility/releases.ts';
import { ROOT } from '../../../../support/mesh.ts';

/* Runs the state machine of release 0.6.0 beside this one, and in turns with it, as leaders do during a rolling upgrade. */

const COMMIT = RELEASES['0.6.0'];
const SEEDS = Array.from({ length: 100 }, (_, at) => at + 1);
const DEVICES = Array.from({ length: 30 }, (_, at) => `d${at}`);
const RULE = { ...ruleOf(settingsOf({ when: 'temperature > 8' }) as never), silences: [], createdAtMs: 0 };
const forPrograms = ({ transitions }) => transitions.filter(({ only }) => only !== 'people');
const stored = (alerts) => new Map(JSON.parse(JSON.stringify([...alerts])));

describe.runIf(spawnSync('git', ['cat-file', '-e', COMMIT], { cwd: ROOT }).status === 0)('with release 0.6.0', () => {
  let [folder, released] = ['', step];
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'lattice-release-'));
    execFileSync('sh', ['-c', `git archive ${COMMIT} core gateway package.json | tar -x -C "$0"`, folder], {
      cwd: ROOT,
    });
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
    released = (await import(join(folder, 'gateway/features/alerts/core/machine.ts'))).step;
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  it.each(SEEDS)('gives programs the same events at the same times, if no alarm was absorbed (seed %i)', (seed) => {
    const random = seededRandom(`same-${seed}`);
    const rule = { ...RULE, repeatMs: 120_000 };
    const devices = DEVICES.slice(0, 1 + random.below(30));
    const backAt = new Map(devices.map((device) => [device, 2 + random.below(1 + random.below(400))]));
    const states = [new Map(), new Map()];
    let count = 0;
    for (let second = 1; second < 600; second++) {
      const nowMs = 1e12 + second * 1_000;
      const changed = devices.filter((device) => second === 1 || backAt.get(device) === second);
      const observations = changed.map((device) => ({ device, level: second === 1 ? 'breach' : 'clear', atMs: nowMs }));
      const [theirs, ours] = [released, step].map((run, at) => {
        const result = run(rule, states[at], { nowMs, observations, isSettled: true });
        states[at] = stored(result.alerts);
        return forPrograms(result).map(({ only: _, members, ...rest }) => ({
          ...rest,
          keys: members.map(([key]) => key).sort(),
        }));
      });
      expect(ours).toEqual(theirs);
      count += ours.length;
    }
    expect(count).toBeGreaterThan(1);
  });

  it.each(SEEDS)('ends every alarm that it has announced, whichever release leads (seed %i)', (seed) => {
    const random = seededRandom(`turns-${seed}`);
    const [warm, told] = [new Set<string>(), { people: new Set<string>(), programs: new Set<string>() }];
    let [alerts, run] = [new Map(), step];
    for (let second = 1; second < 2_400; second++) {
      const nowMs = 1e12 + second * 1_000;
      if (random.next() < 0.05) run = run === step ? released : step;
      const share = second > 600 ? 0 : random.next() < 0.02 ? 0.8 : 0.01;
      const observations = DEVICES.filter(() => random.next() < share).map((device) => ({
        device,
        level: warm.delete(device) ? 'clear' : warm.add(device) && 'breach',
        atMs: nowMs,
      }));
      const result = run(RULE, alerts, { nowMs, observations, isSettled: true });
      alerts = stored(result.alerts);
      for (const { state, members, only } of result.transitions)
        for (const audience of only ? [told[only]] : Object.values(told))
          for (const [key] of members) audience[state === 'firing' ? 'add' : 'delete'](key);
    }
    const firing = [...alerts].flatMap(([key, { phase }]) => (phase === 'firing' ? key : []));
    expect(firing.sort()).toEqual([...warm].sort());
    // Release 0.6.0 absorbs some alarms, so only the recoveries can be required.
    expect([...told.people, ...told.programs].filter((device) => !warm.has(device))).toEqual([]);
  });
});
