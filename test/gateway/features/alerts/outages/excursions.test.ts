import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Site } from '../site.ts';

const S = 1_000;
const MINUTE = 60 * S;
const WARM = 'temperature > -15';
let site: Site;

beforeEach(async () => {
  site = await Site.start(['gateway-1']);
});

afterEach(async () => {
  await site.stop();
  expect(site.errors).toEqual([]);
});

const WAYS = {
  "a broker's journal": (ms: number) => ({ waitedMs: ms }),
  'a backfill': (ms: number) => ({ ageMs: ms, isBackfill: true }),
  "a device's buffer": (ms: number) => ({ ageMs: ms }),
  "a bridge's queue": (ms: number) => ({ ageMs: ms, isUntimed: true }),
};

/** Sends one value for each 10 minutes, up to 10 minutes ago. */
function backlog(values: number[], device = 'freezer', way: (ms: number) => object = WAYS["a broker's journal"]): void {
  for (const [at, temperature] of values.entries())
    site.send(device, { temperature }, way((values.length - at) * 10 * MINUTE));
}

async function outage(forMs = 0): Promise<void> {
  await site.add({ when: WARM, forMs });
  site.clock.setWallMs(site.clock.wallMs() + 120 * MINUTE);
  await site.pass(S);
}

describe('an excursion within an outage', () => {
  it.each(Object.entries(WAYS))('is reported once from %s, with its times and peak', async (_, way) => {
    await outage(15 * MINUTE);
    const nowMs = site.clock.wallMs();
    backlog([-20, -10, -3, -8, -20, -20], 'freezer', way);
    await site.pass(10 * S);
    backlog([-20, -10, -3, -8, -20, -20], 'freezer', way);
    await site.pass(10 * S);
    expect(site.sent).toMatchObject([
      { state: 'resolved', isPast: true, value: -3, sinceMs: nowMs - 50 * MINUTE, atMs: nowMs - 20 * MINUTE },
    ]);
    expect(site.sent[0]?.summary).toBe(
      'freezer: temperature > -15 held during an outage, for 30 min, from 2023-11-14 23:23:41 to 2023-11-14 23:53:41. Temperature reached -3 °C.',
    );
    expect(await site.service.history({ limit: 9, units: 'us' })).toMatchObject([
      { text: expect.stringMatching(/Temperature was above 5 °F during an outage.*reached 26.6 °F/) },
    ]);
  });

  it('counts as unsent while it waits, and survives a clean stop', async () => {
    await outage();
    backlog([-20, -3, -20]);
    expect.soft(site.service.engine.status()?.unsent).toBe(1);
    await site.settle(site.service.engine.stop());
    site.boot('gateway-1');
    await site.pass(30 * S);
    expect(site.sent).toMatchObject([{ isPast: true, value: -3 }]);
  });

  it('is reported if the gateway stops before the reading that ends it', async () => {
    await outage();
    backlog([-20, -3, -4]);
    await site.settle(site.service.engine.stop());
    site.boot('gateway-1');
    await site.pass(30 * S);
    const summary = expect.stringContaining('It still held at the last reading.');
    expect(site.sent).toContainEqual(expect.objectContaining({ isPast: true, value: -3, summary }));
  });

  it('respects --for', async () => {
    await outage(15 * MINUTE);
    backlog([-10, -20, -10, -15.2, -10, -20]);
    await site.pass(10 * S);
    expect(site.sent).toEqual([]);
  });

  it('keeps the start of a pending alert', async () => {
    await site.add({ when: WARM, forMs: 15 * MINUTE });
    const sinceMs = site.clock.wallMs();
    site.send('freezer', { temperature: 0 });
    await site.pass(6 * S);
    await site.kill('gateway-1');
    site.clock.setWallMs(sinceMs + 40 * MINUTE);
    site.report = { currentShards: [] };
    site.boot('gateway-1');
    await site.pass(S);
    backlog([-20, -20]);
    site.report = {};
    await site.pass(15 * S);
    expect(site.sent).toMatchObject([{ isPast: true, sinceMs }]);
  });

  it('is ended by a current reading, even one that overtakes the backfill', async () => {
    await outage();
    const [nowMs, way] = [site.clock.wallMs(), WAYS['a backfill']];
    site.send('freezer', { temperature: -10 }, way(30 * MINUTE));
    site.send('freezer', { temperature: -20 });
    site.send('freezer', { temperature: -3 }, way(20 * MINUTE));
    await site.pass(15 * S);
    expect(site.sent).toMatchObject([{ isPast: true, value: -3, atMs: nowMs }]);
  });

  it('is an ordinary alert if it continues', async () => {
    await outage();
    backlog([-20, -10, -3]);
    await site.pass(10 * S);
    site.send('freezer', { temperature: -20 });
    await site.pass(15 * S);
    expect(site.sent.map(({ state, isPast }) => [state, isPast])).toEqual([
      ['firing', undefined],
      ['resolved', undefined],
    ]);
  });

  it('is reported in spite of a silence that began after it', async () => {
    await outage();
    await site.settle(site.service.silence('rule', { forMs: MINUTE }, 'ada'));
    backlog([0, -20]);
    await site.pass(10 * S);
    expect(site.sent).toMatchObject([{ isPast: true, value: 0 }]);
  });

  it('stays in the history under a silence', async () => {
    await outage();
    await site.settle(site.service.silence('rule', { forMs: 60 * MINUTE }, 'ada'));
    site.clock.setWallMs(site.clock.wallMs() + 30 * MINUTE);
    await site.pass(S);
    backlog([0, -20]);
    await site.pass(10 * S);
    expect(site.sent).toEqual([]);
    expect(await site.service.history({ limit: 9 })).toMatchObject([{ isSilenced: true }]);
  });

  it('is one notification for many times and devices', async () => {
    await outage();
    for (let at = 0; at < 50; at++) backlog([0, -20, at, -20, 0, -20], `freezer-${at}`, WAYS['a backfill']);
    await site.pass(10 * S);
    expect(site.sent).toMatchObject([
      { count: 50, value: 49, summary: expect.stringContaining('150 times on 50 devices') },
    ]);
  });
});

it('reports nothing from before the rule, or from over a week ago', async () => {
  await site.add({ when: WARM });
  backlog([0, -20], 'early', WAYS['a backfill']);
  site.clock.setWallMs(site.clock.wallMs() + 30 * 1_440 * MINUTE);
  backlog([0, -20], 'old', (ms) => WAYS['a backfill'](ms + 8 * 1_440 * MINUTE));
  await site.pass(10 * S);
  expect(site.sent).toEqual([]);
});

it("fires for a bridged reading that the other site's slow clock dates before the last one", async () => {
  await site.add({ when: WARM });
  site.send('freezer', { temperature: -20 }, { isUntimed: true });
  await site.pass(2 * S);
  site.send('freezer', { temperature: -3 }, { ageMs: 10 * S, isUntimed: true });
  await site.pass(10 * S);
  expect(site.sent).toMatchObject([{ state: 'firing', value: -3 }]);
});
