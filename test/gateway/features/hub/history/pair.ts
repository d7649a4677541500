import { expect, onTestFinished } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { type Clock, systemClock } from '../../../../../core/base/time/index.ts';
import { HOUR_MS } from '../../../../../core/base/time/units.ts';
import { type StoreConfig, storeTargetSchema } from '../../../../../core/clients/store-client/index.ts';
import { msOf } from '../../../../../core/history/index.ts';
import { requestSchema, type Task } from '../../../../../core/hub/history.ts';
import { decodePoints, encodePoints } from '../../../../../core/hub/points.ts';
import type { Point } from '../../../../../core/protocol/index.ts';
import { Archive } from '../../../../../gateway/archive/archive.ts';
import { type Edit, editedStores } from '../../../../../gateway/edits/index.ts';
import { type Caller, HistoryTasks } from '../../../../../gateway/features/hub/history/tasks.ts';
import { validated } from '../../../../../gateway/features/hub/readings/validate.ts';
import { newPlan, Reconciler } from '../../../../../gateway/features/uplink/history/reconciler.ts';
import type { Retiming } from '../../../../../gateway/features/uplink/history/window.ts';
import { createStore } from '../../../../../gateway/outputs/index.ts';
import { PASSWORD, USERNAME } from '../../../../store/servers.ts';
import { memoryLog } from '../../../edits/memory-log.ts';

export type Engine = Pick<StoreConfig, 'driver' | 'url'> & { group?: object };
export type Pair = Awaited<ReturnType<typeof pairOf>>;

/** 22:00 UTC, three days ago. */
export const START_MS = (Math.floor(Date.now() / (24 * HOUR_MS)) * 24 - 50) * HOUR_MS;
export class Crash extends Error {}

export const reading = (device: string, atMs: number, fields: Point['fields']): Point => ({
  measurement: 'reading',
  tags: { device },
  fields: { ...fields, tq: 'none' },
  timeNs: BigInt(atMs) * 1_000_000n + 7n,
});

/** One line for each value. */
export const linesOf = (points: Point[], isNumeric = false): string[] =>
  points
    .flatMap((point) =>
      Object.entries(point.fields)
        .filter(([name]) => name !== 'tq' && !(isNumeric && name.endsWith('_text')))
        .map((field) => `${point.tags['device']} ${isNumeric ? msOf(point) : point.timeNs} ${field.join('=')}`),
    )
    .sort();

let databases = 0;

async function sideOf({ driver, url, group }: Engine, site: string) {
  const config = storeTargetSchema.parse({
    driver,
    url,
    group,
    database: `d${databases++}`,
    username: USERNAME,
    password: PASSWORD,
  });
  const flush = async () =>
    void (driver === 'victoriametrics' && (await (await fetch(`${url}/internal/force_flush`)).text()));
  let ticks = 0;
  // This clock replaces the 1 s and 15 s waits for VictoriaMetrics with a forced flush. Each `wallMs` call also gains a second: series
  // selectors include the current second, so each one differs and VictoriaMetrics cannot serve it from its cache.
  const clock: Clock = Object.assign(Object.create(systemClock), {
    wallMs: () => Date.now() + (driver === 'victoriametrics' ? ticks++ * 1_000 : 0),
    setTimer(ms: number, fire: () => void) {
      if (ms !== 15_000 && ms !== 1_000) return systemClock.setTimer(ms, fire);
      void flush().then(fire);
      return { cancel() {} };
    },
  });
  const [store, archive] = [createStore(config, { clock: systemClock }), new Archive(config, { clock })];
  onTestFinished(async () => void (await Promise.all([store.close(), archive.close()])));
  await store.ensureDatabase();
  return {
    config,
    clock,
    store,
    archive,
    flush,
    write: (points: Point[], name = site) =>
      store.write(points.map((one) => ({ ...one, tags: { ...one.tags, site: name } }))).then(flush),
    read: (name = site, measurement = 'reading') => archive.read({ tags: { site: [name] }, measurement }, [0, 9e12]),
  };
}

/** Connects a site's history reconciler to a hub's HistoryTasks by direct calls instead of the network. Both sides use real stores. */
export async function pairOf(atSite: Engine, atHub: Engine, copies: Engine[] = []) {
  const [site, hub] = [await sideOf(atSite, 'home'), await sideOf(atHub, 'shop')];
  const others = await Promise.all(copies.map((copy) => sideOf(copy, 'shop')));
  const tasks = new HistoryTasks(
    { store: hub.config, copies: others.map(({ config }) => config) },
    hub.store,
    hub.clock,
  );
  const [edited] = editedStores({ store: site.config, copies: [] }, { clock: systemClock });
  onTestFinished(async () => void (await Promise.all([tasks.close(), edited?.close()])));
  const { signal } = new AbortController();
  const [log, random] = [memoryLog('home'), seededRandom(databases)];
  const isNumeric = [atSite, atHub].some(({ driver }) => driver === 'victoriametrics');
  const caller: Caller = {
    site: 'shop',
    write: (points) =>
      Promise.all(
        [hub, ...others].map(({ write }) =>
          write(points.map((one) => validated('shop', one, 9e12)).filter((one) => typeof one !== 'string')),
        ),
      ),
    charge() {},
    onChanged() {},
    exclusively: (work) => work(signal),
  };
  const pair = {
    site,
    hub,
    others,
    log,
    caller,
    isNumeric,
    nowMs: START_MS,
    plan: newPlan('id', START_MS, 'home', log),
    retimings: [] as Retiming[],
    sent: [] as Task['type'][],
    /** Called after the hub has run a request, and before the site learns of it. */
    onRequest: (): void => {},
    reconciler: (): Reconciler =>
      new Reconciler(pair.plan, {
        site: 'home',
        archive: site.archive,
        log,
        random,
        nowMs: Date.now,
        retimings: () => pair.retimings,
        async send(build) {
          const [request, points] = build(20_000);
          pair.sent.push(request.task.type);
          const ack = await tasks.run(
            caller,
            requestSchema.parse(JSON.parse(JSON.stringify(request))),
            decodePoints(encodePoints(points), 'shop'),
          );
          pair.onRequest();
          return Uint8Array.from(ack);
        },
        settle: hub.flush,
        onProgress() {},
      }),
    async round(): Promise<void> {
      const reconciler = pair.reconciler();
      await reconciler.probe();
      await reconciler.beginRound(pair.nowMs + 1);
      while (await reconciler.step());
    },
    async edit(given: Partial<Edit>): Promise<Edit> {
      const edit = { atMs: ++pair.nowMs, summary: '', fromMs: -9e12, toMs: pair.nowMs, ...given } as Edit;
      log.setStatus(await log.add(edit, 'g1'), { state: 'done' });
      await edited?.apply(edit, { site: 'home', signal, onProgress() {}, limitMsOf: () => 9e12 });
      return edit;
    },
    async expectAtHub(points: Point[]): Promise<void> {
      for (const each of [hub, ...others])
        expect(linesOf(await each.read(), isNumeric)).toEqual(linesOf(points, isNumeric));
    },
  };
  return pair;
}
