import { expect, test } from 'vitest';
import type { Desired } from '../../../../gateway/devices/desired-config/index.ts';
import { documentOf, fateOf, isEmptyShadow, type Waiting } from '../../../../gateway/devices/shadows/view.ts';

const agreed: Desired = {
  version: 7,
  settings: { mode: 'eco', plan: { day: 20 } },
  changed: { mode: { version: 3, atMs: 3_000 }, plan: { version: 7, atMs: 7_900 } },
};
const written = (value: Waiting['value'], base: number, gateway = 'g'): Waiting => ({
  value,
  base,
  gateway,
  by: 'ann',
  atMs: 9_000,
});

test.each<[string, string, Waiting[], Desired | undefined, string]>([
  ['nobody has changed it since', 'mode', [written('full', 3)], agreed, 'open'],
  ['somebody has', 'mode', [written('full', 2)], agreed, 'conflict'],
  ['somebody has to the same', 'mode', [written('eco', 2)], agreed, 'done'],
  ['it is to go', 'mode', [written(null, 3)], agreed, 'open'],
  ['it is new', 'led', [written(true, 0)], agreed, 'open'],
  ['it went meanwhile', 'led', [written(true, 5)], agreed, 'conflict'],
  ['it is to go and is gone', 'led', [written(null, 5)], agreed, 'done'],
  ['two minorities want the same', 'mode', [written('full', 3), written('full', 2, 'h')], agreed, 'open'],
  ['two minorities differ', 'mode', [written('full', 3), written('off', 3, 'h')], agreed, 'conflict'],
  ['nothing is agreed on', 'mode', [written('full', 0)], undefined, 'open'],
])('a pending setting, when %s', (_when, setting, waiting, state, fate) => {
  expect(fateOf(setting, waiting, state)).toBe(fate);
});

test('the document has the AWS IoT format, with pending settings and conflicts', () => {
  const parts = {
    agreed,
    waiting: new Map([
      ['led', [written(true, 0)]],
      ['mode', [written('off', 1)]],
    ]),
    reported: {
      state: { mode: 'eco', plan: { day: 19 }, firmware: '2' },
      changedMs: { mode: 5_000, plan: 5_000, firmware: 1_000 },
    },
    nowMs: 10_500,
  };
  expect(documentOf(parts)).toEqual({
    state: {
      desired: { mode: 'eco', plan: { day: 20 }, led: true },
      reported: { mode: 'eco', plan: { day: 19 }, firmware: '2' },
      delta: { plan: { day: 20 }, led: true },
    },
    metadata: {
      desired: { mode: { timestamp: 3 }, plan: { day: { timestamp: 7 } }, led: { timestamp: 9 } },
      reported: { mode: { timestamp: 5 }, plan: { day: { timestamp: 5 } }, firmware: { timestamp: 1 } },
    },
    version: 7,
    timestamp: 10,
    waiting: ['led'],
    conflicts: { mode: { agreed: 'eco', written: [{ value: 'off', by: 'ann', gateway: 'g', timestamp: 9 }] } },
  });
  expect(isEmptyShadow(parts)).toBe(false);
});
