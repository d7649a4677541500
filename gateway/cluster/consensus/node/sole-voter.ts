import type { Clock } from '../../../../core/base/time/index.ts';
import { type ConfChangeSingle, decodeConfChange, encodeConfChange } from '../raft/index.ts';
import { decodeContext, splitSnapshot } from '../replica/index.ts';
import { openRaftStorage } from '../storage/index.ts';

/**
 * Makes a stopped member the only voter of its group, as etcd's --force-new-cluster does: it appends the membership changes to the
 * log and commits all of it. Entries that only the others had are lost, and they must never run again.
 * Does nothing on an empty disk, or if the log names another member that is not in `gone`.
 */
export async function forceSoleVoter(
  { directory, name, gone }: { directory: string; name: string; gone: readonly string[] | 'all' },
  clock: Clock,
): Promise<void> {
  const storage = await openRaftStorage(directory, { clock });
  try {
    const { snapshot, entries, hardState } = storage.recovered;
    if (snapshot === undefined) return;
    const added = entries.flatMap((entry) =>
      entry.type === 'EntryNormal' ? [] : (decodeContext(decodeConfChange(entry).context)?.added ?? []),
    );
    const members = [...splitSnapshot(snapshot.data).book.list, ...added].filter(({ id }) => id > 0);
    const own = members.findLast((member) => member.name === name);
    const others = members.filter((member) => member.name !== name);
    if (own === undefined || others.length === 0) return;
    if (gone !== 'all' && !others.every((other) => gone.includes(other.name))) return;
    const steps: ConfChangeSingle[][] = [
      // An empty change makes the group leave a joint configuration, and does nothing if it is not in one.
      [],
      [{ type: 'ConfChangeAddNode', nodeId: own.id }],
      ...others.map(({ id }): ConfChangeSingle[] => [{ type: 'ConfChangeRemoveNode', nodeId: id }]),
    ];
    const term = hardState.term + 1;
    const lastIndex = entries.at(-1)?.index ?? snapshot.metadata.index;
    await storage.persist({
      snapshot: undefined,
      hardState: { term, vote: 0, commit: lastIndex + steps.length },
      entries: steps.map((changes, at) => ({
        term,
        index: lastIndex + 1 + at,
        ...encodeConfChange({ transition: 'ConfChangeTransitionAuto', changes, context: new Uint8Array() }),
      })),
    });
  } finally {
    await storage.close();
  }
}
