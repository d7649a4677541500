import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { decodeMessage } from '../../../../../gateway/cluster/consensus/codec/index.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FailingDisk } from '../../../../support/failing-disk.ts';
import { useFastClock } from '../../../../support/fast-clock.ts';
import { RaftSite, type SiteMember } from '../../../../support/raft-site.ts';

useFastClock();

let site: RaftSite;
let disks: Map<string, FailingDisk>;
afterEach(() => site?.stop());

async function start(members: number, checkpointEntries = 10): Promise<SiteMember> {
  disks = new Map();
  const fsOf = (name: string) => {
    const disk = disks.get(name) ?? new FailingDisk();
    disks.set(name, disk);
    return disk.fs;
  };
  site = await RaftSite.start(members, { checkpointEntries, fsOf });
  return site.leader();
}

const diskOf = ({ name }: SiteMember): FailingDisk => disks.get(name) as FailingDisk;
const othersThan = (member: SiteMember): SiteMember[] => site.all.filter((each) => each !== member);

/** Collects the values of `w` from a watch that starts at a revision. */
function follow({ coordinator }: SiteMember, fromRevision: number): string[] {
  const seen: string[] = [];
  const { signal } = new AbortController();
  const watch = async (): Promise<void> => {
    for await (const { events } of coordinator.watch({ key: 'w' }, { fromRevision, signal })) {
      for (const event of events) seen.push(event.type === 'put' ? event.keyValue.value : 'gone');
    }
  };
  watch().catch(() => {});
  return seen;
}

describe('a member whose disk failed restarts in the same process', () => {
  test('and ignores responses to reads from before the restart', async () => {
    const leader = await start(3);
    const [follower] = othersThan(leader) as [SiteMember];
    await leader.coordinator.put('a', 'old');
    await eventually(async () => {
      expect((await follower.coordinator.get('a', { consistency: 'serializable' }))?.value).toBe('old');
    });
    // Delay the leader's read responses, and later drop its appends.
    const late: (() => void)[] = [];
    let isLogLate = false;
    const send = leader.transport.send.bind(leader.transport);
    leader.transport.send = (peer, channel, bytes) => {
      const type = channel === 'raft' && peer === follower.name ? decodeMessage(bytes).type : undefined;
      if (type === 'MsgApp' && isLogLate) return true;
      if (type !== 'MsgReadIndexResp') return send(peer, channel, bytes);
      late.push(() => send(peer, channel, bytes));
      return true;
    };
    follower.coordinator.get('a', { timeoutMs: 100 }).catch(() => {});
    await eventually(() => expect(late).toHaveLength(1));

    const outside = once(follower.group, 'outside');
    diskOf(follower).breaks();
    await leader.coordinator.put('a', 'new');
    await outside;
    isLogLate = true;
    diskOf(follower).works();
    await eventually(() => expect(follower.group.status?.leader).toBe(leader.name));
    const read = follower.coordinator.get('a', { timeoutMs: 1_000 }).then((found) => found?.value, codeOf);
    late[0]?.();
    expect(await read).not.toBe('old');
  });

  test("and its watches miss nothing of a leader's snapshot that it had just taken", async () => {
    const leader = await start(3);
    const [away, third] = othersThan(leader) as [SiteMember, SiteMember];
    const { revision } = await away.coordinator.put('w', 'before');
    const seen = follow(away, revision + 1);
    for (const other of [leader, third]) site.cut(away.name, other.name);
    await leader.coordinator.put('w', 'meanwhile');
    for (let n = 0; n < 30; n++) await leader.coordinator.put('k', String(n));
    // After a restart, a member's log starts at its snapshot.
    for (const { name } of [leader, third]) {
      await site.member(name).kill();
      await site.startMember(name);
      await eventually(() => expect(site.member(name).group.status?.leader).toBeDefined());
    }
    let hasSnapshot = false;
    diskOf(away).failureOf = (_deed, path) => {
      hasSnapshot ||= path.endsWith('snapshot.tmp');
      return hasSnapshot && path.endsWith('.log') ? 'EIO' : undefined;
    };
    const outside = once(away.group, 'outside');
    site.mend();
    await outside;
    diskOf(away).works();
    await eventually(async () => expect((await away.coordinator.get('w'))?.value).toBe('meanwhile'));
    await site.member(third.name).coordinator.put('w', 'after');
    await eventually(() => expect(seen.at(-1)).toBe('after'));
    expect(seen).toEqual(['meanwhile', 'after']);
  });

  test('also when the disk was read-only, so it could not release its folder', async () => {
    const leader = await start(3);
    const [follower] = othersThan(leader) as [SiteMember];
    const outside = once(follower.group, 'outside');
    const refused = new Promise<void>((resolve) => {
      diskOf(follower).failureOf = (operation) => {
        if (operation === 'unlock') resolve();
        return 'EROFS';
      };
    });
    await leader.coordinator.put('a', '1');
    await Promise.all([outside, refused]);
    diskOf(follower).works();
    await eventually(() => expect(follower.group.status?.leader).toBeDefined());
  });

  test('and does not re-bootstrap the group alone when the disk comes back empty', async () => {
    const only = await start(1);
    for (let n = 0; n < 20; n++) await only.coordinator.put('a', String(n));
    const broken: unknown[] = [];
    only.group.on('failed', (error) => broken.push(error));
    const outside = once(only.group, 'outside');
    diskOf(only).breaks();
    await only.coordinator.put('a', 'lost', { timeoutMs: 500 }).catch(() => {});
    await outside;
    await rm(join(site.folder, only.name), { recursive: true });
    diskOf(only).works();
    expect(await only.coordinator.put('a', 'next', { timeoutMs: 4_000 }).catch(codeOf)).toBe(
      'COORDINATION_UNAVAILABLE',
    );
    await only.kill();
    const back = await site.startMember(only.name);
    await eventually(() => back.coordinator.put('a', 'later'));
    expect(broken).toEqual([]);
  });
});

test('a watch that begins before the disk could be opened misses nothing', async () => {
  const before = await start(1, 5);
  const { revision } = await before.coordinator.put('w', '1');
  await before.coordinator.put('w', '2');
  for (let n = 0; n < 20; n++) await before.coordinator.put('other', String(n));
  await before.kill();
  diskOf(before).breaks();
  await site.startMember(before.name).catch(() => {});
  const back = site.member(before.name);
  const seen = follow(back, revision + 1);
  diskOf(before).works();
  await eventually(() => back.coordinator.put('w', '3'));
  await eventually(() => expect(seen.at(-1)).toBe('3'));
  expect(seen).toEqual(['2', '3']);
});
