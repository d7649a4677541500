import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { entryAt } from '../../../../gateway/cluster/audit-log/index.ts';
import { ALERTS_PER_RULE_MAX } from '../../../../gateway/features/alerts/core/index.ts';
import { Site } from './site.ts';

const S = 1_000;
const WARM = 'temperature > -15';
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

const view = (): ReturnType<Site['service']['view']> => site.settle(site.service.view());

describe("a metric's limits and firings, for its chart", () => {
  const of = (device: string, metric: string) => site.settle(site.service.ofMetric({ device, metric }));

  it("has the limits of the rules that cover it, in the metric's unit", async () => {
    await site.label('freezer', { location: 'Cellar' });
    await site.add({ name: 'range', when: 'any temperature < 2 or 30 <= any temperature', locations: ['cellar'] });
    await site.add({ name: 'own', when: 'temp_f > 90', device: 'free*' });
    await site.add({ name: 'named', when: 'temp_f@freezer < 10 and humidity > 80', device: 'shed' });
    await site.add({ name: 'excluded', when: 'temp_f > 1', exclude: ['freezer'] });
    await site.add({ name: 'computed', when: 'temp_f - 2 > 5 or temp_f == 7' });
    const limits = async (device: string, metric: string) =>
      (await of(device, metric)).thresholds.map(({ rule, operator, value }) => `${rule} ${operator} ${value}`).sort();
    expect(await limits('freezer', 'temp_f')).toEqual(['named < 10', 'own > 90', 'range < 35.6', 'range >= 86']);
    expect(await limits('freezer', 'temperature')).toEqual(['range < 2', 'range >= 30']);
    expect(await limits('freezer', 'humidity')).toEqual([]);
    expect(await limits('shed', 'temp_f')).toEqual(['excluded > 1']);
  });

  it('has its past and present firings, and not those of other metrics or devices', async () => {
    await site.add({ when: WARM });
    const startMs = site.clock.wallMs();
    for (const value of [-10, -20, -10]) await report(value);
    expect((await of('freezer', 'temperature')).firings).toEqual([
      { rule: 'rule', fromMs: startMs, toMs: startMs + 2 * S },
      { rule: 'rule', fromMs: startMs + 4 * S },
    ]);
    expect([(await of('freezer', 'humidity')).firings, (await of('shed', 'temperature')).firings]).toEqual([[], []]);
  });
});

