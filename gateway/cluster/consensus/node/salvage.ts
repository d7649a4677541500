import { codeOf } from '../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import { asConfChangeV2, decodeConfChange } from '../raft/index.ts';
import {
  decodeContext,
  joinSnapshot,
  type Member,
  MemberRegistry,
  type StateMachine,
  splitSnapshot,
} from '../replica/index.ts';
import { type IntactParts, openRaftStorage, readIntactParts, replaceRaftStorage } from '../storage/index.ts';
import { readOwnId } from './boot.ts';

/** Added to the term after a salvage. Terms are fencing tokens, so any used in the lost records must not be used again. */
const TERM_BUMP = 1_000;

export interface SalvageOptions {
  directory: string;
  name: string;
  address: string;
  /** Names of former members that will never run again. */
  gone: readonly string[];
  clock: Clock;
  /** An empty state machine, into which the intact commands are replayed. */
  machine: Pick<StateMachine, 'restore' | 'apply'>;
  /** Returns the state machine snapshot from which the rebuilt storage starts. */
  state: () => Uint8Array;
  /** Reports what was lost. Awaited before any file is replaced. */
  onLoss: (loss: { entries: number; hasSnapshot: boolean; mayLackTail: boolean }) => Promise<void>;
}

/**
 * Rebuilds the damaged storage of a group's only member from its intact parts. Does nothing if the storage opens, or names
 * another member, which may have relied on the lost data. Rejects with disk errors.
 */
export async function salvageSoleMember(options: SalvageOptions): Promise<void> {
  const { directory, name, address, gone, clock, machine } = options;
  const opened = await openRaftStorage(directory, { clock }).then((storage) => storage.close(), codeOf);
  if (opened !== 'RAFT_STORAGE_DAMAGED') return;
  const remains = await readIntactParts(directory, { clock });
  const { snapshot, entries, mayLackTail } = remains;
  const members = membersOf(remains);
  if (members.some((member) => member.name !== name && !gone.includes(member.name))) return;

  const saved = replay(remains, machine);
  // The last index that the snapshot covers. Without a snapshot it is 1, because a group's first log entry has index 2.
  const covered = snapshot?.metadata.index ?? 1;
  const lastIndex = entries.at(-1)?.index ?? covered;
  await options.onLoss({
    entries: lastIndex - covered - entries.length,
    hasSnapshot: saved !== undefined,
    mayLackTail,
  });

  const id = (await readOwnId(directory)) ?? members.find((member) => member.name === name)?.id ?? 1;
  const confState = { voters: [id], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  const book = saved?.book ?? new MemberRegistry([]);
  book.apply({ requestId: '', added: [...members, { id, name, address }] }, confState);
  const metadata = { confState, index: lastIndex + 1, term: remains.term + TERM_BUMP };
  await replaceRaftStorage(directory, { metadata, data: joinSnapshot(book, [options.state()]) }, { clock });
}

/** Applies a stopped member's whole log, and resolves with its last index, or 0. Rejects with RAFT_STORAGE_DAMAGED. */
export async function replayStorage(
  directory: string,
  machine: SalvageOptions['machine'],
  clock: Clock,
): Promise<number> {
  await (await openRaftStorage(directory, { clock })).close();
  const parts = await readIntactParts(directory, { clock });
  replay(parts, machine);
  return parts.entries.at(-1)?.index ?? parts.snapshot?.metadata.index ?? 0;
}

function replay({ snapshot, entries }: IntactParts, machine: SalvageOptions['machine']) {
  const saved = snapshot && splitSnapshot(snapshot.data);
  if (saved !== undefined) machine.restore(saved.state);
  for (const { type, data, index } of entries)
    if (type === 'EntryNormal' && data.length > 0) machine.apply(data, index);
  return saved;
}

/** The members as of the last intact entry. Their roles are not tracked. */
export function membersOf({ snapshot, entries }: IntactParts): Member[] {
  const listed = snapshot === undefined ? [] : splitSnapshot(snapshot.data).book.list;
  const members = new Map(listed.map((member) => [member.id, member]));
  for (const entry of entries) {
    if (entry.type === 'EntryNormal') continue;
    const { context, changes } = asConfChangeV2(decodeConfChange(entry));
    for (const added of decodeContext(context)?.added ?? []) members.set(added.id, { ...added, role: 'learner' });
    for (const { type, nodeId } of changes) if (type === 'ConfChangeRemoveNode') members.delete(nodeId);
  }
  return [...members.values()].filter(({ id }) => id > 0);
}
