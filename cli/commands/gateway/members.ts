import { io } from '../../../core/base/command/io.ts';
import { codeOf, EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { delay } from '../../../core/base/time/index.ts';
import type { Input } from '../../../core/clients/gateway-client/index.ts';
import { GatewaysCaller } from '../../../core/coordination/http/caller.ts';
import { COORDINATION } from '../../../core/operations/coordination.ts';
import { SITE } from '../../../core/operations/site.ts';
import type { ConsensusStatus } from '../../../core/protocol/index.ts';
import { DEPS, openSite, printJson, type Site, type SiteOptions } from '../../clients/site.ts';
import { bestConsensusStatus, consensusText } from '../../views/cluster-table.ts';

/** Allows for a full snapshot transfer to a learner, and an election. */
const CHANGE_TIMEOUT_MS = 15_000;
const STATUS_TIMEOUT_MS = 3_000;
const POLL_MS = 200;

type MemberChange = Input<typeof COORDINATION.members, 'body'>['changes'][number];

interface NamedOptions extends SiteOptions {
  name: string;
}

/** Exit code 1 if there is no leader. */
export async function listMembers(options: SiteOptions): Promise<number> {
  const statuses = await statusesOf(openSite(options));
  const best = bestConsensusStatus(statuses) as ConsensusStatus;
  if (options.json) printJson(best);
  else io().stdout.write(`${consensusText(statuses)}\n`);
  return best.leader === undefined ? EXIT.failed : EXIT.ok;
}

/** Throws UNREACHABLE if no gateway responds. */
async function statusesOf({ target }: Site): Promise<ConsensusStatus[]> {
  const answers = await Promise.allSettled(
    target.gateways.map((gateway) =>
      new GatewaysCaller({ ...target, gateways: [gateway] }, DEPS).call(
        SITE.consensus,
        {},
        { timeoutMs: STATUS_TIMEOUT_MS },
      ),
    ),
  );
  const statuses = answers.filter((answer) => answer.status === 'fulfilled').map(({ value }) => value);
  const denied = answers.find((answer) => answer.status === 'rejected' && codeOf(answer.reason) === 'AUTH_FAILED');
  if (denied?.status === 'rejected') throw denied.reason;
  if (statuses.length === 0) {
    const reasons = answers.map((answer) => (answer.status === 'rejected' ? messageOf(answer.reason) : ''));
    throw new LatticeError('UNREACHABLE', reasons.join(' '));
  }
  return statuses;
}

/** Prefers the leader's status, since only the leader knows the other members' replication progress. */
async function leadersView(site: Site): Promise<ConsensusStatus> {
  return bestConsensusStatus(await statusesOf(site)) as ConsensusStatus;
}

/**
 * Adds a learner, and promotes it once it has caught up. An unreachable voter (a mistyped address, say) could break the quorum
 * that is needed to remove it.
 */
export async function addMember(options: NamedOptions & { address: string; learner: boolean }): Promise<number> {
  const { name, address, learner } = options;
  const change: MemberChange = { change: 'add', name, address, role: 'learner' };
  await changeMembers(options, learner, ({ members }) => {
    const taken = members.find((member) => member.name === name || member.address === address);
    if (taken === undefined) return change;
    const reason = `${taken.name} is already a member at ${taken.address}. To change its address, remove it first.`;
    throw new LatticeError('MEMBER_CHANGE_REFUSED', reason);
  });
  if (learner) return EXIT.ok;
  await caughtUp(openSite(options), { name, address });
  return promoteMember(options);
}

export async function promoteMember(options: NamedOptions): Promise<number> {
  const { name } = options;
  return changeMembers(options, true, ({ members }) => {
    const member = members.find((each) => each.name === name);
    if (member?.role !== 'learner' || member.address === undefined) {
      const what = member === undefined ? 'not a cluster member' : `already a ${member.role}`;
      throw new LatticeError('MEMBER_CHANGE_REFUSED', `${name} is ${what}.`);
    }
    if (member.match === 0) {
      throw new LatticeError('MEMBER_CHANGE_REFUSED', `${name} has not responded at ${member.address} yet.`);
    }
    return { change: 'add', name, address: member.address, role: 'voter' };
  });
}

/** Resolves when the learner has reached the commit index seen at the start. */
async function caughtUp(site: Site, { name, address }: { name: string; address: string }): Promise<void> {
  const deadlineMs = DEPS.clock.monotonicMs() + CHANGE_TIMEOUT_MS;
  let wanted: number | undefined;
  while (DEPS.clock.monotonicMs() < deadlineMs) {
    const { members, commit } = await leadersView(site);
    wanted ??= commit;
    const match = members.find((member) => member.name === name)?.match;
    if (match !== undefined && wanted !== undefined && match >= wanted) return;
    await delay(DEPS.clock, POLL_MS);
  }
  const next = `lattice gateway promote ${name} once it catches up, or lattice gateway remove ${name}`;
  const detail = `${name} joined as a learner but has not caught up. Check that it is running at ${address}, then run ${next}.`;
  throw new LatticeError('COORDINATION_TIMEOUT', detail);
}

export async function removeMember(options: NamedOptions): Promise<number> {
  const { name } = options;
  return changeMembers(options, true, () => ({ change: 'remove', name }));
}

/** Resolves when the named gateway is the leader. */
export async function transferLead({ name, ...options }: NamedOptions): Promise<number> {
  const site = openSite(options);
  await site.caller.call(COORDINATION.transfer, { body: { name } }, { timeoutMs: CHANGE_TIMEOUT_MS });
  if (options.json) printJson({ leader: name });
  else io().stdout.write(`${name} is the leader.\n`);
  return EXIT.ok;
}

async function changeMembers(
  options: SiteOptions,
  prints: boolean,
  changeOf: (before: ConsensusStatus) => MemberChange,
): Promise<number> {
  const site = openSite(options);
  const change = changeOf(await leadersView(site));
  const { members } = await site.caller.call(
    COORDINATION.members,
    { body: { changes: [change] } },
    { timeoutMs: CHANGE_TIMEOUT_MS },
  );
  if (!prints) return EXIT.ok;
  if (options.json) printJson({ members });
  else io().stdout.write(`The members are ${members.map(({ name, role }) => `${name} (${role})`).join(', ')}.\n`);
  return EXIT.ok;
}
