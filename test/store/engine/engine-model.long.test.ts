import { mkdirSync } from 'node:fs';
import * as fc from 'fast-check';
import { afterEach, expect, test } from 'vitest';
import type { Engine, FieldValue } from '../../../store/engine/index.ts';
import { crashCopy } from '../../support/crash-copy.ts';
import { sweep } from '../../support/tier.ts';
import { tempFolder } from '../servers.ts';
import { contentsOf, type Model, openHere } from './engine-support.ts';

/*
 * Checks the engine against a map of points under random operations: writes, rewrites, late points, deletions, drops, flushes,
 * merges, restarts and crashes.
 */
/** The length of an era, the storage engine's fixed time partition. The test's points span a day on each side of an era boundary. */
const ERA_NS = 4_838_400_000_000_000n;
const STEP_NS = 3_600_000_000_000n;

type Fields = Record<string, FieldValue>;

interface Line {
  measurement: string;
  series: number;
  step: number;
  fields: Fields;
}

type Step =
  | { do: 'write'; lines: Line[] }
  | { do: 'delete'; measurement: string; series: number[]; from: number; to: number }
  | { do: 'dropSeries'; measurement: string; series: number }
  | { do: 'dropMeasurement'; measurement: string }
  | { do: 'seal' | 'compact' | 'restart' | 'crash' };

const measurement = fc.constantFrom('m', 'n');
const seriesNumber = fc.integer({ min: 0, max: 4 });
const stepNumber = fc.integer({ min: -30, max: 30 });

const fields: fc.Arbitrary<Fields> = fc
  .record(
    {
      decimal: fc.integer({ min: -5_000, max: 5_000 }).map((n) => n / 100),
      double: fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => (Object.is(number, -0) ? 0 : number)),
      count: fc
        .oneof(fc.maxSafeInteger(), fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }))
        .map((whole) => (Number.isSafeInteger(Number(whole)) ? Number(whole) : BigInt(whole))),
      text: fc.constantFrom('', 'on', 'off', 'a "quoted" one', 'ü,= x'),
      flag: fc.boolean(),
    },
    { requiredKeys: [] },
  )
  .filter((some) => Object.keys(some).length > 0) as fc.Arbitrary<Fields>;

const line: fc.Arbitrary<Line> = fc.record({ measurement, series: seriesNumber, step: stepNumber, fields });

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({ do: fc.constant('write' as const), lines: fc.array(line, { minLength: 1, maxLength: 30 }) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant('delete' as const),
      measurement,
      series: fc.uniqueArray(seriesNumber, { minLength: 1 }),
      from: stepNumber,
      to: stepNumber,
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('dropSeries' as const), measurement, series: seriesNumber }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('dropMeasurement' as const), measurement }) },
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constantFrom('seal' as const, 'compact' as const, 'restart' as const, 'crash' as const),
    }),
  },
);

const keyOf = ({ measurement: name, series }: { measurement: string; series: number }): string => `${name},s=${series}`;
const timeOf = (at: number): bigint => ERA_NS * 400n + BigInt(at) * STEP_NS;

function textOf({ fields: some, ...where }: Line): string {
  const sets = Object.entries(some).map(([name, value]) => {
    if (typeof value === 'string') return `${name}="${value.replace(/["\\]/g, '\\$&')}"`;
    return `${name}=${value}${name === 'count' ? 'i' : ''}`;
  });
  return `${keyOf(where)} ${sets.join(',')} ${timeOf(where.step)}`;
}

function applyTo(model: Model, one: Step): void {
  if (one.do === 'write') {
    for (const { fields: some, ...where } of one.lines) {
      const key = keyOf(where);
      const points = model.get(key) ?? new Map<bigint, Fields>();
      model.set(key, points);
      points.set(timeOf(where.step), { ...points.get(timeOf(where.step)), ...some });
    }
  } else if (one.do === 'delete') {
    for (const series of one.series) {
      const points = model.get(keyOf({ measurement: one.measurement, series }));
      for (const time of points?.keys() ?? []) {
        if (time >= timeOf(one.from) && time <= timeOf(one.to)) points?.delete(time);
      }
      if (points?.size === 0) model.delete(keyOf({ measurement: one.measurement, series }));
    }
  } else if (one.do === 'dropSeries') {
    model.delete(keyOf(one));
  } else if (one.do === 'dropMeasurement') {
    for (const key of model.keys()) if (key.startsWith(`${one.measurement},`)) model.delete(key);
  }
}

const sorted = (model: Model): unknown =>
  [...model]
    .map(([key, points]) => [key, [...points].sort(([a], [b]) => (a < b ? -1 : 1))])
    .sort(([a], [b]) => ((a as string) < (b as string) ? -1 : 1));

const flagged = (fields: Fields): Step => ({ do: 'write', lines: [{ measurement: 'm', series: 0, step: 0, fields }] });

/** Regression: a file written after a merge and a restart reused the merged file's name. */
const ID_GIVEN_TWICE: Step[] = [
  flagged({ text: '' }),
  { do: 'seal' },
  flagged({ flag: false }),
  { do: 'compact' },
  { do: 'restart' },
  flagged({ flag: true }),
  { do: 'seal' },
  flagged({ flag: false }),
];

const folder = tempFolder();
let engine: Engine | undefined;
afterEach(async () => {
  await engine?.close();
  folder.remove();
});

test('matches a reference map of points', async () => {
  let stores = 0;
  await fc.assert(
    fc.property(fc.array(step, { minLength: 1, maxLength: 25 }), async (steps) => {
      let dataDir = `${folder.path}/${++stores}`;
      mkdirSync(dataDir);
      engine = await openHere(dataDir);
      await engine.createDatabase('db');
      const model: Model = new Map();
      for (const one of steps) {
        applyTo(model, one);
        switch (one.do) {
          case 'write': {
            const body = Buffer.from(one.lines.map(textOf).join('\n'));
            const outcome = await engine.write({ database: 'db', body, stampUnitNs: 1n });
            expect(outcome).toEqual({ stored: one.lines.length, malformed: [], dropped: 0 });
            break;
          }
          case 'delete': {
            const found = engine.database('db')?.defaultPolicy?.measurement(one.measurement);
            const series = found?.series().filter(({ tags }) => one.series.includes(Number(tags.get('s')))) ?? [];
            await engine.deleteRange('db', one.measurement, series, timeOf(one.from), timeOf(one.to));
            break;
          }
          case 'dropSeries': {
            const found = engine.database('db')?.defaultPolicy?.measurement(one.measurement);
            const series = found?.series().filter(({ tags }) => tags.get('s') === String(one.series)) ?? [];
            await engine.dropSeries('db', one.measurement, series);
            break;
          }
          case 'dropMeasurement':
            await engine.dropMeasurement('db', one.measurement);
            break;
          case 'seal':
            expect((await engine.check()).damaged).toBe(0);
            break;
          case 'compact':
            await engine.compact();
            break;
          case 'restart':
            await engine.close();
            engine = await openHere(dataDir);
            break;
          case 'crash': {
            const copy = `${folder.path}/${++stores}`;
            crashCopy(dataDir, copy);
            await engine.close();
            dataDir = copy;
            engine = await openHere(dataDir);
            break;
          }
        }
        expect(sorted(contentsOf(engine, false, 7))).toEqual(sorted(model));
      }
      expect(sorted(contentsOf(engine, true, 7))).toEqual(sorted(model));
      await engine.close();
    }),
    { numRuns: Number(process.env['LATTICE_RUNS'] ?? sweep(20, 150)), examples: [[ID_GIVEN_TWICE]] },
  );
});
