import { expect, it, vi } from 'vitest';
import { Cursor } from '../../../../core/base/wal/cursor.ts';
import { eventually } from '../../../support/eventually.ts';
import { cleanup, connect, startChain } from '../../support/harness.ts';

it.each([true, false])('saves its cursor soon after skipping a command (hotPath: %s)', async (hotPath) => {
  const [origin] = await startChain(2, { hotPath });
  const { mqtt } = await connect(origin!.port);
  const advance = vi.spyOn(Cursor.prototype, 'advance');
  cleanup(() => advance.mockRestore());
  const delaysAfter = async (topic: string): Promise<Set<number | 'soon'>> => {
    await mqtt.publishAsync(topic, '{}', { qos: 1 });
    return new Set(advance.mock.calls.map(([, saveMs]) => saveMs ?? 'soon'));
  };
  await eventually(async () => expect(await delaysAfter('mesh/v1/home/d1/state')).toEqual(new Set([60_000])));
  await eventually(async () => expect(await delaysAfter('cmnd/heater/POWER')).toContain('soon'));
});
