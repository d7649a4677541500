import { afterEach, beforeEach, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { DAY_MS, MINUTE_MS } from '../../../../core/base/time/units.ts';
import type { FieldRow, Scan } from '../../../../core/history/index.ts';
import type { AlertPreviewRequest } from '../../../../core/operations/alerts.ts';
import { Site } from './site.ts';

let site: Site;
beforeEach(async () => {
  site = await Site.start(['gateway-1']);
  site.send('room', { temperature: 3, contact: true });
});
afterEach(() => site.stop());

function preview(rule: AlertPreviewRequest, rows: FieldRow[], field = 'temperature') {
  const source = {
    fields: async () => new Map([[field, true]]),
    async *rows({ fromMs, toMs }: Scan) {
      yield rows.filter(([atMs]) => atMs >= fromMs && atMs < toMs);
    },
  };
  return site.settle(site.service.preview(rule, { source, isCancelled: () => false }));
}

it.each([1, 2, 3, 4, 5, 6])('agrees with a model of duration and hysteresis, seed %i', async (seed) => {
  const random = seededRandom(`preview-${seed}`);
  // Readings are 20 minutes apart, too far for the alert to count as flapping, so the model below can ignore flap damping.
  const [stepMs, held, hysteresis] = [20 * MINUTE_MS, seed % 3, seed / 4];
  const values = Array.from({ length: 500 }, () => Math.floor(random.next() * 24) / 4 + 2);
  const rows = [...values, 0].map((value, at): FieldRow => [site.clock.wallMs() - (501 - at) * stepMs, value]);
  let [firings, run, isFiring] = [0, 0, false];
  for (const value of values) {
    run = value > 5 ? run + 1 : 0;
    if (isFiring) isFiring = value > 5 - hysteresis;
    else if (run > held) [isFiring, firings] = [true, firings + 1];
  }
  const rule = { when: `${seed % 2 ? 'any ' : ''}temperature > 5`, forMs: held * stepMs + MINUTE_MS, hysteresis };
  expect(firings).toBeGreaterThan(5);
  expect(await preview(rule, rows)).toMatchObject({ firings, days: 7 });
});

it.each([1, 2])('counts the alerts of the running engine, flapping included, seed %i [full]', async (seed) => {
  const [random, rows] = [seededRandom(`live-${seed}`), [] as FieldRow[]];
  const rule = { when: 'temperature > 5', forMs: 45_000 };
  await site.add(rule);
  for (let at = 0; at < 240; at++) {
    const temperature = at % 60 > 20 ? 3 : 3.5 + Math.floor(random.next() * 12) / 4;
    rows.push([site.clock.wallMs(), temperature]);
    site.send('room', { temperature });
    await site.pass(30_000, 2_000);
  }
  const firings = site.states.filter((state) => state === 'resolved').length;
  expect([firings > 2, site.sent.some(({ isFlapping }) => isFlapping)]).toEqual([true, true]);
  expect((await preview(rule, rows)).firings).toBe(firings);
});

it('counts open doors and gaps, including one that has not ended', async () => {
  const rows = [300, 295, 200, 150, 100].map((ago, at): FieldRow => [site.clock.wallMs() - ago * MINUTE_MS, at % 2]);
  const door = await preview({ when: 'contact == false', forMs: 10 * MINUTE_MS }, rows, 'contact');
  expect(door).toEqual({ firings: 2, isFiring: true, days: 1, lastFiredMs: rows[4]![0] + 10 * MINUTE_MS });
  expect((await preview({ when: 'silent', forMs: 30 * MINUTE_MS }, rows, 'contact')).firings).toBe(4);
});

it('reports a week without readings, and refuses a rule about nodes', async () => {
  for (const when of ['temperature > 5', 'silent'])
    expect(await preview({ when }, [[site.clock.wallMs() - 8 * DAY_MS, 9]])).toEqual({
      firings: 0,
      isFiring: false,
      days: 0,
    });
  await expect(preview({ when: 'node down' }, [])).rejects.toThrow('Only a rule about readings');
});
