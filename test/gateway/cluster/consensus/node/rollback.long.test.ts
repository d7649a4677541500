import { once } from 'node:events';
import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { systemClock as clock } from '../../../../../core/base/time/index.ts';
import { salvageSoleMember } from '../../../../../gateway/cluster/consensus/index.ts';
import { openRaftStorage } from '../../../../../gateway/cluster/consensus/storage/index.ts';
import { eventually } from '../../../../support/eventually.ts';
import { RaftSite } from '../../../../support/raft-site.ts';

async function start(count: number): Promise<RaftSite> {
  const site = await RaftSite.start(count, { steadyTickMs: 200 });
  onTestFinished(() => site.stop());
  return site;
}

/** Stops the member, and leaves it with a folder from before `mode` was written. */
async function rollBack(site: RaftSite, name: string): Promise<void> {
  const [folder, copy] = [join(site.folder, name), join(site.folder, 'copy')];
  await site.member(name).kill();
  await cp(folder, copy, { recursive: true });
  const { coordinator } = await site.startMember(name);
  await eventually(() => coordinator.put('mode', 'new'));
  for (const each of site.all) await eventually(() => each.coordinator.get('mode'));
  await site.member(name).kill();
  await rm(folder, { recursive: true });
  await cp(copy, folder, { recursive: true });
}

it('keeps rolled-back storage closed until it is replaced, or its peers are gone for good', async () => {
  const site = await start(3);
  const leader = await site.leader();
  const [name, third] = [...site.members.keys()].filter((each) => each !== leader.name) as [string, string];
  await rollBack(site, name);
  const member = await site.startMember(name);
  await once(member.group, 'outside');
  await member.kill();
  const directory = join(site.folder, name);
  await expect(openRaftStorage(directory, { clock })).rejects.toThrow('rolled back');
  await salvageSoleMember({
    directory,
    name,
    address: site.addressOf(name),
    gone: [leader.name, third],
    clock,
    machine: member.machine,
    state: () => Buffer.concat([...member.machine.snapshot()]),
    onLoss: async ({ mayLackTail }) => expect(mayLackTail).toBe(true),
  });
  await (await openRaftStorage(directory, { clock })).close();
});

it("replaces the only voter's forked log with its learner's, and ends its watches", async () => {
  const site = await start(2);
  const { name, group, coordinator } = await site.leader();
  const other = [...site.members.keys()].find((each) => each !== name) as string;
  await group.changeMembers([{ change: 'add', name: other, address: site.addressOf(other), role: 'learner' }], 10_000);
  await coordinator.put('mode', 'old');
  await rollBack(site, name);
  site.cut(name, other);
  const voter = await site.startMember(name);
  // Makes the voter see the learner as disconnected. A learner that is connected but does not respond is assumed to have no log,
  // and the voter would stop trying to compare logs with it.
  voter.transport.isUp = () => false;
  for (let nth = 0; nth < 5; nth++) await eventually(() => voter.coordinator.put('mode', 'forked'));
  const watch = voter.coordinator.watch({ key: 'mode' }, { signal: new AbortController().signal });
  const ended = expect(watch[Symbol.asyncIterator]().next()).rejects.toThrow('The watch ended');
  await voter.coordinator.get('mode');
  site.mend();
  voter.transport.isUp = () => true;
  await ended;
  await eventually(async () => expect((await voter.coordinator.get('mode'))?.value).toBe('new'));
});
