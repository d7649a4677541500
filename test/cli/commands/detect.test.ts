import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { detect } from '../../../cli/offline/dry-runs/detect.ts';
import { sample } from '../../core/inputs/data-files/read.ts';
import { tempFolder } from '../../store/servers.ts';
import { outputOf } from '../../support/output-of.ts';

const folder = tempFolder();
afterAll(() => folder.remove());

async function alertsOf(file: string) {
  const { result, stdout, stderr } = await outputOf(() => detect(file, { data: folder.path }));
  expect(result).toBe(0);
  const alerts = stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(JSON.parse(line).payload));
  return { opened: alerts.filter(({ state }) => state === 'open').map(({ value }) => value), stderr };
}

it.each([
  ['detect-no-ts.ndjson', '(70 lines): no timestamp'],
  ['detect-one-bad.ndjson', 'line 4:'],
])('finds the spike in %s', async (name, warning) => {
  expect(await alertsOf(sample(name))).toEqual({ opened: [55.5], stderr: expect.stringContaining(warning) });
});

it('refuses a file without topics, and a missing file', async () => {
  await expect(alertsOf(sample('detect-plain.ndjson'))).rejects.toThrow('no line has a topic');
  await expect(alertsOf(sample('absent'))).rejects.toMatchObject({ code: 'CONFIG_UNREADABLE' });
});

const lines = (format: (s: number, value: number) => string): string[] =>
  Array.from({ length: 70 }, (_, at) => format(1_767_225_600 + at * 5, at === 66 ? 55.5 : 20 + (at % 3) / 10));

it.each([
  ['CSV, newest first', ['Time;Temperature (°C)', ...lines((s, value) => `${s};${value}`).reverse()]],
  [
    'Home Assistant history',
    ['entity_id,state,last_changed', ...lines((s, value) => `sensor.hall_temperature,${value},${s}`)],
  ],
  ['plain lattice sub output', ['Connected.', ...lines((_, value) => `mesh/v1/home/hall/temperature ${value}`)]],
  [
    'mosquitto_sub JSON',
    lines((tst, temperature) => JSON.stringify({ tst, topic: 'zigbee2mqtt/hall', payload: { temperature } })),
  ],
])('finds the spike in %s', async (_, content) => {
  const file = join(folder.path, 'recording');
  writeFileSync(file, `\uFEFF${content.join('\r\n')}`, 'utf16le');
  expect((await alertsOf(file)).opened).toEqual([55.5]);
});
