import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Field, ScanRange, ScanRow } from '../../engine/index.ts';
import type { Aggregation, Computed } from '../computed.ts';
import { TIME_MIN_NS } from '../plan/index.ts';
import { PAGE_ROWS, Reader, withReader } from '../reader.ts';
import { type FoldRange, type Grid, windowAt } from '../vector/index.ts';
import { type ViewContext, withLevels } from './catalogue.ts';
import type { Facts } from './sensor-list.ts';
import type { SeriesOf } from './series.ts';
import { type Figure, Summaries } from './summaries.ts';
import { tiersOf } from './tiers.ts';
import { Values } from './values.ts';

type Series = SeriesOf<Facts>;

const FUNCTIONS = ['last', 'min', 'max'] as const;
/** How long after its last reading a state is still shown, if its device is gone or was only imported. */
const HISTORY_HOLD_NS = 30n * 86_400_000_000_000n;

const earlier = (a: bigint, b: bigint): bigint => (a < b ? a : b);

/** Computes the view `lattice_state`, in which a state such as a door's keeps its value until the next reading, or else until now. */
export class States implements Computed<Series> {
  readonly #context: ViewContext;
  readonly #values: Values;

  constructor(context: ViewContext) {
    this.#context = context;
    this.#values = new Values(context);
  }

  page(series: Series, fields: readonly Field[], range: ScanRange): Promise<ScanRow[]> {
    if (!this.#context.hasCalls) return this.#values.page(series, fields, range);
    const advice = 'with no condition on "value"; "lattice_value" has its readings';
    throw new LatticeError('QUERY_UNSUPPORTED', `a held state gives only mean, ${FUNCTIONS.join(', ')}, ${advice}`);
  }

  last(series: Series, { fromNs, toNs }: FoldRange) {
    const isEndless = series.sensor.isLive || fromNs < TIME_MIN_NS + HISTORY_HOLD_NS;
    return this.#values.last(series, { fromNs: isEndless ? TIME_MIN_NS : fromNs - HISTORY_HOLD_NS, toNs });
  }

  completeSince(series: Series, range: FoldRange): Promise<bigint | undefined> {
    return this.#values.completeSince(series, range);
  }

  async fold(all: readonly Series[], { calls, grid, range }: Aggregation): Promise<Figure[][] | undefined> {
    const names = FUNCTIONS.filter((name) => name === 'last' || calls.some((call) => call.name === name));
    if (!calls.every((call) => call.name === 'mean' || names.some((name) => name === call.name))) return undefined;
    const { nowNs } = this.#context;
    const [first, last] = [windowAt(grid, range.fromNs), windowAt(grid, earlier(range.toNs, nowNs))];
    return withReader(this.#context, async (reader) => {
      const summaries = new Summaries(reader);
      for (const series of all) {
        if (calls.some(({ name }) => name === 'mean')) await this.#addDurations(summaries, series, grid, range);
        if (calls.every(({ name }) => name === 'mean')) continue;
        const found = await this.#values.summarize([series], names, { grid, range, isFinest: all.length > 1 });
        const before = await this.#before(series, range.fromNs);
        const changes = [...(before ? [{ ...before, window: first - 1 }] : []), ...(found[0] ?? [])];
        changes.sort((a, b) => a.window - b.window);
        const held: Figure[] = [];
        // Carry each state forward up to and including the window of the next reading, since that window still begins in the earlier state.
        for (const [at, { window: from, value, timeNs = 0n }] of changes.entries()) {
          const limit = series.sensor.isLive ? last : windowAt(grid, timeNs + HISTORY_HOLD_NS);
          const to = Math.min(changes[at + 1]?.window ?? last, limit);
          reader.assertRoom(held.length + to - from);
          for (let window = from + 1; window <= to; window++) held.push({ window, value, timeNs });
        }
        for (const [at, name] of names.entries()) summaries.add(name, held.concat(found[at] ?? []));
      }
      return calls.map(({ name }) => summaries.results(name).map(({ window, value }) => ({ window, value })));
    });
  }

  /** Weights each state by how long it held, so that a window's mean is a share of the time in which the state is known. */
  async #addDurations(summaries: Summaries, series: Series, grid: Grid | undefined, range: FoldRange): Promise<void> {
    const toNs = earlier(range.toNs, this.#context.nowNs);
    let [state, atNs] = [await this.#before(series, range.fromNs), range.fromNs];
    const holdUntil = (nextNs: bigint): void => {
      const endNs = !state || series.sensor.isLive ? nextNs : earlier(nextNs, state.timeNs + HISTORY_HOLD_NS);
      while (state && atNs < endNs) {
        const window = windowAt(grid, atNs);
        const heldNs = (grid ? earlier(endNs, BigInt(window + 1) * grid.lengthNs + grid.offsetNs) : endNs) - atNs;
        summaries.add('sum', [{ window, value: state.value * Number(heldNs) }]);
        summaries.add('count', [{ window, value: Number(heldNs) }]);
        atNs += heldNs;
      }
      atNs = nextNs;
    };
    const reader = new Reader(this.#context);
    for (let { fromNs } = range; ; fromNs = atNs + 1n) {
      const rows = await this.#values.page(series, [], { fromNs, toNs, descending: false, rowsMax: PAGE_ROWS });
      for (const [timeNs, value] of rows) {
        holdUntil(timeNs);
        state = { timeNs, value: Number(value) };
      }
      await reader.passed(rows.length);
      if (rows.length < PAGE_ROWS) return holdUntil(toNs + 1n);
    }
  }

  /** The state at the start of a range. If the range starts inside a rollup's bucket, it is that bucket's last state. */
  async #before(series: Series, fromNs: bigint) {
    if (fromNs === TIME_MIN_NS || fromNs > this.#context.nowNs) return undefined;
    const [tier] = await tiersOf(this.#context, withLevels(this.#context, series.sensor), { fromNs, toNs: fromNs }, {});
    const cut = tier && tier.range.fromNs < fromNs ? await this.#values.last(series, tier.range) : undefined;
    return cut ?? this.last(series, { fromNs, toNs: fromNs - 1n });
  }
}
