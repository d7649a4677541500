import { DAY_MS } from '../../../../core/base/time/units.ts';
import { msOf } from '../../../../core/history/index.ts';
import type { HubDeletion } from '../../../../core/operations/hub.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { Needs, Services } from '../../../wiring/index.ts';

export const KEEP_MS = 30 * DAY_MS;
const COLLECTION = 'hub-deletions';
const NAMES_MAX = 100;

export interface Deletion extends HubDeletion {
  /** A hash of the edit's id. */
  edit?: number;
  /** The devices, and the names that they have had since. */
  names: string[];
  /**
   * The deletion's time range. Set only if the hub skipped hours that may also hold readings from another installation of the site. For
   * those hours, the site lists the readings to delete one by one.
   */
  range?: [fromMs: number, toMs: number];
  /** An edit may be applied in several time ranges. These are the start times of the ranges that have been copied. */
  parts?: number[];
  /** Whether the hub has finished copying the deleted values, which an undo needs. */
  isKept?: boolean;
  /** The number of readings in the deletion's last audit entry, or `open` if the entry was written before that number was final. */
  audited?: number | 'open';
  isExpired?: boolean;
}

export const deviceOf = ({ tags }: Point): string => tags['device'] as string;
export const fewNames = (all: string[]): string[] => (new Set(all).size > NAMES_MAX ? ['*'] : [...new Set(all)]);
export const concerns = ({ names }: Deletion, device: string): boolean => names.includes(device) || names.includes('*');
export const includes = (deletion: Deletion, point: Point): boolean =>
  concerns(deletion, deviceOf(point)) && deletion.spans.some(([from, to]) => msOf(point) >= from && msOf(point) < to);

/**
 * The list of deletions, in the CRDT state. Each property of a deletion is merged separately, so that a node that updates one property
 * cannot overwrite the `state` that a concurrent undo has set.
 */
export class Records {
  readonly stop: () => void;
  readonly #shared: Services['state']['shared'];
  readonly #cache = new Map<string, Deletion[]>();

  constructor({ state: { shared } }: Needs<'state'>) {
    this.#shared = shared;
    this.stop = shared.state.onChange(({ collection, key }) => collection === COLLECTION && this.#cache.delete(key));
  }

  /** Oldest first. */
  of(site: string): Deletion[] {
    return this.#cache.getOrInsertComputed(site, () => {
      const all = new Map<string, Deletion>();
      for (const { leaf, value } of this.#shared.state.doc(COLLECTION, site)?.leaves() ?? []) {
        const [id = '', name = ''] = leaf.slice(1).split('-');
        if (value !== undefined) all.set(id, { ...all.get(id), [name]: value } as Deletion);
      }
      return [...all.values()].filter(({ id }) => id).sort((a, b) => a.atMs - b.atMs);
    });
  }

  undone(site: string): Deletion[] {
    return this.of(site).filter(({ state }) => state !== 'kept');
  }

  update(deletion: Deletion, changes: Partial<Deletion>): void {
    Object.assign(deletion, changes);
    for (const [name, value] of Object.entries(changes))
      this.#shared.write({ collection: COLLECTION, key: deletion.site, leaf: `=${deletion.id}-${name}` }, value);
  }

  remove({ site, id, ...rest }: Deletion): void {
    for (const name of ['id', 'site', ...Object.keys(rest)])
      this.#shared.write({ collection: COLLECTION, key: site, leaf: `=${id}-${name}` }, undefined);
  }

  async saved(): Promise<void> {
    await this.#shared.flushed(10_000);
    await this.#shared.replicated(10_000);
  }
}
