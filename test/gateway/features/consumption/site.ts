import { expect } from 'vitest';
import { ownLogin } from '../../../../core/auth/index.ts';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
import { MetricsQlReader } from '../../../../core/clients/store-client/index.ts';
import {
  type ExportRequest,
  type ExportSite,
  exportEvents,
  influxQlSource,
  metricsQlSource,
  periodsOf,
} from '../../../../core/history/index.ts';
import type { NumberKind } from '../../../../core/protocol/index.ts';
import { ConsumptionJob, openStored, openTargets } from '../../../../gateway/features/consumption/index.ts';
import type { Target } from '../../../../gateway/features/consumption/targets.ts';
import { createStore, rollupMembers, storeTargetSchema } from '../../../../gateway/outputs/index.ts';
import { cleanup } from '../../../broker/support/harness.ts';
import { collect } from '../../../core/history/collect.ts';
import { DAY_MS, type Reading, START_MS } from '../../../core/history/consumption/site.ts';
import { SITE_KEY } from '../../../store/servers.ts';

export const DAYS = 50;
export const LOGIN = ownLogin({ siteKey: SITE_KEY }, 'gateway', 'gateway-1');
const FIELDS = ['amount', 'exported', 'doubtful', 'unknown'];

export async function siteOn(server: { url: string; stop(): unknown }, target: object, timeZone: string) {
  const config = storeTargetSchema.parse({ url: server.url, timeoutMs: 120_000, ...target });
  const store = createStore(config, { clock });
  const victoria = config.driver === 'victoriametrics' ? new MetricsQlReader(config, { clock }) : undefined;
  cleanup(() => server.stop());
  cleanup(() => store.close());
  cleanup(() => victoria?.close());
  await store.ensureDatabase();
  const periods = periodsOf('1d', timeZone);
  const startMs = periods.at(Date.now() - (DAYS + 2) * DAY_MS).fromMs;
  const facts = new Map<string, { kind?: NumberKind | undefined; unit?: string; changedMs?: number }>();
  const describe = (device: string) => facts.get(device) ?? {};
  const roles = new Set(['power']);
  const hasRole = (_device: string, metric: string) => roles.has(metric);
  const flush = async () => victoria && (await fetch(`${server.url}/internal/force_flush`)).text();
  const rollupKeepMs = { '1m': Number.POSITIVE_INFINITY, '1h': Number.POSITIVE_INFINITY };
  const hooks = { wrap: (target: Target): Target => target, skippedMs: 0 };
  const newJob = (erasOf?: ExportSite['erasOf']) =>
    new ConsumptionJob({
      erasOf,
      site: 'test',
      timeZone,
      describe,
      hasRole,
      clock: { ...clock, monotonicMs: () => hooks.skippedMs, setTimer: (_, callback) => clock.setTimer(0, callback) },
      changedMs: (device) => facts.get(device)?.changedMs,
      statedCounters: () => new Set(['litres', 'power']),
      open() {
        // Flushes VictoriaMetrics on close, instead of waiting until it makes the writes visible.
        const flushed = new AbortController();
        const targets = openTargets(config, { site: 'test', clock, signal: flushed.signal, rollupKeepMs });
        const stores = targets.map((each) => ({
          ...hooks.wrap(each),
          close: () =>
            flush()
              .then(() => flushed.abort())
              .then(each.close),
        }));
        return { stores, copies: [] };
      },
    });
  const run = (job = newJob(), hasBudget = false) => job.run(new AbortController().signal, hasBudget);

  /**
   * The rows of `lattice data consumption`. They come from raw readings alone or, with `usesStored`, also from the figures that the job has
   * stored.
   */
  async function rowsOf(request: ExportRequest, usesStored: boolean | 'days', prices?: ExportSite['prices']) {
    const plain = victoria ? metricsQlSource(victoria, 'test') : influxQlSource((q) => store.query(q), 'test', true);
    const { source } = hooks.wrap({ source: plain } as Target);
    const { close, ...reader } = openStored({ site: 'test', store: config, clock });
    const stored = usesStored === 'days' ? reader.storedDays(timeZone) : reader.stored;
    const site = { source, timeZone, describe, prices, nowMs: Date.now(), stored: usesStored ? stored : undefined };
    const events = await collect(exportEvents({ ...request, onlyCounters: true }, { ...site, hasRole })).finally(close);
    return events.flatMap((event) => (event.type === 'rows' ? event.rows : []));
  }

  /** The figures of `data consumption`, by device, unit, day and field. */
  async function expected() {
    const figures = new Map<string, number>();
    for (const [ms, device, , , , , , amount, unit, note, , exported] of await rowsOf({ every: '1d' }, false)) {
      const values = [amount, exported, !['', 'partial'].includes(String(note)) || null, amount === null || null];
      for (const [at, value] of values.entries())
        if (value !== null) figures.set(`${device} ${unit || '-'} ${ms} ${FIELDS[at]}`, Number(value));
    }
    return figures;
  }

  /** The same figures as `expected`, computed by summing the stored consumption points. */
  async function stored() {
    const figures = new Map<string, number>();
    const add = ({ device, unit }: Record<string, string> = {}, ms: unknown, field: string, value: unknown) =>
      figures.set(`${device} ${unit} ${ms} ${field}`, Number(value));
    for (const field of FIELDS) {
      if (victoria) {
        const range = {
          start: `${startMs / 1_000}`,
          end: `${startMs / 1_000 + (DAYS + 1) * 86_400}`,
          step: '1d',
          nocache: '1',
        };
        const query = `sum_over_time(lattice_consumption_${field}{uncached!="${performance.now()}"}[1d])`;
        const response = await fetch(`${server.url}/api/v1/query_range?${new URLSearchParams({ query, ...range })}`);
        const { data } = (await response.json()) as {
          data: { result: { metric: Record<string, string>; values: number[][] }[] };
        };
        for (const { metric, values } of data.result)
          for (const [s, value] of values) add(metric, s! * 1_000 - DAY_MS, field, value);
        continue;
      }
      const q = `SELECT sum("${field}") FROM "1h".lattice_consumption WHERE time >= ${startMs - DAY_MS}ms GROUP BY time(1d), device, unit fill(none) tz('${timeZone}')`;
      for (const { tags, values } of await store.query(q))
        for (const [ms, value] of values) add(tags, ms, field, value);
    }
    return figures;
  }

  return {
    config,
    store,
    facts,
    roles,
    hooks,
    rollupKeepMs,
    startMs,
    newJob,
    run,
    stored,
    rowsOf,
    async checkReader(every: string, context: string) {
      const near = (cell: unknown) => (typeof cell === 'number' ? expect.closeTo(cell, cell > 1e6 ? 1 : 5) : cell);
      const want = (await rowsOf({ every }, false)).map((row) => row.map(near));
      expect(await rowsOf({ every }, true), context).toEqual(want);
      if (/d|mo/.test(every)) expect(await rowsOf({ every }, 'days'), `${context}, by day`).toEqual(want);
    },
    canDelete: !victoria,
    async write(device: string, metric: string, readings: Reading[]) {
      const points = readings.map(([ms, value]) => ({
        measurement: 'reading',
        tags: { device, site: 'test' },
        fields: { [metric]: value },
        timeNs: BigInt(ms - START_MS + startMs) * 1_000_000n,
      }));
      expect((await store.write(points)).rejected).toEqual([]);
      await flush();
    },
    async rollUp() {
      const [member] = rollupMembers(config, { clock });
      cleanup(() => member!.close());
      await member!.rollUp(() => ({
        database: 'lattice',
        nowMs: Date.now(),
        isTimeDoubtful: false,
        isExpiringOnly: false,
      }));
    },
    async check(context: string) {
      const [want, have] = [await expected(), await stored()];
      expect(want.size).toBeGreaterThan(0);
      const wrong = [...new Set([...want.keys(), ...have.keys()])].filter((key) => {
        // Missing figures are compared as 0, but `isStray` fails an `amount` field that only one side has. VictoriaMetrics cannot delete
        // points, so it alone may store an `amount` of 0 where none is expected.
        const [one = 0, other = 0] = [want.get(key), have.get(key)];
        const isStray = key.endsWith('amount') && (victoria ? !have.has(key) : want.has(key) !== have.has(key));
        return isStray || Math.abs(one - other) > 1e-5 + 1e-9 * Math.abs(one);
      });
      expect(
        wrong.map((key) => `${key}: ${have.get(key)} for ${want.get(key)}`),
        context,
      ).toEqual([]);
    },
  };
}
export type Site = Awaited<ReturnType<typeof siteOn>>;
