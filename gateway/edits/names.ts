import type { Edit, Move } from './log.ts';

/** Maps the name under which a device publishes, its own name, to the name under which it is stored and shown. */
export class DeviceNames {
  readonly #log: { readonly edits: readonly Edit[] };
  #edits: readonly Edit[] | undefined;
  #moves: Move[] = [];
  #names = new Map<string, string>();
  #sources = new Set<string>();
  #present = new Map<string, string>();

  constructor(log: { readonly edits: readonly Edit[] }) {
    this.#log = log;
  }

  /** Changes with each rename or merge. */
  get revision(): number {
    this.#refresh();
    return this.#moves.length;
  }

  /** Each own name that differs from the present name, with that name. */
  get renamed(): [own: string, name: string][] {
    this.#refresh();
    return [...this.#names].filter(([own, name]) => own !== name);
  }

  /**
   * The name for a message that was received at `receivedMs`; undefined if the device's messages never had another name. A
   * message from before a move follows the history of that time, so that one which is read late is not left behind.
   */
  nameOf(own: string, receivedMs = Number.POSITIVE_INFINITY): string | undefined {
    this.#refresh();
    if (!this.#sources.has(own)) return undefined;
    let name = own;
    for (const { atMs, from, to, names } of this.#moves) {
      if (receivedMs >= atMs) name = names.find(([each]) => each === own)?.[1] ?? name;
      else if (name === from) name = to;
    }
    return name === own && !this.#names.has(own) ? undefined : name;
  }

  /** The name in the topics and the login of the device that is shown as `name`. */
  ownName(name: string): string {
    this.#refresh();
    return this.#present.get(name) ?? name;
  }

  /** Whether the device that is shown as `name` has ever had another name. */
  isRenamed(name: string): boolean {
    this.#refresh();
    return this.#present.has(name);
  }

  #refresh(): void {
    const { edits } = this.#log;
    if (edits === this.#edits) return;
    this.#edits = edits;
    this.#moves = edits.filter((edit) => edit.kind !== 'delete');
    this.#names = new Map(this.#moves.flatMap(({ names }) => names));
    this.#present = new Map([...this.#names].map(([own, name]) => [name, own]));
    this.#sources = new Set([...this.#names.keys(), ...this.#moves.map(({ from }) => from)]);
  }
}
