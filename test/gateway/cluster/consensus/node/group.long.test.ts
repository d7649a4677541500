import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { decodeMessage } from '../../../../../gateway/cluster/consensus/codec/index.ts';
import type { WatchBatch } from '../../../../../gateway/cluster/coordination/index.ts';
import { eventually } from '../../../../support/eventually.ts';
import { elapse, useFastClock } from '../../../../support/fast-clock.ts';
import { RaftSite, type SiteMember, type SiteOptions } from '../../../../support/raft-site.ts';
import { sweep } from '../../../../support/tier.ts';

useFastClock();

let site: RaftSite;
afterEach(() => site?.stop());

async function start(count: number, options?: SiteOptions): Promise<SiteMember> {
  site = await RaftSite.start(count, options);
  return site.leader();
}

const others = (member: SiteMember): SiteMember[] => site.all.filter((each) => each !== member);
const add = (asked: SiteMember, name: string, role: 'voter' | 'learner' = 'voter'): Promise<unknown> =>
  asked.group.changeMembers([{ change: 'add', name, address: site.addressOf(name), role }], 5_000);
const outside = (member: SiteMember): Promise<unknown> =>
  new Promise((resolve) => member.group.once('outside', resolve));
const valueAt = async (member: SiteMember, key: string): Promise<string | undefined> =>
  (await member.coordinator.get(key))?.value;

describe('a group of three gateways', () => {
  test('elects a leader, and what is written at one is read at each', async () => {
    const leader = await start(3);
    const [follower] = others(leader) as [SiteMember];
    await follower.coordinator.put('a', '1');
    for (const member of site.all) expect(await valueAt(member, 'a')).toBe('1');
  });

  test('goes on when the leader is killed, and it catches up when it is back', async () => {
    const leader = await start(3);
    await leader.coordinator.put('a', '1');
    await leader.kill();
    const [one] = site.all as [SiteMember];
    await one.coordinator.put('a', '2');
    const back = await site.startMember(leader.name);
    await eventually(() => expect(back.group.status).toBeDefined());
    expect(await valueAt(back, 'a')).toBe('2');
  });

  test('goes on without a follower, in the same term', async () => {
    const leader = await start(3);
    await leader.coordinator.put('a', '1');
    const term = leader.group.status?.term;
    const [follower] = others(leader) as [SiteMember];
    await follower.kill();
    await leader.coordinator.put('a', '2');
    const back = await site.startMember(follower.name);
    await eventually(async () => expect(await valueAt(back, 'a')).toBe('2'));
    expect(leader.group.status?.term).toBe(term);
  });

  test('times out a request that no majority can confirm', async () => {
    const leader = await start(3);
    await leader.coordinator.put('a', '1');
    for (const member of others(leader)) await member.kill();
    const put = await leader.coordinator.put('a', '2', { timeoutMs: 300 }).catch(codeOf);
    expect(['COORDINATION_TIMEOUT', 'COORDINATION_UNAVAILABLE']).toContain(put);
    expect(await leader.coordinator.get('a', { timeoutMs: 300 }).catch(codeOf)).toBe('COORDINATION_TIMEOUT');
  });

  test('applies hundreds of concurrent changes despite a lost message', async () => {
    const leader = await start(3);
    await leader.coordinator.put('a', '1');
    const [follower] = others(leader) as [SiteMember];
    const send = follower.transport.send.bind(follower.transport);
    let lost = 0;
    follower.transport.send = (peer, channel, bytes) => {
      const isProposal = channel === 'raft' && bytes.length > 10_000;
      if (lost > 0 || !isProposal) return send(peer, channel, bytes);
      lost += 1;
      return true;
    };
    const value = 'x'.repeat(500);
    await Promise.all(Array.from({ length: 480 }, (_, nth) => follower.coordinator.put(`k${nth}`, value)));
    expect(lost).toBe(1);
    expect((await leader.coordinator.range({ prefix: 'k' })).keyValues).toHaveLength(480);
  });

  test('remembers everything when all are killed at once', async () => {
    const leader = await start(3);
    for (let n = 0; n < 20; n++) await leader.coordinator.put(`k${n}`, String(n));
    const names = site.all.map(({ name }) => name);
    await Promise.all(site.all.map((member) => member.kill()));
    await Promise.all(names.map((name) => site.startMember(name)));
    const one = await site.leader();
    for (let n = 0; n < 20; n++) expect(await valueAt(one, `k${n}`)).toBe(String(n));
  });

  test('transfers leadership to the requested member', async () => {
    const leader = await start(3);
    await leader.coordinator.put('a', '1');
    const [follower] = others(leader) as [SiteMember];
    follower.group.transferTo(follower.name);
    await eventually(() => expect(follower.group.status?.role).toBe('StateLeader'));
    await leader.coordinator.put('a', '2');
    expect(await valueAt(follower, 'a')).toBe('2');
  });

  test('answers requests from its own event handlers, in order', async () => {
    const leader = await start(3);
    const asked: Promise<unknown>[] = [];
    leader.group.on('changed', (index) => {
      if (asked.length < 5) asked.push(leader.coordinator.put('inner', String(index)));
    });
    await Promise.all(Array.from({ length: 5 }, (_, n) => leader.coordinator.put('outer', String(n))));
    await Promise.all(asked);
    expect(asked).toHaveLength(5);
    expect(leader.group.status?.role).toBe('StateLeader');
  });
});

