import { LatticeError } from '../../../../core/base/errors/index.ts';
import { DAY_MS, HOUR_MS, inBuckets, type Span } from '../../../../core/base/time/index.ts';
import { outputOf, type StoreConfig, type StoreDeps } from '../../../../core/clients/store-client/index.ts';
import {
  ALL_TIME,
  applyEdits,
  isWholeReading,
  msOf,
  type PointEdit,
  selectsField,
  selectsValue,
} from '../../../../core/history/index.ts';
import { MEASUREMENTS, type Point, ROLLUP_BUCKET_MS, type RollupLevel } from '../../../../core/protocol/index.ts';
import { Archive, clauseOf, type Series } from '../../../archive/archive.ts';
import { type Edit, editedStores, levelsIn } from '../../../edits/index.ts';
import { EmbeddedStoreClient } from '../../../outputs/index.ts';
import { removePoints } from '../../../pipeline/retime/index.ts';
import { ALWAYS, assertStored, type Editor, STAGED } from './editor.ts';
import { victoriaEditor } from './victoria-editor.ts';

type Deletion = Extract<PointEdit, { kind: 'delete' }>;

/** Creates an `Editor` for each database that supports deletion, among the hub's main stores and its extra outputs (`config.copies`). */
export function editorsOf(config: { store: StoreConfig; copies: readonly StoreConfig[] }, deps: StoreDeps): Editor[] {
  return editedStores(config, deps).flatMap((store): Editor | [] => {
    const { deletes, language } = outputOf(store.config);
    if (language === 'metricsql') return victoriaEditor(store.config, deps);
    if (!deletes) return [];
    const { client } = store;
    const isInfluxQl = client instanceof EmbeddedStoreClient;
    const influx =
      isInfluxQl && deletes === 'readings' ? new InfluxValues(client, new Archive(store.config, deps)) : undefined;
    return {
      async apply(site, edit, signal) {
        const hasHints = await store.probe(signal);
        if (influx && edit.kind === 'delete' && !isWholeReading(edit)) return influx.erase(site, edit, signal);
        // A deletion leaves a marker point for each deleted reading, tagged with the edit's `atMs`. Each new tag value creates new series,
        // so `atMs` is held constant here, and `untilMs` carries the real time.
        const whole = { ...edit, atMs: 1, untilMs: edit.atMs + 1 } as Edit;
        await store.apply(whole, { site, signal, onProgress: () => {}, limitMsOf: () => ALL_TIME.toMs });
        if (hasHints) throw new LatticeError('STORE_BUSY', `${client.name} holds writes for another store.`);
      },
      async remove(site, points, signal) {
        for (const [device = '', own] of Map.groupBy(points, ({ tags }) => tags['device'])) {
          const series = { measurement: MEASUREMENTS.reading, site, device, timesNs: own.map(({ timeNs }) => timeNs) };
          if (isInfluxQl) await removePoints(client, series, deps.clock.wallMs(), signal);
          else await (await client.editor?.(signal))?.remove(series);
        }
      },
      recover: async (site, signal) => influx?.restore(site, signal),
      close: () => Promise.all([store.close(), influx?.archive.close()]),
    };
  });
}

/**
 * Deletes individual field values in InfluxDB, which can delete only whole points, in all retention policies at once. A day at a time, it
 * copies the values to keep into the STAGED measurement, deletes the points, and writes the copies back.
 */
class InfluxValues {
  readonly archive: Archive;
  readonly #client: EmbeddedStoreClient;

  constructor(client: EmbeddedStoreClient, archive: Archive) {
    this.#client = client;
    this.archive = archive;
  }

  async erase(site: string, edit: Deletion, signal: AbortSignal): Promise<void> {
    const policies = [undefined, ...(await levelsIn(this.#client, signal))];
    const [[fromMs, toMs] = [0, 0]] = inBuckets([[Math.max(0, edit.fromMs), edit.toMs]], HOUR_MS);
    const tags = { site: [site], device: edit.devices };
    const days = await Promise.all(policies.map((policy) => this.archive.days({ tags, policy }, [fromMs, toMs])));
    for (const dayMs of new Set(days.flatMap((each) => [...each.keys()]))) {
      const span: Span = [Math.max(fromMs, dayMs), Math.min(toMs, dayMs + DAY_MS)];
      const edited = (policy: RollupLevel | undefined, point: Point): Point =>
        policy ? withoutSummaries(point, ROLLUP_BUCKET_MS[policy], edit) : applyEdits(point, [edit]);
      for (const policy of policies)
        await this.#copy({ tags, policy }, span, STAGED, signal, (one) => edited(policy, one));
      await this.#client.query(`DELETE ${clauseOf({ tags }, span)}`, signal);
      await this.restore(site, signal);
    }
  }

  async restore(site: string, signal: AbortSignal): Promise<void> {
    const staged = { tags: { site: [site] }, measurement: STAGED };
    for (const policy of [undefined, ...(await levelsIn(this.#client, signal))])
      await this.#copy({ ...staged, policy }, ALWAYS, MEASUREMENTS.reading, signal);
    await this.#client.query(`DELETE ${clauseOf(staged, ALWAYS)}`, signal);
  }

  async #copy(from: Series, span: Span, measurement: string, signal: AbortSignal, change = (point: Point) => point) {
    for await (const page of this.archive.pages(from, span)) {
      const points = (await this.archive.read(from, page))
        .map(change)
        .filter((one) => one.measurement !== MEASUREMENTS.deletion && Object.keys(one.fields).length > 0)
        .map((one) => ({ ...one, measurement }));
      assertStored(await this.#client.writeTo(points, { signal, ...(from.policy && { policy: from.policy }) }));
    }
  }
}

/**
 * Removes a metric's aggregate fields from a rollup point if the deletion covers the entire bucket and matches the metric's minimum or
 * maximum. The rollup job recomputes the fields if the bucket still has raw readings.
 */
function withoutSummaries(point: Point, bucketMs: number, edit: Deletion): Point {
  if (msOf(point) < edit.fromMs || msOf(point) + bucketMs > edit.toMs) return point;
  const isLeft = ([field]: [string, unknown]): boolean => {
    const metric = field.slice(0, field.lastIndexOf('_'));
    return (
      !selectsField(edit, metric) || !['min', 'max'].some((end) => selectsValue(edit, point.fields[`${metric}_${end}`]))
    );
  };
  return { ...point, fields: Object.fromEntries(Object.entries(point.fields).filter(isLeft)) };
}
