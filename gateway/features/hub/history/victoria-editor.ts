import { LatticeError } from '../../../../core/base/errors/index.ts';
import { delay } from '../../../../core/base/time/index.ts';
import { HttpClient, type StoreConfig, type StoreDeps } from '../../../../core/clients/store-client/index.ts';
import { applyEdits, msOf } from '../../../../core/history/index.ts';
import { byKey, keyOf } from '../../../../core/hub/history.ts';
import { MEASUREMENTS, type Point } from '../../../../core/protocol/index.ts';
import { Archive, type Series } from '../../../archive/archive.ts';
import { createStore, VictoriaStore } from '../../../outputs/index.ts';
import { ALWAYS, assertStored, type Editor, STAGED } from './editor.ts';

type Change = (point: Point) => Point | undefined;

/**
 * VictoriaMetrics deletes only whole series. So this editor writes a device's edited readings to a temporary measurement, deletes the
 * original series, and moves the readings back. https://docs.victoriametrics.com/guides/guide-delete-or-replace-metrics
 */
export function victoriaEditor(config: StoreConfig, deps: StoreDeps): Editor {
  const archive = new Archive(config, deps);
  const monitored = new VictoriaStore(config, deps);
  // Writes plain line protocol, without the VictoriaMetrics driver's checks, which these samples passed when they were first written.
  const writer = createStore({ ...config, driver: 'line-protocol' }, deps);
  const drop = (series: Series, signal: AbortSignal) => dropSeries(config, deps, archive.selector(series), signal);

  /** Deletes the source only once the copy is durable and has been counted: a write can be dropped without an error. */
  async function move(from: Series, measurement: string, signal: AbortSignal, change: Change = (point) => point) {
    const { generation, flushMs } = await monitored.volatility.check(signal);
    const floorMs = await archive.floorMs(deps.clock.wallMs());
    const devices = new Set<string>();
    let written = 0;
    for await (const page of archive.pages(from, ALWAYS)) {
      const left = (await archive.read(from, page)).flatMap((point) => change(point) ?? []);
      const points = left
        .filter((one) => one.measurement !== MEASUREMENTS.deletion)
        .map((one) => ({ ...one, measurement }));
      assertStored(await writer.write(points, signal));
      for (const { tags } of points) devices.add(tags['device'] as string);
      for (const same of byKey(
        points.filter((one) => msOf(one) >= floorMs),
        true,
      ).values())
        written += new Set(same.flatMap(({ fields }) => Object.keys(fields))).size;
    }
    await delay(deps.clock, flushMs, signal);
    const found = await archive.count({ tags: { site: from.tags.site, device: [...devices] }, measurement }, ALWAYS);
    if ((await monitored.volatility.check(signal)).generation !== generation || found < written)
      throw new LatticeError('STORE_BUSY', `${writer.name} did not keep a copy of the readings to edit.`);
    await drop(from, signal);
  }

  async function recover(site: string, signal: AbortSignal): Promise<void> {
    const staged = { tags: { site: [site] }, measurement: STAGED };
    if ((await archive.count(staged, ALWAYS)) > 0) await move(staged, MEASUREMENTS.reading, signal);
  }

  async function rewrite(site: string, device: string[], signal: AbortSignal, change: Change): Promise<void> {
    // Tests the permission to delete on a measurement that does not exist, so that a refusal comes before anything is copied.
    await drop({ tags: { site: [site] }, measurement: 'lattice_none' }, signal);
    await move({ tags: { site: [site], device } }, STAGED, signal, change);
    await recover(site, signal);
  }

  return {
    recover,
    apply: (site, edit, signal) =>
      rewrite(site, edit.kind === 'delete' ? edit.devices : [edit.from], signal, (point) =>
        edit.kind !== 'delete' && (msOf(point) > edit.atMs || msOf(point) < (edit.fromMs ?? 0))
          ? point
          : applyEdits(point, [edit]),
      ),
    remove(site, points, signal) {
      const [gone, devices] = [byKey(points, true), new Set(points.map(({ tags }) => tags['device'] as string))];
      return rewrite(site, [...devices], signal, (point) => (gone.has(keyOf(point, true)) ? undefined : point));
    },
    close: () => Promise.all([archive, monitored, writer].map((each) => each.close())),
  };
}

export async function dropSeries(config: StoreConfig, deps: StoreDeps, selector: string, signal: AbortSignal) {
  const url = (config.queryUrl ?? config.url).replace('/select/', '/delete/');
  const admin = new HttpClient({ ...config, url }, deps);
  const body = new URLSearchParams({ 'match[]': selector }).toString();
  const request = { path: '/api/v1/admin/tsdb/delete_series', contentType: 'application/x-www-form-urlencoded', body };
  const { status } = await admin.send({ method: 'POST', ...request }, signal).finally(() => admin.close());
  if (status !== 204)
    throw new LatticeError('STORE_REJECTED', `VictoriaMetrics returned HTTP ${status} to a deletion.`);
}