describe('the members', () => {
  test('a fourth joins, and its data outlives the original members', async () => {
    const leader = await start(3);
    await leader.coordinator.put('a', '1');
    const fourth = await site.startMember('gateway-4');
    expect(fourth.group.status).toBeUndefined();
    const address = site.addressOf('gateway-4');
    await leader.group.changeMembers([{ change: 'add', name: 'gateway-4', address, role: 'learner' }], 5_000);
    await eventually(() => expect(fourth.group.status?.applied).toBe(leader.group.status?.applied));
    const added = await leader.group.changeMembers(
      [{ change: 'add', name: 'gateway-4', address, role: 'voter' }],
      5_000,
    );
    expect(added.map(({ name, id, role }) => ({ name, id, role })).at(-1)).toEqual({
      name: 'gateway-4',
      id: 4,
      role: 'voter',
    });
    expect(await valueAt(fourth, 'a')).toBe('1');
    await leader.kill();
    await fourth.coordinator.put('a', '2');
    await fourth.kill();
    const again = await site.startMember('gateway-4');
    expect(await eventually(() => valueAt(again, 'a'))).toBe('2');
  });

  test('a leader that is removed steps down, and disturbs nobody afterwards', async () => {
    const leader = await start(3);
    await leader.coordinator.put('a', '1');
    const [asked] = others(leader) as [SiteMember];
    await asked.group.changeMembers([{ change: 'remove', name: leader.name }], 5_000);
    // Wait for the old leader to step down, since it may be the last member to persist its own removal.
    await eventually(() => expect(leader.group.status?.role).not.toBe('StateLeader'));
    const successor = await eventually(() => {
      const found = others(leader).find(({ group }) => group.status?.role === 'StateLeader');
      if (found === undefined) throw new Error('There is no successor.');
      return found;
    });
    await successor.coordinator.put('a', '2');
    const term = successor.group.status?.term;
    await elapse(1_500);
    expect(successor.group.status).toMatchObject({ term, role: 'StateLeader' });
    expect(successor.group.status?.members.map(({ name }) => name)).not.toContain(leader.name);
  });

  test.each(['a follower', 'the leader'])(
    '%s that is removed learns of it, and rejoins as a new member',
    async (who) => {
      const leader = await start(3);
      await leader.coordinator.put('a', '1');
      const removed = who === 'the leader' ? leader : (others(leader)[0] as SiteMember);
      const members = new Promise((resolve) => removed.group.on('members', (now) => now.length === 2 && resolve(now)));
      const asked = others(removed)[0] as SiteMember;
      await asked.group.changeMembers([{ change: 'remove', name: removed.name }], 5_000);
      expect(await members).not.toContainEqual(expect.objectContaining({ name: removed.name }));
      await eventually(() => expect(removed.group.status).toBeUndefined());
      await eventually(() => expect(others(removed).map(({ name }) => name)).toContain(asked.group.status?.leader));
      await add(asked, removed.name);
      expect(await eventually(() => valueAt(removed, 'a'))).toBe('1');
      expect(removed.group.status?.id).toBe(4);
      await removed.kill();
      const again = await site.startMember(removed.name);
      expect(await eventually(() => valueAt(again, 'a'))).toBe('1');
      expect(again.group.status?.id).toBe(4);
    },
  );

  test('one killed before its first snapshot keeps its identity', async () => {
    const leader = await start(3);
    const [removed] = others(leader) as [SiteMember];
    await leader.group.changeMembers([{ change: 'remove', name: removed.name }], 5_000);
    await eventually(() => expect(removed.group.status).toBeUndefined());
    const [other] = others(leader).filter((member) => member !== removed) as [SiteMember];
    const { sendStream } = other.transport;
    for (const { transport } of [leader, other])
      transport.sendStream = () => Promise.reject(new Error('It broke off.'));
    await add(leader, removed.name);
    await eventually(() => expect(removed.group.status).toMatchObject({ id: 4, members: [] }));
    // `other` can now win only with the re-added member's vote.
    await leader.kill();
    await eventually(() => expect(other.group.status?.role).toBe('StateLeader'));
    await removed.kill();
    const back = await site.startMember(removed.name);
    // The member's Raft id must be restored from disk at once. If it waited for the leader to resend it, it could vote twice in a
    // term.
    expect(back.group.status?.id).toBe(4);
    other.transport.sendStream = sendStream;
    await other.coordinator.put('a', '1');
    expect(await eventually(() => valueAt(back, 'a'))).toBe('1');
  });

  test('a removed one does not restart under its old identity, even if peers are unaware', async () => {
    const leader = await start(5);
    const [removed, late, ...cutOff] = others(leader) as [SiteMember, SiteMember, SiteMember, SiteMember];
    for (const member of site.all) await site.registerDisk(member);
    await leader.coordinator.put('a', '1');
    for (const member of cutOff) for (const other of [leader, late]) site.cut(member.name, other.name);
    await leader.coordinator.put('acknowledged', 'yes');
    await eventually(() => expect(late.group.status?.applied).toBe(leader.group.status?.applied));
    // `late` has the removal in its log but never learns that it was committed.
    const commit = leader.group.status?.commit ?? 0;
    const send = leader.transport.send.bind(leader.transport);
    leader.transport.send = (peer, channel, bytes) => {
      const isNews = peer === late.name && channel === 'raft' && decodeMessage(Buffer.from(bytes)).commit > commit;
      return isNews || send(peer, channel, bytes);
    };
    await leader.group.changeMembers([{ change: 'remove', name: removed.name }], 5_000);
    await eventually(() => expect(removed.group.status).toBeUndefined());
    const seen: unknown[] = [];
    removed.group.on('members', () => seen.push(removed.group.status?.id));
    await leader.kill();
    // Heal the partition. The other three still know the removed member by its old id, which must not make it bootstrap again.
    site.mend();
    expect(await eventually(() => valueAt(cutOff[0] as SiteMember, 'acknowledged'))).toBe('yes');
    expect([seen, removed.group.status]).toEqual([[], undefined]);
  });

  test('one removed while offline rejoins as a new member, with its old disk', async () => {
    const leader = await start(3);
    const [away] = others(leader) as [SiteMember];
    await away.kill();
    await leader.coordinator.put('a', '1');
    await leader.group.changeMembers([{ change: 'remove', name: away.name }], 5_000);
    const back = await site.startMember(away.name);
    await add(leader, back.name);
    expect(await eventually(() => valueAt(back, 'a'))).toBe('1');
    expect(back.group.status?.id).toBe(4);
  });

  test('a removed one with an empty disk rejoins as a new member, not under its old identity', async () => {
    const leader = await start(3);
    await leader.coordinator.put('a', '1');
    const [follower] = others(leader) as [SiteMember];
    const oldId = follower.group.status?.id;
    await leader.group.changeMembers([{ change: 'remove', name: follower.name }], 5_000);
    await follower.kill();
    await rm(join(site.folder, follower.name), { recursive: true });
    const back = await site.startMember(follower.name);
    const address = site.addressOf(follower.name);
    // Wait, then check that the restarted member has not bootstrapped under its original id from the configuration.
    await elapse(1_000);
    expect(back.group.status).toBeUndefined();
    await leader.group.changeMembers([{ change: 'add', name: back.name, address, role: 'voter' }], 5_000);
    expect(await eventually(() => valueAt(back, 'a'))).toBe('1');
    expect(back.group.status?.id).toBe(4);
    expect(back.group.status?.id).not.toBe(oldId);
  });

  test('one that lost its disk does not rejoin under its old identity', async () => {
    const leader = await start(3);
    for (const member of site.all) await site.registerDisk(member);
    const [follower] = others(leader) as [SiteMember];
    await follower.kill();
    await rm(join(site.folder, follower.name), { recursive: true });
    const back = await site.startMember(follower.name);
    expect(codeOf(await outside(back))).toBe('RAFT_STORAGE_DAMAGED');
    await leader.coordinator.put('a', '1');
    expect(back.group.status).toBeUndefined();
    // The member that lost its disk can rejoin as a new member without a restart.
    await leader.group.changeMembers([{ change: 'remove', name: back.name }], 5_000);
    await add(leader, back.name);
    expect(await eventually(() => valueAt(back, 'a'))).toBe('1');
    expect(back.group.status?.id).toBe(4);
  });

  test('nor does one that joined later', async () => {
    const leader = await start(2);
    const third = await site.startMember('gateway-3');
    await add(leader, third.name);
    expect(await eventually(() => valueAt(third, 'none'))).toBeUndefined();
    for (const member of site.all) await site.registerDisk(member);
    await third.kill();
    await rm(join(site.folder, third.name), { recursive: true });
    const back = await site.startMember(third.name);
    expect(codeOf(await outside(back))).toBe('RAFT_STORAGE_DAMAGED');
    expect(back.group.status).toBeUndefined();
  });

  test('nor via a peer offline since bootstrap that does not know it: acknowledged writes survive', async () => {
    const leader = await start(3);
    const [away, lost] = others(leader) as [SiteMember, SiteMember];
    await away.kill();
    await site.registerDisk(lost);
    await leader.coordinator.put('acknowledged', 'yes');
    await Promise.all([leader.kill(), lost.kill()]);
    await rm(join(site.folder, lost.name), { recursive: true });
    const [stale, empty] = await Promise.all([site.startMember(away.name), site.startMember(lost.name)]);
    // Wait long enough for these two members to bootstrap without the third, which they must not do.
    await elapse(1_500);
    expect([empty.group.status, stale.group.status?.leader]).toEqual([undefined, undefined]);
    const failure = outside(empty);
    await site.startMember(leader.name);
    expect(await eventually(() => valueAt(stale, 'acknowledged'))).toBe('yes');
    expect(codeOf(await failure)).toBe('RAFT_STORAGE_DAMAGED');
  });
});

