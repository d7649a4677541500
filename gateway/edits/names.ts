import type { Edit, Move } from './log.ts';

const hubOf = (name: string): string => name.slice(0, name.indexOf('.') + 1);

/**
 * What a device name in an API request may refer to. `live`: a device that has reported or has a login. `stored`: also a device of which
 * only stored readings remain, so the request's handler must look in the store. `own`: the name that a device will log in or publish under,
 * which need not exist yet.
 */
export type NameUse = 'live' | 'stored' | 'own';

/** Maps the name under which a device publishes, its own name, to the name under which it is stored and shown. */
export class DeviceNames {
  readonly #log: { readonly edits: readonly Edit[] };
  #edits: readonly Edit[] | undefined;
  #moves: Move[] = [];
  #names = new Map<string, string>();
  #sources = new Set<string>();
  #present = new Map<string, string>();
  #replaced = new Map<string, number>();
  #merged = new Map<string, { own: string; atMs: number }[]>();

  constructor(log: { readonly edits: readonly Edit[] }) {
    this.#log = log;
  }

  /** Changes with each rename or merge. */
  get revision(): number {
    this.#refresh();
    return this.#moves.length;
  }

  /**
   * For each renamed device, the name that it publishes under (`own`) and the name that it is shown under. If two devices are shown under
   * one name, the one that got the name last comes first.
   */
  get renamed(): [own: string, name: string][] {
    this.#refresh();
    const rank = ([own, name]: [string, string]): number => Number(this.#present.get(name) !== own);
    return [...this.#names].filter(([own, name]) => own !== name).sort((one, other) => rank(one) - rank(other));
  }

  /** Maps each sensor that was replaced in a merge, but whose later readings stay under its name, to the time of the merge. */
  get replaced(): ReadonlyMap<string, number> {
    this.#refresh();
    return this.#replaced;
  }

  /**
   * The current name of the device that was last renamed or merged away from `former`. Undefined if there is none, or if a later rename or
   * merge has reused `former`.
   */
  successorOf(former: string): string | undefined {
    this.#refresh();
    let name = former;
    for (const { from, to } of this.#sources.has(former) ? this.#moves : [])
      if (from === name || from === former || to === former) name = to;
    if (name === former) return undefined;
    const present = this.#names.get(former) ?? former;
    return present === former ? name : present;
  }

  /** The current name of the device that publishes as `own`; undefined if it was never renamed or merged. */
  nameOf(own: string): string | undefined {
    this.#refresh();
    return this.#names.get(own);
  }

  /** The name that the device that publishes as `own` had at `atMs`. */
  nameAt(own: string, atMs: number): string {
    this.#refresh();
    const moves = this.#names.has(own) ? this.#moves.filter((move) => move.atMs <= atMs) : [];
    return moves.flatMap(({ names }) => names).findLast(([each]) => each === own)?.[1] ?? own;
  }

  /** The last rename or merge that moved the readings recorded under `name` at `atMs`; undefined if they are still under that name. */
  moveSince(name: string, atMs: number): Move | undefined {
    this.#refresh();
    let last: Move | undefined;
    for (const move of this.#sources.has(name) ? this.#moves : [])
      if (atMs < move.atMs && move.from === (last?.to ?? name)) last = move;
    return last;
  }

  /** The last rename or merge after `sinceMs` that gave a device this name. */
  moveOnto(name: string, sinceMs: number): Move | undefined {
    this.#refresh();
    return this.#moves.findLast(({ to, atMs }) => to === name && atMs > sinceMs);
  }

  /**
   * The own name for a device that a decoder has named, such as `zigbee.door`. It gets the suffix `-namesake` if an unrelated device was
   * renamed to that name (see `isBorrowed`). Otherwise the two would share their history and their command topic.
   */
  distinct(name: string): string {
    this.#refresh();
    if (this.#names.size === 0 || this.#names.has(name)) return name;
    const other = `${name.slice(0, 55)}-namesake`;
    // After a move without `eras`, both devices already share one history. That continues, since a site may rely on it to append a live
    // device's readings to imported ones.
    const isApart = this.isBorrowed(name) && this.moveOnto(name, -1)?.eras !== undefined;
    return isApart || this.#names.has(other) ? other : name;
  }

  /**
   * Whether a rename gave `name` to a device that publishes under a different account prefix (the part up to the first dot), as when `door`
   * is renamed to `zigbee.door`.
   */
  isBorrowed(name: string): boolean {
    const own = this.ownName(name);
    return own !== name && hubOf(own) !== hubOf(name);
  }

  /** The name in the topics and the login of the device that is shown as `name`. */
  ownName(name: string): string {
    this.#refresh();
    return this.#present.get(name) ?? name;
  }

  /** Like `ownName`, but with each own name of a sensor that several receivers hear and that was merged. `ownName` comes last. */
  ownNames(name: string): string[] {
    this.#refresh();
    const isPresent = ([own, given]: [string, string]): boolean => given === name && this.#names.get(own) === name;
    const move = this.#moves.findLast(({ names }) => names.some(isPresent));
    return move?.names.filter(isPresent).map(([own]) => own) ?? [name];
  }

  /** Whether the device that is shown as `name` has ever had another name. */
  isRenamed(name: string): boolean {
    this.#refresh();
    return this.#present.has(name);
  }

  /** The own names of the other devices that were merged with the one shown as `name` after `sinceMs`. */
  mergedWith(name: string, sinceMs: number): string[] {
    const holder = this.ownName(name);
    return this.#merged.get(name)?.flatMap(({ own, atMs }) => (own !== holder && atMs > sinceMs ? own : [])) ?? [];
  }

  #refresh(): void {
    const { edits } = this.#log;
    if (edits === this.#edits) return;
    this.#edits = edits;
    this.#moves = edits.filter((edit) => edit.kind !== 'delete');
    const given = this.#moves.flatMap(({ names }) => names);
    this.#names = new Map(given);
    // If the log gives one name to two devices, the later one holds it.
    this.#present = new Map(given.flatMap(([own, name]) => (this.#names.get(own) === name ? [[name, own]] : [])));
    this.#sources = new Set(this.#moves.map(({ from }) => from));
    [this.#merged, this.#replaced] = [new Map(), new Map()];
    const holders = new Map<string, string>();
    for (const { kind, from, to, names, atMs, untilMs } of this.#moves) {
      this.#replaced.delete(to);
      if (untilMs !== undefined) this.#replaced.set(from, atMs);
      const earlier = (name: string) => this.#merged.get(name) ?? [];
      const all = (name: string) => [...earlier(name), { own: holders.get(name) ?? name, atMs }];
      this.#merged.set(to, kind === 'merge' ? [from, to].flatMap(all) : earlier(from)).delete(from);
      if (names.length > 0) holders.delete(from);
      for (const [own, name] of names) holders.set(name, own);
    }
  }
}
