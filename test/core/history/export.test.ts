import { expect, test } from 'vitest';
import { exportEvents, type Source } from '../../../core/history/index.ts';
import { deviceId } from '../../../core/protocol/index.ts';
import { collect } from './collect.ts';

const ID = deviceId('Kühl raum');
const source: Source = {
  hasRollups: false,
  devices: async () => [ID, 'other'],
  fields: async () => new Map([['temperature', true]]),
  firstMs: async () => 1,
  lastPositiveMs: async () => undefined,
  async *rows() {
    yield [[1, -18.2]];
  },
};

test.each(['Kühl raum', ID, 'Kuhl*'])('an export finds a device as %s', async (name) => {
  const site = { source, timeZone: 'UTC', nowMs: 2, describe: () => ({}) };
  const events = await collect(exportEvents({ device: [name] }, site));
  expect(events.flatMap((event) => (event.type === 'rows' ? event.rows : []))).toEqual([
    [1, ID, 'temperature', -18.2, '°C'],
  ]);
});
