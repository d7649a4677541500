import { expect } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { applyEdits, msOf } from '../../../../../core/history/index.ts';
import type { Point } from '../../../../../core/protocol/index.ts';
import type { Edit } from '../../../../../gateway/edits/index.ts';
import { wrongSpanOf } from '../../../../../gateway/features/uplink/history/reconciler.ts';
import type { Retiming } from '../../../../../gateway/features/uplink/history/window.ts';
import { Crash, linesOf, type Pair, reading, START_MS } from './pair.ts';

const NAMES = ['a', 'b', 'c', 'd'];
const BACKED_UP = ['reading', 'lattice_hub_sync'];

/** Runs random readings, edits and faults. The hub must then equal a list of readings to which the edits were applied. */
export async function runModel(pair: Pair, seed: number, steps: number): Promise<void> {
  const { site, hub } = pair;
  const random = seededRandom(seed);
  const pick = <T>(all: T[]): T => all[random.below(all.length)] as T;
  const used = (): string[] => NAMES.filter((name) => model.some(({ tags }) => tags['device'] === name));
  const past = (): number => START_MS + random.below(pair.nowMs - START_MS + 1);
  const values = () => ({ t: random.below(400) / 10, h: random.below(100), door_text: pick(['open', 'shut']) });
  const batch = (): Point[] => {
    const names = [pick(NAMES), pick(NAMES)];
    return Array.from({ length: 4 }, () => {
      pair.nowMs += 1 + random.below(600_000);
      return reading(pick(names), pair.nowMs, values());
    });
  };
  const store = (points: Point[]): Promise<void> => {
    model.push(...points);
    return site.write(points);
  };
  /** A batch arrives, is lost, or arrives much later. */
  const send = (points: Point[]): unknown =>
    pick<(all: Point[]) => unknown>([pair.caller.write, () => {}, (all) => late.push(all)])(points);
  const edit = async (given: Partial<Edit>): Promise<void> => {
    const made = await pair.edit(given);
    model = model.map((point) => applyEdits(point, [made])).filter(({ measurement }) => measurement === 'reading');
  };
  const deliverLate = async (): Promise<void> => {
    for (const points of late.splice(0)) {
      await pair.caller.write(points);
      pair.reconciler().recheck(points.map((point) => [msOf(point), msOf(point) + 1]));
    }
  };
  const live = async (): Promise<unknown> => {
    const points = batch();
    return store(points).then(() => send(points));
  };
  let model: Point[] = [];
  const backup: Point[] = [];
  const late: Point[][] = [];
  const bystanders = NAMES.map((name) => reading(name, START_MS, values()));
  await hub.write(bystanders, 'home');
  const actions: Record<string, () => unknown> = {
    live,
    liveAgain: live,
    deliverLate,
    round: pair.round,
    import: () => store([reading(pick(NAMES), past(), values())]),
    // Sends readings with all edits applied, as a second node of the site could. The hub may thus see a device's new name before the
    // rename.
    early: () => pair.caller.write(model.slice(-6)),
    delete: () =>
      edit({
        kind: 'delete',
        devices: [pick([...NAMES, '*'])],
        fromMs: past(),
        ...pick([{}, { metrics: ['h'] }, { above: 30 }]),
      }),
    move() {
      const from = pick(used()) ?? 'a';
      const to = pick(NAMES.filter((name) => name !== from));
      return edit({ kind: used().includes(to) ? 'merge' : 'rename', from, to });
    },
    async retime() {
      const [fromMs, points, shiftMs] = [pair.nowMs, batch(), pick([-90_000_123, -700_123, 9_000_123])];
      await send(points.map((point) => ({ ...point, timeNs: point.timeNs + BigInt(shiftMs) * 1_000_000n })));
      await store(points);
      const retiming: Retiming = [fromMs, pair.nowMs + 1, shiftMs];
      pair.retimings.push(retiming);
      pair.reconciler().recheck([wrongSpanOf(retiming)]);
    },
    async crash() {
      const saved = structuredClone(pair.plan);
      pair.onRequest = () => {
        if (random.below(4) === 0) throw new Crash();
      };
      await pair.round().catch((error) => expect(error).toBeInstanceOf(Crash));
      Object.assign(pair, { plan: saved, onRequest() {} });
    },
    async restoreHub() {
      if (hub.archive.victoria || pair.others.length > 0) return;
      const present = (await Promise.all(BACKED_UP.map((name) => hub.read('shop', name)))).flat();
      if (backup.length === 0) return void backup.push(...present);
      for (const name of BACKED_UP) await hub.store.query(`DELETE FROM "${name}" WHERE "site" = 'shop'`);
      await hub.write(backup.splice(0));
    },
  };
  await live();
  for (let step = 0; step < steps; step++) await pick(Object.values(actions))();
  await deliverLate();
  await pair.round();
  expect(linesOf(await site.read())).toEqual(linesOf(model));
  await pair.expectAtHub(model);
  expect(pair.plan.differing).toEqual([]);
  expect(linesOf(await hub.read('home'), true)).toEqual(linesOf(bystanders, true));
  pair.sent.length = 0;
  await pair.round();
  expect(new Set(pair.sent)).toEqual(new Set(['compare']));
}
