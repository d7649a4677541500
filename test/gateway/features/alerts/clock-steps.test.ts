import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Site } from './site.ts';

const S = 1_000;
const YEAR_MS = 365 * 86_400 * S;
let site: Site;

beforeEach(async () => {
  site = await Site.start();
});

afterEach(async () => {
  await site.stop();
  expect(site.errors).toEqual([]);
});

async function report(temperature: number, thenMs = 2 * S): Promise<void> {
  site.send('freezer', { temperature });
  await site.pass(thenMs);
}

describe.each([3 * 3_600 * S, -YEAR_MS])('when mesh time steps by %i ms', (byMs) => {
  it('a firing alert recovers at the present time, and fires again', async () => {
    await site.add({ when: 'temperature > -15' });
    await report(0);
    site.stepClock(byMs);
    await site.pass(S);
    await report(-20);
    await report(0);
    expect(site.states).toEqual(['firing', 'resolved', 'firing']);
    expect(Math.abs((site.sent[1]?.atMs ?? 0) - site.clock.wallMs())).toBeLessThan(10 * S);
  });

  it('a pending alert fires neither early nor never', async () => {
    await site.add({ when: 'temperature > -15', forMs: 60 * S });
    await report(0, 10 * S);
    site.stepClock(byMs);
    await site.pass(45 * S);
    expect(site.states).toEqual([]);
    await site.pass(20 * S);
    expect(site.states).toEqual(['firing']);
  });

  it('a device is silent after its usual time, and then reports again', async () => {
    await site.add({ when: 'silent', forMs: 60 * S });
    await report(0, 30 * S);
    site.stepClock(byMs);
    await site.pass(25 * S);
    expect(site.states).toEqual([]);
    await site.pass(10 * S);
    expect(site.states).toEqual(['firing']);
    await report(0);
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('a silent device stays so until it reports', async () => {
    await site.add({ when: 'silent', forMs: 10 * S });
    await report(0, 20 * S);
    site.stepClock(byMs);
    await site.pass(30 * S);
    expect(site.states).toEqual(['firing']);
    await report(0);
    expect(site.states).toEqual(['firing', 'resolved']);
  });
});

describe('after a year-ahead clock is corrected', () => {
  it('a silence does not last a year', async () => {
    await site.add({ when: 'temperature > -15' });
    await site.settle(site.service.silence('rule', { forMs: 60 * S }, 'ada'));
    site.stepClock(-YEAR_MS);
    await site.pass(61 * S);
    await report(0);
    expect(site.states).toEqual(['firing']);
  });

  it('a device that was last seen by an earlier run becomes silent', async () => {
    await site.add({ when: 'silent', forMs: 10 * S });
    site.send('freezer', { temperature: 0 }, { waitedMs: -YEAR_MS });
    await site.pass(15 * S);
    expect(site.states).toEqual(['firing']);
  });

  it('a group that fired before does not absorb a new alert', async () => {
    await site.add({ when: 'temperature > -15' });
    for (let each = 0; each < 10; each++) site.send(`shelf-${each}`, { temperature: 0 });
    await site.pass(2 * S);
    site.stepClock(-YEAR_MS);
    await site.pass(2 * S);
    await report(0);
    expect(site.sent.map(({ device }) => device)).toEqual(['site', 'freezer']);
  });
});
