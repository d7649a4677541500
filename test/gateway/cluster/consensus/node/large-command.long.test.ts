import { afterEach, expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { eventually } from '../../../../support/eventually.ts';
import { useFastClock } from '../../../../support/fast-clock.ts';
import { RaftSite, type SiteMember } from '../../../../support/raft-site.ts';

useFastClock();

const MIB = 1024 * 1024;

let site: RaftSite;
afterEach(() => site?.stop());

test('a command too large for a message is refused, and the largest accepted one does not block later ones', async () => {
  site = await RaftSite.start(3);
  const leader = await site.leader();
  const follower = site.all.find((each) => each !== leader) as SiteMember;
  for (const { group, coordinator } of [leader, follower]) {
    expect(await group.propose('too large', Buffer.alloc(8 * MIB), 1_000).catch(codeOf)).toBe('COORDINATION_REJECTED');
    // Do not await this proposal: its bytes are not a valid request, so it never gets a response.
    group.propose('largest', Buffer.alloc(8 * MIB - 128 * 1024, 'x'), 1_000).catch(() => {});
    await eventually(() => coordinator.put('a', '1', { timeoutMs: 3_000 }));
  }
});
