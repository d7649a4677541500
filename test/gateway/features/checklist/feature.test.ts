import { expect, it } from 'vitest';
import { SIMULATOR } from '../../../../core/protocol/index.ts';
import { DeviceNames } from '../../../../gateway/edits/index.ts';
import { checklist } from '../../../../gateway/features/checklist/feature.ts';
import { deviceDirectory } from '../../../../gateway/wiring/directory.ts';

it.each([
  [0, 'Acme', true, 0],
  [100, SIMULATOR, true, 100],
  [101, SIMULATOR, false, 101],
  [5_000, SIMULATOR, false, 101],
  [5_000, 'Acme', false, 1],
])('with %i devices by %s, is shown: %s, after reading %i of them', async (count, manufacturer, isShown, expected) => {
  let read = 0;
  function* known() {
    while (read < count) yield { site: 'home', device: `d${read++}`, lastSeenMs: 1 };
  }
  const state = { devices: { known, get: () => ({ lastSeenMs: 1, meta: { manufacturer } }) } };
  const fleet = { state, names: new DeviceNames({ edits: [] }) };
  const registry = { get() {}, find() {}, devices: () => [] };
  const devices = deviceDirectory('home', fleet as never, registry as never, {} as never, { records: new Map() });
  const site = { config: { admin: {}, machines: [] }, connected() {}, settings: { record: {} }, devices };
  const running = await checklist.start(site as never);
  expect([running?.provides?.isChecklistShown?.(), read]).toEqual([isShown, expected]);
});
