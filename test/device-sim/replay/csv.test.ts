import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseReading } from '../../../core/protocol/index.ts';
import { dryRun, parseScenario } from '../../../device-sim/index.ts';

describe('the replay of a CSV file', () => {
  let folder: string;
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'lattice-csv-'));
  });
  afterAll(() => rm(folder, { recursive: true }));

  const replay = async (csv: string, fleet: object = {}, afterReadings = 5) => {
    const file = join(folder, 'readings.csv');
    await writeFile(file, csv);
    const scenario = parseScenario({ stop: { afterReadings }, fleets: [{ kind: 'csv-replay', file, ...fleet }] });
    const readings: [number, object][] = [];
    for await (const { payload } of dryRun({ ...scenario, seed: 1 }, { startWallMs: 1e12 })) {
      const { tsMs, metrics } = parseReading(Buffer.from(payload), 2e12);
      readings.push([(tsMs as number) - 1e12, metrics]);
    }
    return readings;
  };

  it('keeps the times between rows, at any speed, and begins again after the last', async () => {
    const csv =
      'when,temperature,note,humidity\n2026-01-01T00:00:00Z,1,x,50\n2026-01-01T00:00:10Z,2,y,\n2026-01-01T00:01:00Z,3,,52\n';
    const readings = await replay(csv, { timeColumn: 'when', speed: 10, intervalMs: 20_000 });
    expect(readings).toEqual([
      [0, { temperature: 1, note: 'x', humidity: 50 }],
      [1_000, { temperature: 2, note: 'y' }],
      [6_000, { temperature: 3, humidity: 52 }],
      [8_000, { temperature: 1, note: 'x', humidity: 50 }],
      [9_000, { temperature: 2, note: 'y' }],
    ]);
  });

  it('has devices that start at different rows', async () => {
    const readings = await replay('co2\n1\n2\n3\n4\n', { count: 2, intervalMs: 100 }, 4);
    expect(readings.map(([, metrics]) => metrics)).toEqual([{ co2: 1 }, { co2: 3 }, { co2: 2 }, { co2: 4 }]);
  });

  it('replays the chosen device by elapsed time', async () => {
    const readings = await replay(
      'millis,device,co2\n0,a,1\n0,b,2\n250,b,3\n',
      { timeColumn: 'millis', device: 'b' },
      2,
    );
    expect(readings).toEqual([
      [0, { co2: 2 }],
      [250, { co2: 3 }],
    ]);
  });

  it('reports what is invalid, and where', async () => {
    await expect(replay('t,co2\n1,1\n', { timeColumn: 'time' })).rejects.toThrow('no column "time"; available: t, co2');
    await expect(replay('t,co2\n1/2/2026,1\n', { timeColumn: 't' })).rejects.toThrow('dateFormat: dmy');
    await expect(replay('t,co2\nnever,1\n', { timeColumn: 't' })).rejects.toThrow(
      'line 2: "never" is not a valid timestamp',
    );
    await expect(replay('time\n2026-01-01T00:00Z\n')).rejects.toThrow('no numeric column');
  });
});
