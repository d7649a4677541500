import { getOrCreate } from '../../../core/collections/index.ts';
import { ALL_TIME, type Price, priceText } from '../../../core/history/index.ts';
import type { Recorded } from '../../../core/hub/records.ts';
import { minus, type Span } from '../../../core/time/index.ts';
import { DeviceNames, type Move } from '../../edits/index.ts';
import type { Head, RecordStore } from './store.ts';

const ALWAYS: Span[] = [[ALL_TIME.fromMs, ALL_TIME.toMs]];
/** No real site has more, and they multiply the cost of a request. */
const READ_MAX = { moves: 5_000, prices: 250 };

export const within = (spans: Span[], others: Span[]): Span[] => minus(spans, minus(spans, others));
const pastOf = ({ others }: Head): Span[] => others.map(([, toMs]) => [ALL_TIME.fromMs, toMs]);

/** A site's branches, oldest first, each with the periods that it speaks for and the moves of its installation. */
export function branchesOf(store: RecordStore) {
  const heads = store.heads().filter(({ whole }) => whole);
  const moves = new Map<string, Move[]>();
  let left = ALWAYS;
  return heads
    .toReversed()
    .map((head) => {
      const line = heads.filter(({ installation }) => installation === head.installation);
      const isReinstalled = head === line[0] && head !== heads[0];
      const during = minus(left, isReinstalled ? pastOf(head) : head.others);
      left = minus(left, during);
      const edits = getOrCreate(
        moves,
        head.installation,
        () => movesOf(store, line).slice(0, READ_MAX.moves) as Move[],
      );
      const [names, isLast] = [new DeviceNames({ edits }), head === line.at(-1)];
      /** The present name of a device in the branch's notes, prices and rules. */
      const nameOf = (name: string): string =>
        isLast ? name : (names.moveSince(name, head.whole?.lastMs ?? 0)?.to ?? name);
      return { ...head, during, edits, names, nameOf, isLast, isReinstalled };
    })
    .reverse();
}

/** A move since the first contact counts once the readings have moved too. Otherwise a site could hide events under another name. */
function movesOf(store: RecordStore, line: Head[]): Recorded<'move'>[] {
  const texts = (moves: object[]) => new Set(moves.map((move) => JSON.stringify(move)));
  const inOrder = (head: Head, doc: 'items' | 'kept') => store.list(head, doc, 'move').sort((a, b) => a.atMs - b.atMs);
  return line.flatMap((head, at) => {
    const [earlier, present] = [line[at - 1], texts(inOrder(head, 'items'))];
    const first = texts(earlier ? [] : store.list(head, 'kept', 'move', head.whole?.firstMs));
    const lost = earlier ? inOrder(earlier, 'items').filter((move) => !present.has(JSON.stringify(move))) : [];
    const atMs = (earlier?.whole?.lastMs ?? 0) + 1;
    const undone = lost.reverse().map(({ from, to, names }) => ({
      from: to,
      to: from,
      atMs,
      names: names.map(([own]): [string, string] => [own, from]),
    }));
    return [...undone, ...inOrder(head, 'kept')].filter(
      (move) => first.has(JSON.stringify(move)) || store.hasMoved(move.from, move.to),
    );
  });
}

/** The past keeps an earlier branch's prices. Outside `others`, a price that a user changes after a restore still applies. */
export function pricesOver(store: RecordStore): Price[] | undefined {
  let all: Price[] | undefined;
  for (const branch of branchesOf(store)) {
    const [own, first] = [
      store.list(branch, 'items', 'price').slice(0, READ_MAX.prices),
      store.list(branch, 'kept', 'price'),
    ];
    // Without the device, since a rename is no change.
    const slotOf = ({ quantity, metric, from }: Price): string => `${quantity} ${metric} ${from}`;
    const [now, then] = [own, first].map(
      (prices) =>
        new Map(Array.from(Map.groupBy(prices, slotOf), ([slot, some]) => [slot, some.map(priceText).sort().join()])),
    );
    const standing = (price: Price): Span[] =>
      branch.isReinstalled || (all && now?.get(slotOf(price)) === then?.get(slotOf(price)))
        ? pastOf(branch)
        : branch.others;
    all = [
      ...(all ?? []).map((price) => ({ ...price, during: within(price.during ?? ALWAYS, standing(price)) })),
      ...own.map((price) => ({
        ...price,
        device: price.device && branch.nameOf(price.device),
        during: minus(ALWAYS, standing(price)),
      })),
    ].filter(({ during }) => during.length > 0);
  }
  return all;
}
