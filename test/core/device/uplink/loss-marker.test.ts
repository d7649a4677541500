import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { LiveReadings } from '../../../../core/device/uplink/live-readings.ts';
import { MARKER_DELAY_MS } from '../../../../core/device/uplink/loss-marker.ts';
import { type MemoryLoss, memoryLossSchema } from '../../../../core/protocol/index.ts';
import { sweep } from '../../../support/tier.ts';

/** A Pi's card and its broker. A run that is abandoned has had a power cut, since its clock stands still. */
function machine() {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-marker-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  /** The time of each reading that is neither acknowledged nor in the log, by its number. */
  const pending = new Map<number, number>();
  const reports: MemoryLoss[] = [];
  const textOf = (name: string) => (existsSync(join(folder, name)) ? readFileSync(join(folder, name), 'utf8') : '');
  let [serial, nowMs] = [0, 1_800_000_000_000];

  async function boot() {
    const clock = new VirtualClock();
    const inFlight: (() => void)[] = [];
    const link = {
      isUp: false,
      publish: (kind: string, payload: string, _options: object, done?: () => void) =>
        inFlight.push(() => {
          if (kind === 'gap') reports.push(memoryLossSchema.parse(JSON.parse(payload)));
          else pending.delete(JSON.parse(payload).x);
          done?.();
        }) > 0,
    };
    const live = await LiveReadings.open({
      clock,
      link,
      boot: `b${++serial}`,
      windowMax: 2,
      path: join(folder, 'under-way.json'),
      timestamps: { published: (record) => record, changed: () => new Promise(() => {}), nowMs: () => nowMs },
      source: { site: 'home', device: 'pi' },
      keep: async (records) => {
        for (const record of records) pending.delete(JSON.parse(record).x);
      },
      onFault: (error) => expect.unreachable(String(error)),
    });
    live.start();
    return {
      live,
      read() {
        pending.set(++serial, nowMs);
        live.add(`{"x":${serial}}`);
      },
      connect(isUp = !link.isUp) {
        if (isUp === link.isUp) return;
        link.isUp = isUp;
        inFlight.length = 0;
        if (isUp) live.linkUp();
        else live.linkDown();
      },
      acknowledge(most = Number.POSITIVE_INFINITY) {
        for (let done = 0; done < most && inFlight.length > 0; done++) inFlight.shift()?.();
      },
      async wait(ms: number) {
        for (let left = ms; left > 0; left -= 5_000) {
          nowMs += 5_000;
          clock.advance(5_000);
          await live.idle();
        }
      },
    };
  }
  return { folder, pending, reports, textOf, boot };
}

it.each(Array.from({ length: sweep(5, 200) }, (_, at) => at + 1))(
  'reports a gap if, and only if, a power cut lost readings (seed %i)',
  async (seed) => {
    const random = seededRandom(seed);
    const { pending, reports, textOf, boot } = machine();
    const ids = new Set<string>();
    let unreported: number[] = [];
    const checkReports = () => {
      for (const { id, fromMs } of reports.splice(0)) {
        expect(unreported).not.toEqual([]);
        expect(fromMs).toBeLessThanOrEqual(Math.min(...unreported));
        expect(ids).not.toContain(id);
        ids.add(id);
        unreported = [];
      }
    };
    for (let runs = 0; runs < 15; runs++) {
      const { live, read, connect, acknowledge, wait } = await boot();
      const steps = [read, read, connect, acknowledge, () => acknowledge(1), () => wait(5_000), () => wait(300_000)];
      for (let left = random.below(20); left > 0; left--) await steps[random.below(steps.length)]?.();
      const ending = runs === 14 ? 'delivered' : ['delivered', 'stop', 'cut', 'cut'][random.below(4)];
      if (ending === 'cut') await wait(MARKER_DELAY_MS);
      else connect(ending === 'delivered');
      if (ending === 'delivered') acknowledge();
      await (ending === 'stop' ? live.stop(0) : live.idle());
      checkReports();
      if (ending === 'delivered') expect(unreported).toEqual([]);
      const lost = [...pending].filter(([x]) => !textOf('under-way.json').includes(`:${x}}`));
      if (ending !== 'cut') expect(lost).toEqual([]);
      for (const [x, atMs] of lost) {
        pending.delete(x);
        unreported.push(atMs);
      }
    }
  },
);

it('writes nothing while online, and one marker in an hour offline', async () => {
  const { folder, textOf, boot } = machine();
  const { read, connect, acknowledge, wait } = await boot();
  const markers = new Set<string>();
  for (const isUp of [true, false]) {
    connect(isUp);
    for (let readings = 0; readings < 720; readings++) {
      read();
      await wait(5_000);
      if (isUp) expect(readdirSync(folder)).toEqual([]);
      else markers.add(textOf('unsaved'));
      acknowledge();
    }
  }
  expect([...markers]).toEqual([expect.stringContaining('SHIM_MEMORY_LOST')]);
});

it('reports a damaged marker without a time', async () => {
  const { folder, reports, boot } = machine();
  writeFileSync(join(folder, 'unsaved'), '\0');
  const { live, connect, acknowledge } = await boot();
  connect();
  acknowledge();
  await live.idle();
  expect(reports).toEqual([{ cause: 'SHIM_MEMORY_LOST', id: 'b1-1' }]);
  expect(readdirSync(folder)).toEqual([]);
});
