import { z } from 'zod';
import { isSame, type Json, type ShadowState } from '../../../core/protocol/index.ts';
import { AwMap, type MvRegister, type SharedState } from '../../cluster/crdt/index.ts';
import { type Desired, desiredOf } from '../desired-config/index.ts';
import type { Waiting } from './view.ts';

/*
 * Layout of a shadow in the shared state, one document per `site/device`:
 *
 *    agreed             the committed desired state; of concurrent values the highest version wins
 *    waiting/{setting}  a value desired without a quorum (multi-value register)
 *    reported/{setting} the reported value, written by the device's owner (last-writer-wins register)
 */

export const SHADOWS = 'shadow';
const AGREED = 'agreed';
const WAITING = 'waiting';
const REPORTED = 'reported';

export function isWaitingPlace(leaf: string): boolean {
  return leaf.startsWith(`~${WAITING}`);
}

export interface Reported {
  state: ShadowState;
  changedMs: Record<string, number>;
}

/** Reads and writes device shadows in the CRDT state. Writes may throw STATE_FULL or STATE_VALUE_INVALID. */
export class ShadowRecords {
  readonly #shared: Pick<SharedState, 'doc' | 'state'>;

  constructor(shared: Pick<SharedState, 'doc' | 'state'>) {
    this.#shared = shared;
  }

  *keys(site: string): Generator<string> {
    for (const { key } of this.#shared.state.docs(SHADOWS)) if (key.startsWith(`${site}/`)) yield key;
  }

  agreed(key: string): Desired | undefined {
    const told = this.#map(key)
      .multiValue(AGREED)
      .values()
      .map(({ value }) => desiredOf(value));
    return told.reduce((newest, one) => ((one?.version ?? 0) > (newest?.version ?? 0) ? one : newest), undefined);
  }

  /** Copies a committed desired state into the CRDT state, unless that has the same or a newer version. */
  noteAgreed(key: string, desired: Desired | undefined): void {
    if (desired === undefined || desired.version <= (this.agreed(key)?.version ?? 0)) return;
    this.#map(key)
      .multiValue(AGREED)
      .set(desired as unknown as Json);
  }

  waiting(key: string): ReadonlyMap<string, Waiting[]> {
    const map = this.#map(key).map(WAITING);
    const found = new Map<string, Waiting[]>();
    for (const setting of map.keys()) found.set(setting, writtenAt(map.multiValue(setting)));
    return found;
  }

  /** Records a setting requested without a quorum, replacing all of its pending values that this gateway knows. */
  wait(key: string, setting: string, write: Pick<Waiting, 'value' | 'base' | 'by'>): void {
    this.#map(key)
      .map(WAITING)
      .multiValue(setting)
      .set({ ...write });
  }

  /** Clears a setting's pending values, unless one has arrived that is not in `seen`. */
  settle(key: string, setting: string, seen: readonly Waiting[] | undefined): void {
    const register = this.#map(key).map(WAITING).multiValue(setting);
    const now = writtenAt(register);
    const isKnown = (one: Waiting): boolean =>
      (seen ?? []).some(({ gateway, atMs }) => gateway === one.gateway && atMs === one.atMs);
    if (now.every(isKnown)) register.clear();
  }

  reported(key: string): Reported {
    const map = this.#map(key).map(REPORTED);
    const state: [string, Json][] = [];
    const changedMs: [string, number][] = [];
    for (const setting of map.keys()) {
      const { value, stampMs } = map.register(setting);
      if (value === undefined || stampMs === undefined) continue;
      state.push([setting, value as Json]);
      changedMs.push([setting, stampMs]);
    }
    return { state: Object.fromEntries(state), changedMs: Object.fromEntries(changedMs) };
  }

  /** Writes only the settings that have changed. */
  report(key: string, before: ShadowState, after: ShadowState): void {
    const map = this.#map(key).map(REPORTED);
    for (const [setting, value] of Object.entries(after)) {
      if (!isSame(before[setting], value)) map.register(setting).set(value);
    }
    for (const setting of Object.keys(before)) if (!Object.hasOwn(after, setting)) map.register(setting).clear();
  }

  #map(key: string): AwMap {
    return new AwMap(this.#shared.doc(SHADOWS, key));
  }
}

/** The schema of a pending setting. It is validated on reading, since a gateway of another version may have written it. */
const writtenSchema = z.object({ value: z.json(), base: z.number(), by: z.string() });

function writtenAt(register: MvRegister): Waiting[] {
  return register.values().flatMap(({ value, replica, stampMs }) => {
    const written = writtenSchema.safeParse(value).data;
    // A replica is named site/gateway~incarnation.
    return written === undefined ? [] : [{ ...written, gateway: replica.replace(/~.*$/, ''), atMs: stampMs }];
  });
}
