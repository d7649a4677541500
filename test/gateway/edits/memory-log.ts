import { EditLog } from '../../../gateway/edits/index.ts';

/** An edit log that is neither saved nor replicated. */
export function memoryLog(site: string): EditLog {
  const leaves = new Map<string, unknown>();
  let changed = (_place: object): void => {};
  const log = new EditLog(site);
  log.open({
    state: {
      onChange: (listener: typeof changed) => (changed = listener),
      doc: () => ({ leaves: () => [...leaves].map(([leaf, value]) => ({ leaf, value })) }),
      leaf: ({ leaf }: { leaf: string }) => ({ value: leaves.get(leaf) }),
    },
    write: (place: { leaf: string }, value: unknown) => leaves.set(place.leaf, value) && changed(place),
    flushed: async () => {},
    replicated: async () => {},
  } as never);
  return log;
}
