import { expect, it, onTestFinished, vi } from 'vitest';
import { ALERT_RULES } from '../../../../gateway/features/alerts/collection.ts';
import { Features, type Services } from '../../../../gateway/wiring/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestSite } from '../../../support/in-process/index.ts';

it('names a damaged record in the status until it is removed', async () => {
  const starts = vi.spyOn(Features.prototype, 'start');
  const site = await TestSite.start();
  onTestFinished(() => site.destroy());
  const { cluster } = starts.mock.lastCall![1] as Services;
  starts.mockRestore();
  const group = cluster.agreement.coordinator;
  await group.put(`${ALERT_RULES.prefix}warm`, '{"when');
  const named = async () => [...new Set((await site.node.cli('status').catch(String)).match(/A saved .*?\./g))];
  await site.clock.advance(61_000, { stepMs: 1_000 });
  await eventually(async () => expect(await named()).toEqual(['A saved alert rule cannot be read: warm.']));
  await site.node.cli('alert remove warm');
  await site.clock.advance(61_000, { stepMs: 1_000 });
  await eventually(async () => expect(await named()).toEqual([]));
});
