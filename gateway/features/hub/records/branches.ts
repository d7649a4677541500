import { minus, type Span } from '../../../../core/base/time/index.ts';
import { ALL_TIME, type Price, priceText, withDevices } from '../../../../core/history/index.ts';
import type { Recorded } from '../../../../core/hub/records.ts';
import { DeviceNames, type Move } from '../../../edits/index.ts';
import type { Head, RecordStore } from './store.ts';

const ALWAYS: Span[] = [[ALL_TIME.fromMs, ALL_TIME.toMs]];
/**
 * Limits on how many of a site's moves (device renames and merges) and prices are read. No real site has more, and each one adds to the
 * cost of every request.
 */
const READ_MAX = { moves: 5_000, prices: 2_000 };

export const within = (spans: Span[], others: Span[]): Span[] => minus(spans, minus(spans, others));
const pastOf = ({ others }: Head): Span[] => others.map(([, toMs]) => [ALL_TIME.fromMs, toMs]);

/**
 * A site's branches (the stretches of its history between restores or reinstallations), oldest first. Each has `during`, the periods to
 * which its rules and notes apply, and `edits`, its installation's device renames and merges.
 */
export function branchesOf(store: RecordStore) {
  const heads = store.heads().filter(({ whole }) => whole);
  // `others` lists the periods that a branch leaves to earlier branches. The oldest branch has none before it, so it excludes only the
  // period from time 0, which belongs to a previous installation.
  if (heads[0]) heads[0].others = heads[0].others.filter(([fromMs]) => fromMs === 0);
  const moves = new Map<string, ReturnType<typeof movesOf>>();
  let left = ALWAYS;
  return heads
    .toReversed()
    .map((head) => {
      const line = heads.filter(({ installation }) => installation === head.installation);
      const isReinstalled = head === line[0] && head !== heads[0];
      const during = minus(left, isReinstalled ? pastOf(head) : head.others);
      left = minus(left, during);
      const { edits, parted } = moves.getOrInsertComputed(head.installation, () => movesOf(store, line));
      const [names, isLast] = [new DeviceNames({ edits }), head === line.at(-1)];
      /** The present name of a device in the branch's notes, prices and rules. */
      const nameOf = (name: string): string =>
        isLast ? name : (names.moveSince(name, head.whole?.lastMs ?? 0)?.to ?? name);
      return { ...head, during, edits, parted: parted.get(head), names, nameOf, isLast, isReinstalled };
    })
    .reverse();
}

/**
 * An installation's device renames and merges. One reported after the first complete sync counts only if the hub has also moved the
 * readings. Otherwise a site could report a false rename, and so shift a device's past alerts from its report to another name.
 */
function movesOf(store: RecordStore, line: Head[]) {
  const listOf = (head: Head | undefined, doc: 'items' | 'kept', arrivedMsMax?: number) =>
    head ? store.list(head, doc, 'move', arrivedMsMax).sort((a, b) => a.atMs - b.atMs) : [];
  const without = (moves: Recorded<'move'>[], others: object[]) => {
    const texts = new Set(others.map((move) => JSON.stringify(move)));
    return moves.filter((move) => !texts.has(JSON.stringify(move)));
  };
  /**
   * By branch: the devices that a restore separated again, because the backup predates their merge. Unlike a lost rename, a lost merge is
   * not recorded as a move in the opposite direction.
   */
  const parted = new Map<Head, Set<string>>();
  let edits = listOf(line[0], 'kept', line[0]?.whole?.firstMs);
  for (const [at, head] of line.entries()) {
    const [before, present, kept] = [listOf(line[at - 1], 'items'), listOf(head, 'items'), listOf(head, 'kept')];
    const lost = without(before, present).reverse();
    const merges = lost.filter(({ from, to }) => !store.hasMoved(to, from));
    parted.set(head, new Set(merges.flatMap(({ from, to }) => [from, to])));
    const undone = lost.map(({ from, to, names }) => ({
      from: to,
      to: from,
      names: names.map(([own]): [string, string] => [own, from]),
    }));
    const atMs = (line[at - 1]?.whole?.lastMs ?? 0) + 1;
    const byRestore = [...undone, ...without(present, [...before, ...kept])].map((move) => ({ ...move, atMs }));
    const added = [...byRestore, ...without(kept, edits)].filter(({ from, to }) => store.hasMoved(from, to));
    edits = [...without(edits, merges), ...added];
  }
  return { edits: edits.slice(0, READ_MAX.moves) as Move[], parted };
}

/**
 * All prices that a site has had across its restores and reinstallations, each with the periods in which it applies (`during`). The time
 * before a restore or reinstallation keeps its old prices. However, a price that a user changes after a restore also applies to the past,
 * except to periods that the restore lost or that belong to an earlier installation.
 */
export function pricesOver(store: RecordStore): Price[] | undefined {
  let all: Price[] | undefined;
  for (const branch of branchesOf(store)) {
    const [own, first] = [
      store.list(branch, 'items', 'price').slice(0, READ_MAX.prices),
      store.list(branch, 'kept', 'price'),
    ];
    // The key omits the device, so that renaming a meter does not count as changing its price.
    const slotOf = ({ quantity, metric, from }: Price): string => `${quantity} ${metric} ${from}`;
    const [now, then] = [own, first].map(
      (prices) =>
        new Map(
          Array.from(Map.groupBy(prices, slotOf), ([slot, some]) => [
            slot,
            some
              .map((price) => priceText(price, ({ metric }) => metric))
              .sort()
              .join(),
          ]),
        ),
    );
    const standing = (price: Price): Span[] => {
      if (branch.parted?.has(price.device ?? '')) return [];
      const isUnchanged = all && now?.get(slotOf(price)) === then?.get(slotOf(price));
      return branch.isReinstalled || isUnchanged ? pastOf(branch) : branch.others;
    };
    all = [
      ...(all ?? []).map((price) => ({ ...price, during: within(price.during ?? ALWAYS, standing(price)) })),
      ...own.map((price) => ({
        ...withDevices(price, branch.nameOf),
        during: minus(ALWAYS, standing(price)),
      })),
    ].filter(({ during }) => during.length > 0);
  }
  return all;
}
