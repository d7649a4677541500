import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { dryRun, parseScenario } from '../../../device-sim/index.ts';
import { sample } from '../../core/inputs/data-files/read.ts';
import { outputOf } from '../../support/output-of.ts';

const DAYS_S = [0, 87_300, 174_600, 276_300];
const ROOMS = {
  temperature: [19.5, 20, -1.25, 21.75],
  humidity: [43, 42, 41, 44],
  pressure: [1013.25, 998.5, 1009.75, 1011],
};
const temperature = [19.5, 19.7];

// biome-ignore format: one file per line
it.each<[file: string, timeColumn: string, elapsedS: number[], metrics: Record<string, (number | string)[]>, skipped: string[]]>([
  ['units-in-heading', 'time', [0, 300], { temperature, Außen: [4.5, 4.6], pm25: [8.1, 8.4], wind_speed: [2.5, 2.7], humidity: [43, 44] }, []],
  ['decimal-comma', 'time', [0, 300, 600], { temperature: [19.5, 20, 20.5], humidity: [43, 44, 45] }, []],
  ['thousands-commas', 'time', DAYS_S, ROOMS, []],
  ['day-first', 'time', [0, 600, 1_200], { temperature: [19.5, 19.7, 19.9] }, []],
  ['date-serial', 'time', DAYS_S, ROOMS, []],
  ['influx-cli', 'time', [0, 1], { name: ['air', 'air'], temperature }, []],
  ['own-columns', 'time', [0, 1], { temperature }, ['seq', 'ts']],
  ['device-column', 'time', [0, 1], { temperature }, []],
  ['booleans', 'time', [0, 300], { door: [1, 0], pump: [1, 0], temperature }, []],
  ['grafana-formatted', 'Time', [0, 300], { temperature, count: [3, 4] }, []],
  ['ha-two', 'last_changed', [0, 600], { 'sensor.hall_temperature': [19.5, 19.9], 'sensor.hall_humidity': [44, 45] }, []],
  ['thingspeak-cet', 'created_at', [0, 20], { entry_id: [1, 2], field1: temperature }, []],
  ['newest-first', 'time', [0, 300], { temperature }, []],
  ['semicolons', 'time', DAYS_S, ROOMS, []],
  ['separator-rows', 'time', DAYS_S, ROOMS, []],
])('replays %s.csv', async (name, timeColumn, elapsedS, metrics, skipped) => {
  const fleets = [{ kind: 'csv-replay' as const, file: sample(`${name}.csv`), timeColumn }];
  const scenario = parseScenario({ stop: { afterReadings: elapsedS.length }, fleets });
  const { result, stderr } = await outputOf(() => Readable.from(dryRun({ ...scenario, seed: 1 }, { startWallMs: 1e12 })).toArray());
  expect(result.map(({ payload }) => JSON.parse(payload))).toEqual(
    elapsedS.map((s, row) => ({
       ts: 1e12 + s * 1_000, seq: row + 1, boot: expect.any(String), tq: expect.any(String),
      ...Object.fromEntries(Object.entries(metrics).map(([metric, values]) => [metric, values[row]])),
    })),
  );
  expect(stderr.match(/(?<=skipped column ")\w+/g) ?? []).toEqual(skipped);
});
