import { createHash, randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { type Authority, hasIssuerLeft, issuerOf, isVoid, keyIdOf, tokenIdOf } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import { BOARDS } from '../../../core/operations/boards.ts';
import type { Revocable } from '../../../core/operations/tokens.ts';
import {
  BOARD_LIMITS,
  type Board,
  type BoardItem,
  type BoardList,
  boardItemSchema,
  boardSchema,
} from '../../../core/protocol/boards.ts';
import { tieLinksToKey } from '../../../migrations/tokens.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import type { ReadOptions } from '../../cluster/coordination/index.ts';
import {
  Collection,
  type CollectionDeps,
  type Declaration,
  type NameChange,
  revisionOf,
  type Target,
} from '../../collections/index.ts';

const READ_TIMEOUT_MS = 2_000;

/** A pin belongs to a device, not to its name: to an account, until that is next removed. */
const pinSchema = z.object({
  item: boardItemSchema,
  ownName: z.string(),
  removal: z.number(),
  /** Simulated devices are removed without an account record. */
  isSimulated: z.boolean(),
});
type Pin = z.output<typeof pinSchema>;
type Stored = Omit<Board, 'pins' | 'revision'> & { pins: Pin[] };
type Link = Board['links'][number];
type Actor = Record<string, string>;

export const BOARD_RECORDS: Declaration<Stored> = {
  name: 'board',
  prefix: 'lattice/boards/v1/boards/',
  head: 'lattice/boards/v1/head',
  schema: boardSchema.omit({ revision: true }).extend({ pins: pinSchema.array() }),
  configurationOf: ({ name, units, pins }) => ({ name, units, items: pins.map(({ item }) => item) }),
  refs: ({ pins }) => pins.map(({ item }) => item),
  moveAct: BOARDS.pin.audit,
  moveDetails: (board, id) => ({ id, board: board?.name ?? '' }),
  // Drops the board's share links after a rollback, which may have revived a revoked link, and after `lattice site separate`, since the new
  // site must not accept the original site's links.
  restored: (board, cause) => (cause === 'restore' ? board : { ...board, links: [] }),
  isSaved: true,
};

export interface BoardsOptions extends CollectionDeps {
  authority: Authority;
  devices: {
    ownName(device: string): string;
    /** Changes each time that the account is removed. */
    removalOf(ownName: string): number;
    /**
     * Looks up a device of a site that is connected to this hub; undefined if the site lists no account for it. `ownName` is its login
     * name, which a rename does not change, and `merged` has the login names of the devices that were merged into it.
     */
    atSite(site: string, device: string): { ownName: string; removal: number; merged: string[] } | undefined;
    isFormerName(device: string): boolean;
    isSimulated(device: string): boolean;
  };
}

/** The boards in the KV store. Each change commits with its audit entry, and throws BOARD_UNKNOWN or BOARD_INVALID. */
export class Boards {
  readonly records: Collection<Stored>;
  readonly #options: BoardsOptions;

  constructor(options: BoardsOptions) {
    this.#options = options;
    this.records = new Collection({ ...BOARD_RECORDS, moved: (board, change) => this.#moved(board, change) }, options);
  }

  async list(isLocal = false): Promise<BoardList> {
    const consistency = isLocal ? 'serializable' : 'linearizable';
    const { records, revision } = await this.records.read({ consistency, timeoutMs: READ_TIMEOUT_MS });
    const viewOf = (pin: Pin) => ({ item: pin.item, isRemoved: !this.#isCurrent(pin) });
    const boards = [...records.values()].map((board) => ({
      ...board,
      pins: board.pins.map(viewOf),
      links: this.#linksOf(board),
      revision: revisionOf(board, BOARD_RECORDS),
    }));
    return { revision, boards: boards.sort((a, b) => a.name.localeCompare(b.name)) };
  }

  async add(
    { name, item, pins = [], units, replace }: Output<typeof BOARDS.add, 'body'>,
    actor: Actor,
    revision?: string,
  ): Promise<{ id: string }> {
    const known = [...(await this.records.read()).records.values()].find((each) => each.name === name);
    if (known && !replace) throw new LatticeError('BOARD_INVALID', `A board named ${name} exists.`);
    const board: Stored = { id: known?.id ?? randomBytes(6).toString('hex'), name, units, pins: [], links: [] };
    for (const pin of item ? [{ item, isRemoved: false }, ...pins] : pins) {
      // A removed device's pin must not pass to the next device of that name.
      const kept = pin.isRemoved ? known?.pins[indexOf(known.pins, pin.item)] : undefined;
      board.pins = withPin(board.pins, kept ?? this.#newPin(pin.item));
    }
    const details = {
      ...item,
      ...(pins[0] && { pins: pins.map((pin) => pin.item) }),
      ...(units && { units }),
      ...actor,
    };
    const next = (old: Stored): Stored => ({ ...old, units, pins: board.pins });
    await this.#change({ id: board.id, revision }, BOARDS.add.audit, details, next, board);
    return { id: board.id };
  }

  /** The items as a board would list them. Throws BOARD_INVALID. */
  checked(items: BoardItem[]): BoardItem[] {
    return items.reduce((pins: Pin[], item) => withPin(pins, this.#newPin(item)), []).map(({ item }) => item);
  }

  rename(target: Target, name: string, actor: Actor): Promise<void> {
    return this.#change(target, BOARDS.rename.audit, { name, ...actor }, (board) => ({ ...board, name }));
  }

  setUnits(target: Target, units: Board['units'], actor: Actor): Promise<void> {
    return this.#change(target, BOARDS.units.audit, { units: units ?? null, ...actor }, (board) => ({
      ...board,
      units,
    }));
  }

  remove(target: Target, actor: Actor): Promise<void> {
    return this.#change(target, BOARDS.remove.audit, actor, () => undefined);
  }

  async pin(target: Target, item: BoardItem, actor: Actor): Promise<void> {
    const pin = this.#newPin(item);
    return this.#changePins(target, BOARDS.pin.audit, { ...item, ...actor }, (pins) => withPin(pins, pin));
  }

  unpin(target: Target, item: BoardItem, actor: Actor): Promise<void> {
    return this.#changePins(target, BOARDS.unpin.audit, { ...item, ...actor }, (pins) => without(pins, item));
  }

  move(target: Target, item: BoardItem, position: number, actor: Actor): Promise<void> {
    return this.#changePins(target, BOARDS.move.audit, { ...item, position, ...actor }, (pins) => {
      const pin = pins[indexOf(pins, item)];
      if (pin === undefined) throw new LatticeError('BOARD_UNKNOWN', 'This item is no longer on the board.');
      return without(pins, item).toSpliced(position, 0, pin);
    });
  }

  /** The secret has 192 random bits, so its hash needs no salt and gives a reader of the KV store nothing. */
  async link(id: string, name: string, actor: Actor): Promise<{ secret: string }> {
    const secret = randomBytes(24).toString('base64url');
    const hash = createHash('sha256').update(secret).digest('hex');
    const issuer = issuerOf(actor['by'] ?? '', this.#options.authority);
    const createdAtMs = Math.max(Math.round(this.#options.clock.wallMs()), issuer.byMs);
    const link = { hash, name, ...issuer, createdAtMs };
    const next = (board: Stored): Stored => ({ ...board, links: [...this.#linksOf(board), link] });
    await this.#change({ id }, BOARDS.link.audit, { name, hash, ...actor }, next);
    return { secret };
  }

  async tokens(read: ReadOptions): Promise<Revocable[]> {
    return [...(await this.records.read(read)).records.values()].flatMap((board) =>
      this.#linksOf(board).map(({ hash, name, by }) => ({
        id: tokenIdOf(hash),
        kind: 'link',
        subject: `${board.name}: ${name}`,
        by,
        revoke: (actor: Actor) => this.revoke(board.id, hash, actor),
      })),
    );
  }

  /** Notes a link's first use. From then on it outlasts its issuer's password, so that a new one does not blank a wall tablet. */
  async open(id: string, hash: string, authority: Authority): Promise<void> {
    await this.#changeLinks(id, (link) =>
      link.hash === hash && works(link, authority) ? { ...link, byMs: undefined, loginId: undefined } : link,
    );
  }

  async adoptLinks(): Promise<void> {
    const keyId = keyIdOf(this.#options.authority.keys.siteKey);
    await tieLinksToKey((await this.records.read()).records.values(), keyId, (id, next) => this.#changeLinks(id, next));
  }

  revoke(id: string, hash: string, actor: Actor): Promise<void> {
    return this.#change({ id }, BOARDS.revoke.audit, { hash, ...actor }, (board) => {
      const links = board.links.filter((link) => link.hash !== hash);
      if (links.length < board.links.length) return { ...board, links };
      throw new LatticeError('BOARD_UNKNOWN', 'The board has no such link.');
    });
  }

  #linksOf({ links }: Stored): Link[] {
    return links.filter((link) => works(link, this.#options.authority));
  }

  #changeLinks(id: string, next: (link: Link) => Link): Promise<unknown> {
    return this.records.transact(async (draft) => {
      const board = await draft.get(id);
      if (board) draft.set(id, { ...board, links: board.links.map(next) });
    });
  }

  /** Makes pins follow a renamed or merged device, but not those of a removed device of either name. Idempotent. */
  #moved(board: Stored, { kind, from, to, site }: NameChange): Stored {
    const follows = ({ item, ownName, removal }: Pin): boolean =>
      item.site === site &&
      (site
        ? item.device === from
        : [from, to].includes(item.device) && this.#options.devices.removalOf(ownName) === removal);
    const moved = (pins: Pin[]): Pin[] =>
      pins.reduce((result: Pin[], pin) => {
        if (!follows(pin)) return indexOf(result, pin.item) < 0 ? withPin(result, pin) : result;
        // For a connected site's device, changes the name without looking up the account, since the hub may not know the new name yet.
        if (site) return withPin(result, { ...pin, item: { ...pin.item, device: to } });
        return withPin(result, { ...this.#pinOf({ ...pin.item, device: to }), isSimulated: pin.isSimulated });
      }, []);
    return kind === 'device' && board.pins.some(follows) ? { ...board, pins: moved(board.pins) } : board;
  }

  #isCurrent(pin: Pin): boolean {
    const { item, ownName, removal } = pin;
    if (!item.site) return isDeepStrictEqual(pin, this.#pinOf(item));
    const account = this.#options.devices.atSite(item.site, item.device);
    return account?.ownName === ownName ? account.removal === removal : account?.merged.includes(ownName) === true;
  }

  #pinOf(item: BoardItem): Pin {
    const { devices } = this.#options;
    const ownName = devices.ownName(item.device);
    return { item, ownName, removal: devices.removalOf(ownName), isSimulated: devices.isSimulated(item.device) };
  }

  #newPin(item: BoardItem): Pin {
    const { devices } = this.#options;
    const account = item.site && devices.atSite(item.site, item.device);
    if (account) return { item, ownName: account.ownName, removal: account.removal, isSimulated: false };
    // A pin of a device that does not exist yet goes to the first that gets the name.
    if (!item.site && !devices.isFormerName(item.device)) return this.#pinOf(item);
    throw new LatticeError('BOARD_INVALID', `There is no device named ${item.device}.`);
  }

  #changePins(target: Target, act: string, details: Act['details'], next: (pins: Pin[]) => Pin[]): Promise<void> {
    return this.#change(target, act, details, (board) => ({ ...board, pins: next(board.pins) }));
  }

  /** Applies `next` to the latest board, so that two operators' changes both take effect. Undefined deletes the board. */
  async #change(
    target: Target,
    act: string,
    details: Act['details'],
    next: (board: Stored) => Stored | undefined,
    created?: Stored,
  ): Promise<void> {
    await this.records.change(target, undefined, async (before = created, draft) => {
      if (before === undefined) throw new LatticeError('BOARD_UNKNOWN', 'This board does not exist.');
      draft.act = { act, details: { id: target.id, board: before.name, ...details } };
      const after = next(before);
      if (after !== undefined) assertValid(after, [...(await draft.all()).values()]);
      return after;
    });
  }
}

function works(link: Link, authority: Authority): boolean {
  if (link.byMs !== undefined) return !isVoid(link, link.createdAtMs, authority);
  if (hasIssuerLeft(link.by, link.createdAtMs, authority)) return false;
  return link.keyId === undefined || link.keyId === keyIdOf(authority.keys.siteKey);
}

const indexOf = (pins: Pin[], item: BoardItem): number => pins.findIndex((pin) => isDeepStrictEqual(pin.item, item));
const without = (pins: Pin[], item: BoardItem): Pin[] => pins.filter((pin) => !isDeepStrictEqual(pin.item, item));

/** Appends the pin, or replaces that of the same item. */
function withPin(pins: Pin[], pin: Pin): Pin[] {
  const at = indexOf(pins, pin.item);
  return at < 0 ? [...pins, pin] : pins.with(at, pin);
}

function assertValid({ id, name, pins, links }: Stored, boards: Stored[]): void {
  const others = boards.filter((other) => other.id !== id);
  const fault =
    (others.some((other) => other.name.toLowerCase() === name.toLowerCase()) && `A board named ${name} exists.`) ||
    (others.length >= BOARD_LIMITS.boards && `A site can have at most ${BOARD_LIMITS.boards} boards.`) ||
    (pins.length > BOARD_LIMITS.pins && `A board can have at most ${BOARD_LIMITS.pins} pins.`) ||
    (links.length > BOARD_LIMITS.links && `A board can have at most ${BOARD_LIMITS.links} links.`);
  if (fault) throw new LatticeError('BOARD_INVALID', fault);
}
