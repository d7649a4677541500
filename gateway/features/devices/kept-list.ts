import type { Sees } from '../../../core/auth/index.ts';
import type { Timer } from '../../../core/base/time/index.ts';
import type { DeviceQuery } from '../../../core/operations/device-view.ts';
import { displayNameOf } from '../../../core/protocol/devices/listing.ts';
import type { Needs } from '../../wiring/index.ts';
import { selected } from './filter.ts';
import type { DeviceView, Row } from './view.ts';

/** Fewer devices are listed afresh for each request. */
export const KEPT_FROM_DEVICES = 2_000;
/** The rows are shared for this long, and the order is remembered for this long after its last use. */
const KEPT_MS = { rows: 15_000, order: 60_000 };

type Given = Needs<'alerts' | 'authenticator' | 'devices' | 'features' | 'state'>;

interface Kept {
  rows: Row[];
  /** The indexes of `rows` in each order that was asked for. */
  orders: Map<string, Promise<number[]>>;
}

const sortsAlike = (one: Row, other: Row | undefined): boolean =>
  one.device === other?.device &&
  displayNameOf(one) === displayNameOf(other) &&
  (one.location || one.meta?.area) === (other.location || other.meta?.area);

/**
 * A fleet's sorted rows, shared by the clients that poll. Listing and sorting 50,000 devices takes most of a second, but their names and
 * locations rarely change. The rows only select a page's devices, whose views are then built afresh.
 */
export class KeptList {
  readonly #site: Given;
  readonly #view: DeviceView;
  #kept: Promise<Kept> | undefined;
  #dueMs = 0;
  #expiry: Timer | undefined;

  constructor(site: Given, view: DeviceView) {
    [this.#site, this.#view] = [site, view];
    site.devices.labels.onChange(() => (this.#dueMs = 0));
  }

  /** Whether the query's result depends only on what rarely changes. */
  serves({ imported, sort = 'id', state, battery, where }: DeviceQuery): boolean {
    const isStable = ['id', 'name', 'location'].includes(sort) && (state ?? battery ?? where) === undefined;
    const size = Math.max(this.#site.state.shared.sizes.docs, this.#site.authenticator.directory.records.size);
    return imported === 'cached' && isStable && size >= KEPT_FROM_DEVICES;
  }

  /** The rows of this site that pass the query, in its order. The search does not cover secret attributes. */
  async selected(query: DeviceQuery, sees: Sees | undefined): Promise<Row[]> {
    const { sort, order } = query;
    const { rows, orders } = await this.#current();
    const indexes = await orders.getOrInsertComputed(`${sort} ${order}`, async () => {
      const indexOf = new Map(rows.map((row, at) => [row, at]));
      return (await selected(this.#site, rows, { sort, order })).map((row) => indexOf.get(row) as number);
    });
    const sorted = indexes.map((at) => rows[at] as Row).filter(({ device }) => sees?.(device) !== false);
    return selected(this.#site, sorted, query, sees, true);
  }

  /** Call when a device was renamed or removed, and before stopping. */
  forget(): void {
    this.#expiry?.cancel();
    this.#kept = undefined;
  }

  #current(): Promise<Kept> {
    const { clock, config } = this.#site;
    const before = this.#kept;
    this.#expiry?.cancel();
    this.#expiry = clock.setTimer(KEPT_MS.order, () => this.forget());
    if (before && clock.monotonicMs() < this.#dueMs) return before;
    this.#dueMs = clock.monotonicMs() + KEPT_MS.rows;
    const listed = this.#view.rows({ imported: 'cached' }, { sees: undefined, isOperator: false }, config.site);
    this.#kept = Promise.all([listed, before]).then(([{ rows }, old]) => {
      const isAlike = rows.length === old?.rows.length && rows.every((row, at) => sortsAlike(row, old.rows[at]));
      return { rows, orders: isAlike ? old.orders : new Map() };
    });
    this.#kept.catch(() => this.forget());
    return this.#kept;
  }
}