it('reports the lasting breaches that a full rule cannot track, and their recovery, and reuses the room of resolved alerts', async () => {
  await site.add({ when: WARM, forMs: 100 * S });
  const next = async (skippedMs: number, count = 1): Promise<string> => {
    const from = site.sent.length;
    site.clock.setWallMs(site.clock.wallMs() + skippedMs);
    await site.pass(S);
    for (let tries = 0; site.sent.length < from + count && tries < 100; tries++) await site.pass(100);
    return site.summaries.slice(from).sort().join('\n');
  };
  for (let at = 0; at < ALERTS_PER_RULE_MAX + 2; at++) site.send(`d${at}`, { temperature: 0 });
  await next(0, 0);
  for (const device of ['freezer', 'freezer', 'brief']) site.send(device, { temperature: 0 });
  expect(await next(61 * S, 0)).toBe('');
  site.send('brief', { temperature: -30 });
  expect(await next(61 * S, 2)).toMatch(/on 10000 devices.*\n.*on 3 more, such as d10000, d10001, freezer\./);
  for (const device of ['d0', 'd10000', 'd10001']) site.send(device, { temperature: -30 });
  expect(await next(61 * S)).toMatch(/^.*1 device recovered.*$/);
  site.send('freezer', { temperature: -30 });
  site.send('brief', { temperature: 0 });
  expect(await next(101 * S, 2)).toMatch(/^firing: brief: .*\nresolved: .* beyond the rule's limit have recovered/);
});

describe('a threshold', () => {
  it('fires once, and recovers only beyond the hysteresis', async () => {
    await site.add({ when: WARM, hysteresis: 1 });
    for (const value of [-20, -14, -15.5, -13, -15.9]) await report(value);
    expect(site.states).toEqual(['firing']);
    for (const value of [-16, -20]) await report(value);
    expect(site.summaries).toEqual([
      'firing: freezer: Temperature is -14 °C, above -15 °C',
      'resolved: freezer: Temperature is back at -16 °C',
    ]);
    expect(site.points.map(({ tags, fields }) => ({ ...tags, ...fields }))).toEqual([
      { site: 'home', rule: 'rule', device: 'freezer', state: 'firing', active: 1, value: -14 },
      { site: 'home', rule: 'rule', device: 'freezer', state: 'resolved', active: 0, value: -16 },
    ]);
  });

  it('catches a spike that is over within the same millisecond', async () => {
    await site.add({ when: WARM });
    site.send('freezer', { temperature: 5 });
    await report(-20);
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('starts --for again when the condition lapses, even within the hysteresis', async () => {
    await site.add({ when: WARM, forMs: 10 * S });
    await report(-10, 8 * S);
    await report(-15.1);
    await report(-10, 8 * S);
    expect(site.sent).toEqual([]);
    await site.pass(4 * S);
    expect(site.states).toEqual(['firing']);
  });

  it('needs no second reading, and keeps firing while the device is silent', async () => {
    await site.add({ when: WARM, forMs: 10 * S });
    await report(-10, 400 * S);
    expect(site.states).toEqual(['firing']);
    expect((await view()).active).toMatchObject([{ device: 'freezer', state: 'firing' }]);
  });

  it('applies to the latest value when it is added, and only to matching devices', async () => {
    site.send('freezer', { temperature: 0 });
    site.send('oven', { temperature: 200 });
    await site.add({ when: WARM, device: 'free*' });
    site.send('oven', { temperature: 201 });
    await site.pass(2 * S);
    expect(site.sent).toMatchObject([{ device: 'freezer' }]);
  });

  it('ends when the device is removed', async () => {
    await site.add({ when: WARM });
    await report(0);
    site.devices.clear();
    await site.pass(10 * S);
    expect(site.summaries.at(-1)).toBe('resolved: freezer was removed');
  });

  it.each(['removed', 'changed'])('ends when the rule is %s', async (how) => {
    await site.add({ when: WARM });
    await report(0);
    if (how === 'removed') await site.settle(site.service.remove('rule', 'ada'));
    else await site.add({ when: 'temperature > 5', replace: true });
    await report(0);
    expect(site.summaries.slice(1)).toEqual([`resolved: freezer: the rule was ${how}`]);
    expect((await view()).active).toEqual([]);
  });
});

describe('old readings', () => {
  it('raise nothing from a backfill, a replay, or a backlog that ends healthy', async () => {
    await site.add({ when: WARM });
    site.send('backfill', { temperature: 0 }, { isBackfill: true, ageMs: 120 * S });
    site.send('recent', { temperature: 0 }, { isBackfill: true, ageMs: 30 * S });
    site.send('recent', { temperature: -20 }, { isBackfill: true, ageMs: 20 * S });
    site.send('replay', { temperature: 0 }, { ageMs: 3_600 * S });
    site.send('backlog', { temperature: 0 }, { waitedMs: 600 * S });
    site.send('backlog', { temperature: -20 }, { waitedMs: 500 * S });
    await site.pass(10 * S);
    expect(site.sent).toEqual([]);
    expect((await view()).rules[0]?.warnings).toEqual([expect.stringContaining('Readings of replay arrive')]);
  });

  it.each([0, 250])('raise nothing while a device sends its buffer, one message each %i ms', async (gapMs) => {
    await site.add({ when: WARM });
    for (let ageMs = 280 * S; ageMs > 0; ageMs -= 10 * S) {
      site.send('freezer', { temperature: 0 }, { ageMs });
      await site.pass(gapMs);
    }
    await report(-20, 10 * S);
    expect(site.sent).toEqual([]);
  });

  it('fire for a device whose clock is slow, although it keeps reporting', async () => {
    await site.add({ when: WARM });
    for (let sent = 0; sent < 8; sent++) {
      site.send('freezer', { temperature: 0 }, { ageMs: 120 * S });
      await site.pass(500);
    }
    expect(site.states).toEqual(['firing']);
  });

  it('fire if the newest of a backlog breaches', async () => {
    await site.add({ when: WARM });
    site.send('freezer', { temperature: 0 }, { waitedMs: 600 * S });
    await site.pass(5 * S);
    expect(site.states).toEqual(['firing']);
  });

  it('do not end an alert', async () => {
    await site.add({ when: WARM });
    await report(0);
    site.send('freezer', { temperature: -20 }, { isBackfill: true, ageMs: 30 * S });
    await site.pass(5 * S);
    expect(site.states).toEqual(['firing']);
  });
});

describe('failures', () => {
  it('keep the start of a pending alert, and a firing one through a restart of the site', async () => {
    await site.add({ when: WARM, forMs: 20 * S });
    const sinceMs = site.clock.wallMs();
    await report(-10, 10 * S);
    await site.kill('gateway-1');
    await report(-9, 12 * S);
    expect(site.sent).toMatchObject([{ state: 'firing', sinceMs }]);
    await site.kill('gateway-2');
    site.boot('gateway-1');
    await report(-8, 30 * S);
    await report(-20);
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('do not repeat an alert whose readings the new owner reads again', async () => {
    await site.add({ when: WARM });
    const firstMs = site.clock.wallMs();
    await report(0);
    await report(-20);
    await site.kill('gateway-1');
    site.send('freezer', { temperature: 0 }, { waitedMs: site.clock.wallMs() - firstMs });
    site.send('freezer', { temperature: -20 }, { waitedMs: site.clock.wallMs() - firstMs - 2 * S });
    await site.pass(5 * S);
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('hold a pending alert while readings wait that would cancel it', async () => {
    await site.add({ when: WARM, forMs: 10 * S });
    await report(0);
    site.report = { currentShards: [] };
    await site.pass(15 * S);
    site.report = {};
    site.send('freezer', { temperature: -20 }, { waitedMs: 14 * S });
    await site.pass(10 * S);
    expect(site.sent).toEqual([]);
  });

  it('are retried with backoff, in order, and under the same key after a failover', async () => {
    await site.add({ when: WARM });
    site.isBrokerUp = false;
    await report(0);
    await report(-20, 60 * S);
    expect(site.attempts.length).toBeGreaterThan(3);
    expect(site.attempts.length).toBeLessThan(9);
    expect((await view()).deliveries).toMatchObject({
      queued: 2,
      retried: site.attempts.length,
      lastError: { destination: 'MQTT' },
    });
    site.isBrokerUp = true;
    await site.kill('gateway-1');
    await site.pass(5 * S);
    expect(site.sent).toMatchObject([{ state: 'firing', id: site.attempts[0]?.id }, { state: 'resolved' }]);
    expect((await view()).deliveries).toMatchObject({ queued: 0, delivered: 2 });
  });

  it('do not reuse an idempotency key after a restore has set the sequence back', async () => {
    await site.add({ when: WARM });
    await report(0);
    const prefix = 'lattice/alerts/v1/';
    await site.settle(
      site.group.transaction({
        compare: [],
        success: [
          { op: 'delete', range: { prefix: `${prefix}events/` } },
          {
            op: 'put',
            key: `${prefix}head`,
            value: JSON.stringify({ sequence: 0, delivered: 0, retried: 0, failed: 0, dropped: 0 }),
          },
        ],
        failure: [],
      }),
    );
    await report(-20);
    expect(site.states).toEqual(['firing', 'resolved']);
    expect(site.sent[1]?.id).not.toBe(site.sent[0]?.id);
  });
});

describe('a silence', () => {
  const silence = (forMs: number): Promise<unknown> => site.settle(site.service.silence('rule', { forMs }, 'ada'));

  it('notifies at its end if the alert is still firing', async () => {
    await site.add({ when: WARM });
    await silence(10 * S);
    await report(0, 8 * S);
    expect(site.sent).toEqual([]);
    await site.pass(5 * S);
    await report(-20);
    expect(site.states).toEqual(['firing', 'resolved']);
    expect(site.points).toHaveLength(2);
  });

  it('keeps an alert that starts and ends within it in the history only', async () => {
    await site.add({ when: WARM });
    await silence(10 * S);
    await report(0);
    await report(-20, 20 * S);
    expect(site.sent).toEqual([]);
    expect(await site.service.history({ limit: 9 })).toMatchObject([
      { state: 'resolved', isSilenced: true },
      { state: 'firing', isSilenced: true },
    ]);
  });
});

describe('silent devices', () => {
  /** Each device reports every 20 s, at its own offset. */
  async function run(devices: readonly string[], seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      for (const [at, device] of devices.entries()) if (at % 20 === second % 20) site.send(device, { n: 1 });
      await site.pass(S);
    }
  }
  const fleet = (size: number): string[] => Array.from({ length: size }, (_, at) => `d-${at}`);

  it('are reported one by one, with their recovery', async () => {
    await site.add({ when: 'silent', forMs: 60 * S });
    await run(fleet(20), 20);
    await run(fleet(19), 60);
    await run(fleet(20), 40);
    expect(site.summaries).toEqual([
      expect.stringMatching(/^firing: d-19 has been silent for 6/),
      'resolved: d-19 is reporting again',
    ]);
  });

  it.each([
    [1_000, 60, [1_000]],
    [1_000, 25, [750, 250]],
    [5, 60, [5]],
  ])('are reported together when all %i stop, with --for %i s', async (size, forS, counts) => {
    await site.add({ when: 'silent', forMs: forS * S });
    await run(fleet(size), 20);
    await site.pass(120 * S);
    expect(site.sent).toMatchObject(counts.map((count) => ({ state: 'firing', device: 'site', count })));
    expect((await view()).active).toHaveLength(size);
    await run(fleet(size), 40);
    expect(site.sent.slice(counts.length)).toMatchObject(counts.map((count) => ({ state: 'resolved', count })));
  });

  it.each(['silent', 'node down'])('are one notification, by `%s`, when the broker is down', async (when) => {
    await site.add({ when: 'silent', forMs: 60 * S });
    if (when === 'node down') await site.add({ name: 'nodes', when });
    await run(fleet(20), 20);
    site.report = { brokers: [{ id: 'broker-1', isUp: false }], currentShards: [] };
    await site.pass(200 * S);
    site.report = {};
    await run(fleet(20), 80);
    expect(site.sent).toMatchObject([
      { when, state: 'firing' },
      { when, state: 'resolved' },
    ]);
  });

  it('do not hide a device that stays silent after an outage, or one that fails later', async () => {
    await site.add({ when: 'silent', forMs: 60 * S });
    await run(fleet(20), 20);
    await site.pass(120 * S);
    await run(fleet(19), 100);
    expect(site.summaries[1]).toMatch(/^resolved: 19 devices recovered: .*; 1 still firing$/);
    await run(fleet(18), 80);
    expect(site.sent.slice(2)).toMatchObject([{ state: 'firing', device: 'd-18' }]);
  });
});

describe('mesh conditions', () => {
  it.each<[string, Site['report'], string]>([
    ['node down', { brokers: [{ id: 'broker-1', isUp: false }] }, 'broker-1 is down'],
    ['disk filling', { diskPercent: 93 }, 'gateway-1: the disk is 93% full'],
    ['store unreachable', { storesDown: ['influx'] }, 'A store is unreachable from gateway-1, gateway-2'],
    [
      'readings dropped',
      { losses: [{ node: 'broker-1', cause: 'X', atMs: 1_700_000_020_000 }] },
      'broker-1 dropped readings',
    ],
  ])('%s fires and recovers', async (when, fault, summary) => {
    await site.add({ when, ...(when === 'disk filling' && { device: '*-1' }) });
    await site.pass(5 * S);
    site.report = fault;
    await site.pass(40 * S);
    site.report = {};
    await site.pass(5 * S);
    expect(site.sent).toMatchObject([
      { state: 'firing', summary: expect.stringContaining(summary) },
      { state: 'resolved' },
    ]);
  });

  it('notice a dead leader', async () => {
    await site.add({ when: 'node down' });
    await site.kill('gateway-1');
    await site.pass(40 * S);
    site.boot('gateway-1');
    await site.pass(5 * S);
    expect(site.summaries).toEqual(['firing: gateway-1 is down', 'resolved: gateway-1 is up again']);
  });
});

it('follows the anomaly detector, and ends its alert after a failover', async () => {
  await site.add({ when: 'anomaly' });
  for (let at = 0; at < 70; at++) await report(-20, 250);
  await report(30);
  await site.kill('gateway-1');
  await report(-20);
  expect(site.summaries).toEqual(['firing: freezer: anomaly in temperature (30)']);
  for (let at = 0; at < 70; at++) await report(-20, 250);
  expect(site.states).toEqual(['firing', 'resolved']);
});

describe('rules', () => {
  it.each([
    [{ when: 'temprature > 1' }, 'No matching device reports temprature. They report: temperature.'],
    [{ when: 'silent', device: 'frezer*' }, 'No device that has reported matches frezer*.'],
    [{ when: 'mode > 1' }, 'The latest values of mode are text or unavailable.'],
    [{ when: 'anomaly mode' }, 'The anomaly detector does not monitor mode; see anomalies.metrics.'],
    [{ when: 'node down', device: 'x' }, 'No broker or gateway matches x. Names: gateway-1, gateway-2, broker-1.'],
    [{ when: WARM }, undefined],
  ])('warn about %j', async (rule, warning) => {
    site.send('freezer', { temperature: -20, mode: 'eco' });
    expect((await site.add(rule)).warnings).toEqual(warning === undefined ? [] : [warning]);
  });

  it('distinguish destinations on one host', async () => {
    const urls = ['https://a.example/1', 'https://b.example/', 'https://a.example/2'];
    const rule = await site.add({ when: WARM, destinations: urls.map((url) => ({ channel: 'webhook', url })) });
    expect(rule.destinations.map(({ label }) => label)).toEqual([
      'json a.example',
      'json b.example',
      'json a.example (2)',
    ]);
  });

  it('warn about a slow clock only if that device reports the metric', async () => {
    await site.add({ when: WARM });
    site.send('freezer', { temperature: -20 });
    site.send('meter', { power: 1 }, { ageMs: 3_600 * S });
    await site.pass(5 * S);
    expect((await view()).rules[0]?.warnings).toEqual([]);
  });

  it('are audited under the user, and keep their secrets out of the KV store', async () => {
    const url = 'https://user:s3cr3t@s3cr3t.hooks.example/s3cr3t';
    const rule = await site.add({ when: WARM, destinations: [{ channel: 'webhook', url }] });
    expect(rule.destinations).toEqual([{ channel: 'webhook', label: 'json hooks.example' }]);
    await expect(site.add({ when: WARM })).rejects.toMatchObject({ code: 'ALERT_RULE_EXISTS' });
    await expect(site.settle(site.service.remove('other', 'ada'))).rejects.toMatchObject({
      code: 'ALERT_RULE_UNKNOWN',
    });
    expect(JSON.stringify(await site.settle(site.group.range({ prefix: 'l' })))).not.toContain('s3cr3t');
    const entry = await site.settle(entryAt(site.group, 2));
    expect(entry).toMatchObject({ act: 'alert.add', details: { name: 'rule', by: 'ada' } });
  });
});

it('sets no timer on a lone gateway before its first rule and after its last', async () => {
  await site.stop();
  site = await Site.start(['gateway-1']);
  const timersSet = async (): Promise<number> => {
    const setTimer = vi.spyOn(site.clock, 'setTimer');
    await report(-20, 10 * S);
    // Count the timers set, except the 10 ms ones with which the in-memory KV store polls its leases.
    const { length } = setTimer.mock.calls.filter(([delayMs]) => delayMs !== 10);
    setTimer.mockRestore();
    return length;
  };
  expect(await timersSet()).toBe(0);
  site.report = { storesDown: ['influx'] };
  await site.add({ name: 'store', when: 'store unreachable', forMs: 0 });
  await site.add({ when: WARM });
  await report(-10);
  expect(site.sent.map(({ rule, state }) => `${rule} ${state}`).sort()).toEqual(['rule firing', 'store firing']);
  for (const name of ['rule', 'store']) await site.settle(site.service.remove(name, 'ada'));
  await site.pass(10 * S);
  expect(site.states.slice(2)).toEqual(['resolved', 'resolved']);
  expect(await timersSet()).toBe(0);
});
