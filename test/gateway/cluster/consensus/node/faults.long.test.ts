import { afterEach, describe, expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FailingDisk } from '../../../../support/failing-disk.ts';
import { elapse, useFastClock } from '../../../../support/fast-clock.ts';
import { RaftSite, type SiteMember } from '../../../../support/raft-site.ts';

useFastClock();

let site: RaftSite;
afterEach(() => site?.stop());

const others = (member: SiteMember): SiteMember[] => site.all.filter((each) => each !== member);
const termOf = ({ group }: SiteMember): number => group.status?.term ?? 0;

const onWrite = (code: string) => (operation: string) => (operation === 'write' ? code : undefined);

test('a leader with a full disk hands over leadership, and catches up when there is space', async () => {
  const disks = new Map<string, FailingDisk>();
  site = await RaftSite.start(3, {
    fsOf: (name) => {
      const disk = new FailingDisk();
      disks.set(name, disk);
      return disk.fs;
    },
  });
  const leader = await site.leader();
  await leader.coordinator.put('a', '1');
  const disk = disks.get(leader.name) as FailingDisk;
  disk.failureOf = onWrite('ENOSPC');
  const [one] = others(leader) as [SiteMember];
  await one.coordinator.put('a', '2');
  await eventually(() => expect(others(leader).some(({ group }) => group.status?.role === 'StateLeader')).toBe(true));
  await one.coordinator.put('a', '3');
  disk.works();
  await eventually(async () => {
    expect((await leader.coordinator.get('a', { consistency: 'serializable' }))?.value).toBe('3');
  });
});

test('gateways recover by themselves after all their disks fail briefly at once', async () => {
  const disks: FailingDisk[] = [];
  site = await RaftSite.start(3, {
    fsOf: () => {
      const disk = new FailingDisk();
      disks.push(disk);
      return disk.fs;
    },
  });
  const leader = await site.leader();
  await leader.coordinator.put('a', '1');
  const outside = site.all.map(({ group }) => new Promise((resolve) => group.once('outside', resolve)));
  for (const disk of disks) disk.failureOf = onWrite('EIO');
  expect(await leader.coordinator.put('a', '2', { timeoutMs: 1_000 }).catch(codeOf)).toBe('COORDINATION_TIMEOUT');
  // An election forces a write on any member that has not failed yet.
  await Promise.all(outside);
  for (const disk of disks) disk.works();
  await eventually(() => leader.coordinator.put('a', '3'));
  for (const member of site.all)
    await eventually(async () => expect((await member.coordinator.get('a'))?.value).toBe('3'));
});

describe('five gateways in a partial partition', () => {
  test('where one reaches the leader alone keep their leader', async () => {
    site = await RaftSite.start(5);
    const leader = await site.leader();
    await leader.coordinator.put('a', '1');
    const term = termOf(leader);
    const [lonely, ...rest] = others(leader) as [SiteMember, ...SiteMember[]];
    for (const other of rest) site.cut(lonely.name, other.name);
    for (let n = 0; n < 20; n++) {
      await leader.coordinator.put('a', String(n));
      await elapse(100);
    }
    expect(termOf(leader)).toBe(term);
    expect(leader.group.status?.role).toBe('StateLeader');
  });

  test('where one reaches all but the leader do not change it again and again', async () => {
    site = await RaftSite.start(5);
    const leader = await site.leader();
    await leader.coordinator.put('a', '1');
    const term = termOf(leader);
    const [shut, writer] = others(leader) as [SiteMember, SiteMember];
    site.cut(shut.name, leader.name);
    await elapse(1_500);
    const settled = termOf(writer);
    expect(settled - term).toBeLessThanOrEqual(2);
    for (let n = 0; n < 20; n++) {
      await writer.coordinator.put('a', String(n));
      await elapse(100);
    }
    expect(termOf(writer)).toBe(settled);
  });

  test('where the leader reaches one other alone elect another within two terms', async () => {
    site = await RaftSite.start(5, { electionTicks: 20, isStaggered: true });
    const leader = await site.leader();
    await leader.coordinator.put('a', '1');
    const term = termOf(leader);
    const [bridge, ...rest] = others(leader) as [SiteMember, ...SiteMember[]];
    for (const other of rest) site.cut(leader.name, other.name);
    await bridge.coordinator.put('a', '2', { timeoutMs: 10_000 });
    await eventually(() => expect(rest.some(({ group }) => group.status?.leader !== leader.name)).toBe(true));
    const settled = Math.max(...rest.map(termOf));
    expect(settled - term).toBeLessThanOrEqual(2);
    for (let n = 0; n < 40; n++) {
      await bridge.coordinator.put('a', String(n));
      await elapse(100);
    }
    expect(Math.max(...rest.map(termOf))).toBe(settled);
  });
});
