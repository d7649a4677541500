import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { TestCommand } from '../../../support/in-process/command.ts';

const folder = mkdtempSync(join(tmpdir(), 'lattice-sim-'));
afterAll(() => rmSync(folder, { recursive: true }));

function saved(name: string, text: string): string {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

/** `readings` are [device, seconds after the start, metrics]. */
async function dry(...args: string[]) {
  const result = await new TestCommand(['sim', '--dry-run', ...args]).ended;
  const readings = (result.stdout.match(/^\{"topic.*/gm) ?? []).map((line) => {
    const { topic, payload } = JSON.parse(line);
    const { ts, seq, boot, tq, ...metrics } = JSON.parse(payload);
    return [topic.split('/')[3], Math.round((ts - Date.UTC(2026, 0)) / 1_000), metrics];
  });
  return { ...result, readings };
}

describe('a CSV file', () => {
  const log = saved('my.csv', 'Time,Temp (°F),mode\n2026-03-01 10:15,77,heat\n2026-03-01 10:00,68,idle\n');
  const [idle, heat] = [
    { temperature: 20, mode: 'idle' },
    { temperature: 25, mode: 'heat' },
  ];

  // biome-ignore format: one run per line
  it.each([
    ['', [['my-001', 0, idle], ['my-001', 900, heat]]],
    ['--speed 60 --readings 3', [['my-001', 0, idle], ['my-001', 15, heat], ['my-001', 30, idle]]],
    ['--interval-ms 2000', [['my-001', 0, heat], ['my-001', 2, idle]]],
    ['--devices 2 --duration-s 1', [['my-001', 0, idle], ['my-002', 0, heat]]],
  ])('is replayed as it would be imported, with "%s"', async (flags, readings) => {
    expect(await dry(log, ...flags.split(' ').filter(Boolean))).toMatchObject({ code: 0, stderr: '', readings });
  });

  it('without timestamps gives a row a second', async () => {
    const { readings } = await dry(saved('PLAIN.CSV', 'co2\n400\n500\n'));
    expect(readings).toEqual([
      ['PLAIN-001', 0, { co2: 400 }],
      ['PLAIN-001', 1, { co2: 500 }],
    ]);
  });

  it('keeps its devices apart, and warns once', async () => {
    const csv = 'time,room,co2\n0,hall,400\n0,attic,500\n0,cellar,\n60,hall,410\n60,attic,510\n';
    const { readings, stderr } = await dry(saved('rooms.csv', csv));
    expect(readings).toEqual([
      ['hall-001', 0, { co2: 400 }],
      ['attic-001', 0, { co2: 500 }],
      ['hall-001', 60, { co2: 410 }],
      ['attic-001', 60, { co2: 510 }],
    ]);
    expect(stderr.match(/line 4: the row has no values/g)).toHaveLength(1);
  });

  it('is refused with the cause if it is ambiguous', async () => {
    const { code, stderr } = await dry(saved('dates.csv', 'time,co2\n1/2/2026,400\n'));
    expect([code, stderr]).toEqual([2, expect.stringMatching(/dateFormat: dmy.*in a scenario/s)]);
  });

  it('keeps its headings on request, and warns of a fault on a renamed one', async () => {
    const scenario = (more: string) =>
      saved(
        'names.yaml',
        `fleets: [{ kind: csv-replay, file: my.csv, ${more} faults: [{ kind: stuck, metric: "Temp (°F)", atS: 9, durationS: 1 }] }]`,
      );
    expect(await dry(scenario('keepNames: true,'), '--readings', '1')).toMatchObject({
      stderr: '',
      readings: [['csv-001', 0, { 'Temp (°F)': 77, mode: 'heat' }]],
    });
    expect((await dry(scenario(''))).stderr).toContain('has no effect; the metrics are temperature, mode');
  });
});

describe('a path in a scenario', () => {
  const replay = (file: string) =>
    dry(saved('a/b/s.yaml', `fleets: [{ kind: csv-replay, file: ${file} }]`), '--readings', '1');

  it('is found beside the scenario', async () => {
    saved('a/near.csv', 'co2\n1\n');
    expect((await replay('../near.csv')).readings).toEqual([['csv-001', 0, { co2: 1 }]]);
    expect(await dry('device-sim/scenarios/csv.yaml')).toMatchObject({ code: 0, stderr: '' });
  });

  it('is still found from the working directory, with a warning if both exist', async () => {
    expect((await replay(relative('.', saved('far.csv', 'co2\n2\n')))).readings).toEqual([['csv-001', 0, { co2: 2 }]]);
    saved('a/b/device-sim/scenarios/office.csv', 'co2\n3\n');
    const { readings, stderr } = await replay('device-sim/scenarios/office.csv');
    expect(readings).toMatchObject([['csv-001', 0, { co2: 430 }]]);
    expect(stderr).toContain('from the working directory, not');
  });
});

it.each(['just text', '- a list', '7'])('refuses "%s" as a scenario', async (text) => {
  const { code, stderr } = await dry(saved('other.txt', text));
  expect([code, stderr]).toEqual([2, expect.stringMatching(/^SCENARIO_INVALID.*expected object/s)]);
});

it.each([
  ['--speed 500', ['--speed']],
  ['device-sim/scenarios/motes.yaml --speed 2 --devices 3 --interval-ms 50', ['--devices', '--interval-ms']],
  ['device-sim/scenarios/demo.yaml --speed 2 --devices 3 --interval-ms 50', []],
  ['device-sim/scenarios/network.yaml --duration-s 9999', ['--duration-s']],
  ['--tls --clean-up --no-check --processes 2', ['--tls', '--clean-up', '--no-check', '--processes']],
])('names the options without effect in "%s"', async (args, unused) => {
  const { code, stderr } = await dry(...args.split(' '), '--readings', '1');
  expect([code, stderr.match(/--[\w-]+(?= has no effect)/g) ?? []]).toEqual([0, unused]);
});

it('fails if the run ends before a reading is due', async () => {
  const { code, stderr } = await dry('--devices', '1', '--interval-ms', '86400000', '--duration-s', '1');
  expect([code, stderr]).toEqual([1, expect.stringContaining('No reading was sent')]);
});
