import { expect, it, vi } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import type { ReportMail } from '../../../../core/operations/reports.ts';
import { beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import { ReportMails } from '../../../../gateway/features/reports/index.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';
import { moveDevice } from '../../collections/move.ts';

const timeZone = (site?: string): string => (site === 'west' ? 'America/Los_Angeles' : 'Europe/Berlin');

/** A site that has mailed October's report on 15 November. Each run uses a new `ReportMails`, as if on a different gateway. */
async function open() {
  const clock = new VirtualClock();
  const now = vi.spyOn(clock, 'wallMs').mockReturnValue(Date.parse('2026-11-15'));
  const log = {
    group: new MemoryCoordinator(new MemoryStore(clock)),
    clock,
    author: { name: 'g', key: createSigningKey() },
  };
  await beginAuditLog(log);
  const { signal } = new AbortController();
  const send = vi.fn(async (_mail: ReportMail): Promise<string | undefined> => undefined);
  const gateway = () => new ReportMails({ ...log, send, random: seededRandom(1), stopped: signal, timeZone });
  await gateway().add('office', { device: 'room' }, {});
  const run = async (...times: string[]): Promise<void> => {
    for (const time of times) {
      now.mockReturnValue(Date.parse(`${time}:05+01:00`));
      await gateway().sendDue(signal);
    }
  };
  return { mails: gateway(), send, run, months: () => send.mock.calls.map(([mail]) => mail.nextMonth).join(' ') };
}

it('sends a month once, after 06:00 local time, also with two leaders', async () => {
  const { mails, run, months } = await open();
  await mails.add('office', { device: 'room', max: 8 }, {});
  await run('2026-12-01T05');
  expect(months()).toBe('2026-10');
  await Promise.all([run('2026-12-01T06'), run('2026-12-01T06')]);
  await run('2026-12-01T07');
  expect(months()).toBe('2026-10 2026-11');
});

it("waits for the end of a connected site's own month", async () => {
  const { mails, run, months } = await open();
  await mails.add('office', { site: 'west', device: 'room' }, {});
  await run('2026-12-01T14');
  expect(months()).toBe('2026-10 2026-10 2026-11');
  await run('2026-12-01T15');
  expect(months()).toBe('2026-10 2026-10 2026-11 2026-11');
});

it('shows a failure, and catches up on every month under the new name', async () => {
  const { mails, send, run, months } = await open();
  send.mockRejectedValueOnce(new Error('refused'));
  await run('2026-12-01T06');
  expect(await mails.list()).toMatchObject([{ error: 'refused', nextMonth: '2026-11' }]);
  await moveDevice(mails, 'room', 'store');
  await run('2027-01-09T01', '2027-01-09T02', '2027-01-09T03');
  expect([months(), send.mock.lastCall?.[0].subject.device]).toEqual(['2026-10 2026-11 2026-11 2026-12', 'store']);
  expect((await mails.list())[0]).not.toHaveProperty('error');
});

it('takes over from a gateway that hangs, which cannot revive a stopped e-mail', async () => {
  const { mails, send, run, months } = await open();
  const hang = Promise.withResolvers<undefined>();
  send.mockReturnValueOnce(hang.promise);
  const first = run('2026-12-01T06');
  await vi.waitFor(() => expect(send).toHaveBeenCalledTimes(2));
  await run('2026-12-01T06');
  expect(send).toHaveBeenCalledTimes(2);
  await run('2026-12-01T07');
  expect(months()).toBe('2026-10 2026-11 2026-11');
  await mails.remove((await mails.list())[0]!.id, {});
  hang.resolve(undefined);
  await first;
  expect(await mails.list()).toEqual([]);
});

it('repeats an e-mail that some recipients got only on request', async () => {
  const { mails, send, run, months } = await open();
  send.mockResolvedValueOnce('refused one');
  await run('2026-12-01T06', '2026-12-01T07');
  expect([months(), await mails.list()]).toMatchObject(['2026-10 2026-11', [{ error: 'refused one' }]]);
  await mails.add('office', { device: 'room' }, {});
  expect(months()).toBe('2026-10 2026-11 2026-11');
});

it('sends a month again that a fast clock sent early, and nothing for a clock in the past', async () => {
  const { run, months } = await open();
  await run('2030-01-01T00', '2000-01-01T00', '2026-11-16T00', '2026-12-01T06', '2026-12-01T07');
  expect(months()).toBe('2026-10 2026-11 2026-11');
});

it("keeps a connected site's e-mail apart from that of the hub's device with the same name", async () => {
  const { mails } = await open();
  await mails.add('office', { site: 'shop', device: 'room' }, {});
  await moveDevice(mails, 'room', 'store');
  await moveDevice(mails, 'room', 'dairy', 'shop');
  expect(await mails.list()).toMatchObject([{ subject: { device: 'store' } }, { subject: { device: 'dairy' } }]);
});
