import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { BoardList } from '../../../core/protocol/boards.ts';
import { BoardFeed } from '../../../dashboards/console/feed/boards.ts';

const hash = createHash('sha256').update('secret').digest('hex');
const links = [{ hash, name: 'hall', by: 'ada', createdAtMs: 0 }];
const linked = (revision: number): BoardList => ({ revision, boards: [{ id: 'a', name: 'Cold', pins: [], links }] });
const revoked = (revision: number): BoardList => ({ revision, boards: [] });

function open() {
  const clock = new VirtualClock();
  const site: { agreed?: BoardList | Promise<BoardList>; local?: BoardList; reads: number } = { reads: 0 };
  const read = async (_op: unknown, { query }: { query: { local?: string } }) => {
    site.reads++;
    return (query.local ? site.local : site.agreed) ?? Promise.reject(new Error('unavailable'));
  };
  const feed = new BoardFeed({ read } as never, clock);
  const outcome = (secret = 'secret') =>
    feed.ofLink(secret).then(
      ({ name }) => name,
      ({ code }) => code,
    );
  const later = async (ms = 1_000) => {
    await clock.advance(ms);
    return outcome();
  };
  return { clock, site, outcome, later };
}

it('admits the secret but not its hash, with one read for any number of attempts', async () => {
  const { site, outcome, later } = open();
  site.agreed = linked(1);
  expect(await Promise.all(['secret', hash, ''].map(outcome))).toEqual(['Cold', 'AUTH_FAILED', 'AUTH_FAILED']);
  expect([await outcome(), site.reads]).toEqual(['Cold', 1]);
  site.agreed = revoked(2);
  expect(await later()).toBe('AUTH_FAILED');
});

it('works without a quorum, and then without a gateway', async () => {
  const { site, outcome, later } = open();
  expect(await outcome()).toBe('COORDINATION_UNAVAILABLE');
  site.local = linked(1);
  expect(await later()).toBe('Cold');
  delete site.local;
  expect(await later()).toBe('Cold');
});

it('does not take a revoked link back from a gateway that is behind, but does after a restore', async () => {
  const { site, outcome, later } = open();
  site.agreed = revoked(9);
  await outcome();
  delete site.agreed;
  site.local = linked(8);
  expect(await later()).toBe('AUTH_FAILED');
  site.agreed = linked(3);
  expect(await later()).toBe('Cold');
});

it('waits for a slow gateway only after a pause', async () => {
  const { clock, site, outcome } = open();
  site.agreed = linked(1);
  await outcome();
  const slow = Promise.withResolvers<BoardList>();
  site.agreed = slow.promise;
  await clock.advance(1_000);
  const during = outcome();
  await clock.advance(60_000);
  const after = outcome();
  await clock.advance(60_000);
  slow.resolve(revoked(2));
  expect([await during, await after]).toEqual(['Cold', 'AUTH_FAILED']);
});
