import type { Declarations } from './declarations.ts';
import type { RoutedMessage } from './decoder.ts';

/*
 * A bridge publishes each device under a name that its user can change, and also gives an id, such as an IEEE address. A device is stored
 * under the first name that its id had, or under its id if another device has had that name.
 *
 * Each id has the declaration `identity`. Each name has `id`, its last holder, which stays so that the name is never stored twice.
 */

/** The limit on one bridge's ids and names together. Beyond it, further devices go by their names. */
const ENTRIES_MAX = 16_384;

export interface Identity {
  id: string;
  /** The name that it is stored under. */
  device: string;
  /** Its name at the bridge. A removed device has none. */
  name?: string;
  /** Whether `name` has ever differed from `device`. */
  isRenamed?: true;
}

export class Identities {
  readonly #declared: Declarations;

  constructor({ key, declared, declaredFor }: RoutedMessage) {
    this.#declared = declaredFor?.(`${key}/#`) ?? declared;
  }

  withId(id: string): Identity | undefined {
    return this.#declared.of(id).get('identity');
  }

  named(name: string): Identity | undefined {
    const id = this.#holderOf(name);
    const identity = id === undefined ? undefined : this.withId(id);
    return identity?.name === name ? identity : undefined;
  }

  /** The stored name of a sender without an id, such as a group. It differs from that of a device that once had the name. */
  unidentified(name: string): string {
    return this.#holderOf(name) === undefined ? name : `${name}-other`;
  }

  /** Records the present name of `id`. A new id continues the stored name `continued`, if given. */
  note(id: string, name: string, continued?: string): Identity | undefined {
    const known = this.withId(id);
    const isFull = this.#declared.devices.size >= ENTRIES_MAX;
    if (known === undefined && isFull) return undefined;
    const device = known?.device ?? continued ?? ((this.#holderOf(name) ?? id) === id ? name : id);
    const identity: Identity = { id, device, name, ...((known?.isRenamed || name !== device) && { isRenamed: true }) };
    try {
      this.#declared.of(id).set('identity', identity);
      if (!isFull || this.#holderOf(name) !== undefined) this.#declared.of(name).set('id', id);
      if (continued !== undefined && this.#holderOf(continued) === undefined)
        this.#declared.of(continued).set('id', id);
    } catch {
      // Ignore a full decoder state store, so that the reading is still stored.
    }
    return identity;
  }

  /** Like `note`, for ids that can change too: a new id under a name in use continues that name's device. */
  noteEither(id: string, name: string): Identity | undefined {
    const former = this.withId(id) === undefined ? this.named(name) : undefined;
    const identity = this.note(id, name, former?.device);
    if (former && identity) this.forget(former.id);
    return identity ?? former;
  }

  forget(id: string): void {
    this.#declared.of(id).set('identity', undefined);
  }

  /** Marks all other devices as removed, one per step. They keep their stored names in case they return, unless room is short. */
  *keepOnly(ids: ReadonlySet<string | undefined>): Generator<never[]> {
    const isCrowded = this.#declared.devices.size > 0.75 * ENTRIES_MAX;
    for (const key of [...this.#declared.devices].filter((each) => !ids.has(each))) {
      const [own, known] = [this.#declared.of(key), this.withId(key)];
      if (known?.name !== undefined) own.set('identity', { id: key, device: known.device, isRenamed: true });
      else if (isCrowded && !ids.has(this.#holderOf(key))) for (const name of ['identity', 'id']) own.delete(name, 0);
      yield [];
    }
  }

  #holderOf(name: string): string | undefined {
    return this.#declared.of(name).get('id');
  }
}
