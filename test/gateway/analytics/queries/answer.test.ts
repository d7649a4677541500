import { beforeEach, describe, expect, it } from 'vitest';
import { answerText } from '../../../../cli/commands/query/query.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { parseQuery } from '../../../../core/protocol/fleet-query/parser.ts';
import { answerQuery, type Fleet } from '../../../../gateway/analytics/queries/answer.ts';
import { CountingGateway, readingOf } from '../statistics/gateways.ts';

const MINUTE_MS = 60_000;

let clock: VirtualClock;
let north1: CountingGateway;
let north2: CountingGateway;
let south: CountingGateway;

beforeEach(() => {
  clock = new VirtualClock(1_800_000_000_000);
  north1 = new CountingGateway(clock, 'gateway-1', 'north');
  north2 = new CountingGateway(clock, 'gateway-2', 'north');
  south = new CountingGateway(clock, 'gateway-1', 'south');
});

function note(gateway: CountingGateway, device: string, temperature: number, site = 'north'): void {
  const reading = readingOf(device, clock.wallMs(), temperature, site);
  gateway.owns(reading);
  gateway.note(reading);
}

/** Flushes all gateways and replicates their state to north1. */
function tell(): void {
  for (const gateway of [north1, north2, south]) gateway.gatherer.flush();
  north2.tell(north1);
  south.tell(north1);
}

const devices: Fleet['devices'] = {
  newest: () => [
    { site: 'north', device: 'door', value: true, seenMs: clock.wallMs() - 5_000 },
    { site: 'north', device: 'attic', value: 30, seenMs: undefined },
    { site: 'south', device: 'cellar', value: 12, seenMs: clock.wallMs() },
  ],
};

const ask = (question: string) =>
  answerQuery(parseQuery(question), { statistics: north1.statistics, devices }, clock.wallMs());

describe('a query to one gateway', () => {
  it('covers all gateways, grouped as requested', () => {
    note(north1, 'attic', 30);
    note(north1, 'attic', 32);
    note(north2, 'cellar', 10);
    note(south, 'attic', 20, 'south');
    tell();
    expect(ask('mean(temperature) by site').rows).toEqual([
      { site: 'north', value: 24, count: 3 },
      { site: 'south', value: 20, count: 1 },
    ]);
    expect(ask('max(temperature) by gateway where site = north').rows).toEqual([
      { gateway: 'north/gateway-1', value: 32, count: 2 },
      { gateway: 'north/gateway-2', value: 10, count: 1 },
    ]);
    expect(ask('distinct(device)').rows).toEqual([{ value: 3, count: 4 }]);
    expect(ask('top 1 count(*) by site').rows).toEqual([{ site: 'north', metric: 'temperature', value: 3, count: 3 }]);
    expect(ask('total(readings) by site').rows).toEqual([
      { site: 'north', value: 3 },
      { site: 'south', value: 1 },
    ]);
    expect(ask('mean(humidity)').rows).toEqual([]);
  });

  it('counts a site once whose readings other sites take too', () => {
    note(north1, 'attic', 30);
    note(south, 'attic', 30);
    note(south, 'attic', 31);
    tell();
    expect(ask('count(temperature) by site').rows).toEqual([{ site: 'north', value: 1, count: 1 }]);
  });

  it('has the newest values of devices', () => {
    expect(ask('last(state) where site = north').rows).toEqual([
      { device: 'north/attic', value: 30, seenMs: undefined },
      { device: 'north/door', value: true, seenMs: clock.wallMs() - 5_000 },
    ]);
    expect(ask('top 1 last(state)').rows).toMatchObject([{ device: 'north/attic' }]);
    expect(ask('last(state) where device = cellar').rows).toMatchObject([{ device: 'south/cellar' }]);
  });

  it('finds the devices whose values changed most, on any gateway', () => {
    for (let minute = 0; minute <= 15; minute++) {
      note(north1, 'steady', 20);
      note(north1, 'oven', 20 + 10 * minute);
      note(north2, 'freezer', -2 * minute);
      note(north2, 'room', 20 + (minute > 12 ? 1 : 0));
      for (const gateway of [north1, north2]) gateway.gatherer.compact();
      clock.advance(MINUTE_MS);
    }
    tell();
    expect(ask('top 2 changes(temperature) last 10m').rows).toEqual([
      { device: 'north/oven', value: 100, from: 70, to: 170 },
      { device: 'north/freezer', value: -20, from: -10, to: -30 },
    ]);
    expect(ask('changes(temperature) last 1m').rows.map(({ device }) => device)).toEqual([
      'north/freezer',
      'north/oven',
    ]);
    expect(ask('changes(temperature) last 60m').rows).toContainEqual({
      device: 'north/room',
      value: 1,
      from: 20,
      to: 21,
    });
  });

  it('reports its freshness and offline gateways', () => {
    note(north1, 'attic', 30);
    note(north2, 'cellar', 10);
    tell();
    const toldMs = clock.wallMs();
    clock.advance(2 * MINUTE_MS);
    north1.gatherer.flush();
    const question = 'p50(temperature) by site last 1h';
    const answer = ask(question);
    const states = answer.sources.map(({ gateway, isAway }) => [gateway, isAway]);
    expect(states).toEqual([
      ['north/gateway-1', false],
      ['north/gateway-2', true],
      ['south/gateway-1', true],
    ]);
    expect(Math.abs((answer.sources[1]?.writtenMs ?? 0) - toldMs)).toBeLessThan(10);
    const text = answerText(answer, parseQuery(question));
    expect(text).toMatch(/^SITE +VALUE +READINGS\nnorth +10 °C +2\n/);
    expect(answerText(ask('count(temperature)'), parseQuery('count(temperature)'))).toMatch(/^VALUE +READINGS\n2 +2\n/);
    expect(text).toContain('STALE data from offline gateways: north/gateway-2 (last seen 2 min ago)');
  });
});