describe('a watch', () => {
  test('loses and repeats nothing across leader changes while its member runs', async () => {
    const leader = await start(3);
    const [watching] = others(leader) as [SiteMember];
    const seen: WatchBatch[] = [];
    const aborter = new AbortController();
    const { revision } = await watching.coordinator.put('w/start', '0');
    const ended = (async () => {
      const watch = watching.coordinator.watch({ prefix: 'w/' }, { fromRevision: revision, signal: aborter.signal });
      for await (const batch of watch) seen.push(batch);
    })();
    for (let n = 0; n < 60; n++) {
      if (n === 20) await leader.kill();
      if (n === 40) watching.group.transferTo(watching.name);
      await watching.coordinator.put(`w/${n}`, String(n));
    }
    await eventually(() => expect(seen).toHaveLength(61));
    expect(seen.map((batch) => batch.revision)).toEqual(Array.from({ length: 61 }, (_, n) => revision + n));
    aborter.abort();
    await ended;
  });
});

describe('a member offline for long', () => {
  test('gets a snapshot, and its watches go on', async () => {
    const leader = await start(3, { checkpointEntries: 2_000 });
    const [away] = others(leader) as [SiteMember];
    const { revision } = await away.coordinator.put('w', 'before');
    await away.kill();
    const writesEach = sweep(125, 625);
    const write = async (worker: number): Promise<void> => {
      for (let n = 0; n < writesEach; n++) await leader.coordinator.put(`k${worker}`, String(n));
    };
    await Promise.all(Array.from({ length: 32 }, (_, worker) => write(worker)));
    const { revision: last } = await leader.coordinator.put('w', 'after');
    expect(last).toBe(revision + 32 * writesEach + 1);
    const back = await site.startMember(away.name);
    let restored = 0;
    back.group.on('restored', () => {
      restored += 1;
    });
    expect(await eventually(() => valueAt(back, 'w'))).toBe('after');
    expect(restored).toBe(1);
    expect(back.machine.state.digest()).toBe(leader.machine.state.digest());
  });
});
