import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { parseQuery } from '../../../../core/protocol/fleet-query/parser.ts';
import { answerQuery } from '../../../../gateway/analytics/queries/answer.ts';
import { FLAGS } from '../../../../gateway/series/index.ts';
import { cases } from '../../../support/tier.ts';
import { batchOf } from '../../series/batch-of.ts';
import { CountingGateway, readingOf } from './gateways.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** Time after which counts are final. Longer than gateways take to replicate their counts. */
const SETTLED_MS = 11_000;

let clock: VirtualClock;
let a: CountingGateway;
let b: CountingGateway;

beforeEach(() => {
  clock = new VirtualClock(1_800_000_000_000);
  a = new CountingGateway(clock, 'a');
  b = new CountingGateway(clock, 'b');
});

const nextReading = (device = 'thermo', temperature = 20) => {
  clock.advance(200);
  return readingOf(device, clock.wallMs(), temperature);
};

const ask = (at: CountingGateway, question: string) =>
  answerQuery(parseQuery(question), { statistics: at.statistics, devices: { newest: () => [] } }, clock.wallMs());

function countAt(gateway: CountingGateway): number {
  return Number(ask(gateway, 'count(readings) last 24h').rows[0]?.value ?? 0);
}

async function runFor(durationMs: number): Promise<void> {
  for (let ms = 0; ms < durationMs; ms += 1_000) {
    clock.advance(1_000);
    await setImmediate();
  }
}

function settle(...gateways: CountingGateway[]): void {
  clock.advance(SETTLED_MS);
  for (const gateway of gateways) gateway.gatherer.flush();
}

describe('a gateway gathering statistics', () => {
  it('resumes from its own cells after a kill, including unpublished buffered readings', async () => {
    a.owns(nextReading());
    for (let n = 0; n < 10; n++) await a.take(nextReading());
    a.gatherer.flush();
    for (let n = 0; n < 5; n++) await a.take(nextReading());
    await a.restart();
    for (let n = 0; n < 3; n++) await a.take(nextReading());
    settle(a);
    expect(countAt(a)).toBe(18);
    await a.restart();
    settle(a);
    expect(countAt(a)).toBe(18);
  });

  it.each(['restart', 'failover', 'failover to a former owner'])('counts each reading once in a %s', async (kind) => {
    for (let seed = 0; seed < 36; seed++) {
      const [saved, committed] = [seed % 6, Math.floor(seed / 6)];
      [a, b] = [new CountingGateway(clock, 'a'), new CountingGateway(clock, 'b')];
      const first = kind === 'failover to a former owner' ? b : a;
      first.owns(nextReading());
      await first.take(nextReading());
      b.shards.clear();
      a.owns(nextReading());
      await a.take(nextReading());
      settle(a);
      a.tell(b);
      settle(b);
      const readings = [];
      while (readings.length < 5) {
        const reading = nextReading();
        await a.take(reading);
        if (readings.push(reading) === saved) a.gatherer.flush();
      }
      a.tell(b);
      a.shards.clear();
      await a.restart();
      const next = kind === 'restart' ? a : b;
      next.owns(nextReading());
      for (const reading of readings.slice(committed)) await next.take(reading, next === b ? reading.tsMs : undefined);
      await next.take(nextReading());
      settle(b);
      b.tell(a);
      settle(a);
      expect({ saved, committed, count: countAt(a) }).toEqual({ saved, committed, count: 8 });
    }
  });

  it.each([true, false])(
    'survives a crash before its first flush, and another after one (alone: %s)',
    async (isAlone) => {
      a.owns(nextReading());
      a.gatherer.start();
      // Disables the gatherer's flush, since its timers outlive the simulated crash.
      vi.spyOn(a.gatherer, 'flush').mockReturnValue();
      for (let crashes = 0; crashes < 2; crashes++) {
        await a.take(nextReading());
        await a.restart({ isAlone });
        clock.advance(5_000);
        a.gatherer.flush();
      }
      clock.advance(SETTLED_MS);
      a.gatherer.flush();
      expect(countAt(a)).toBe(2);
    },
  );

  it('recognizes a reading that is fetched again under a new name', async () => {
    const reading = { ...nextReading(), tieBreak: 7 };
    const renamed = { ...reading, device: 'cellar' };
    a.owns(reading, renamed);
    await a.take(reading);
    a.gatherer.flush();
    await a.restart();
    await a.take({ ...renamed, tieBreak: 8 });
    settle(a);
    expect(countAt(a)).toBe(2);
    await a.take(renamed);
    settle(a);
    expect(countAt(a)).toBe(2);
  });

  it('leaves its standby only what was unpublished when it died', async () => {
    a.owns(nextReading());
    const kept = [];
    for (let n = 0; n < 20; n++) {
      const reading = nextReading();
      kept.push({ reading, keptMs: clock.wallMs() });
      await a.take(reading);
      if (n === 11) a.gatherer.flush();
    }
    a.tell(b);
    b.owns(nextReading());
    // None of the readings reached the store, so standby gateway b ingests all of them again.
    for (const { reading, keptMs } of kept) await b.take(reading, keptMs);
    for (let n = 0; n < 4; n++) await b.take(nextReading());
    settle(b);
    expect(countAt(b)).toBe(24);
    // Gateway a restarts with the remaining readings in its buffer, and learns that gateway b has taken over.
    a.shards.clear();
    await a.restart();
    b.tell(a);
    settle(a);
    expect(countAt(a)).toBe(24);
  });

  it('has counted what it took when a shard is handed over, although the next owner takes some of it too', async () => {
    a.owns(nextReading());
    const readings = Array.from({ length: 8 }, () => ({ reading: nextReading(), keptMs: clock.wallMs() }));
    for (const { reading } of readings) await a.take(reading);
    a.shards.clear();
    b.owns(nextReading());
    for (const { reading, keptMs } of readings.slice(5)) await b.take(reading, keptMs);
    await b.take(nextReading());
    b.gatherer.flush();
    a.gatherer.flush();
    a.tell(b);
    settle(b);
    expect(countAt(b)).toBe(9);
  });

  it.each(['goes on', 'is silent'])(
    'counts nothing from a stall during which another took over, when the device %s',
    async (then) => {
      a.owns(nextReading());
      a.gatherer.start();
      await a.take(nextReading());
      // Gateway a stalls, so its timers do not run, and gateway b takes over its shard.
      const missed = Array.from({ length: 15 }, () => ({ reading: nextReading(), keptMs: clock.wallMs() }));
      b.owns(nextReading());
      for (const { reading, keptMs } of missed) await b.take(reading, keptMs);
      if (then === 'goes on') await b.take(nextReading());
      // Gateway a resumes, and ingests its backlog before it learns of the new shard map.
      for (const { reading } of missed) await a.take(reading);
      a.shards.clear();
      settle(b);
      b.tell(a);
      settle(a);
      a.gatherer.stop();
      expect(countAt(a)).toBe(then === 'goes on' ? 17 : 16);
    },
  );

  it('counts readings from a stall if nobody took over', async () => {
    a.owns(nextReading());
    a.gatherer.start();
    const waited = Array.from({ length: 15 }, () => nextReading());
    for (const reading of waited) await a.take(reading);
    settle(a);
    a.gatherer.stop();
    expect(countAt(a)).toBe(15);
  });

  it('counts a range of a batch by site and window, without known readings and values that are no numbers', () => {
    const nowMs = clock.wallMs();
    const readings = [
      readingOf('before', nowMs, 1),
      readingOf('one', nowMs, 2),
      readingOf('one', nowMs, 4, 'south'),
      readingOf('known', nowMs, 8),
      readingOf('two', nowMs - 3 * HOUR_MS, 16),
      { ...readingOf('two', nowMs, 0), metrics: { mode: 'eco', on: true, temperature: 32 } },
      readingOf('old', nowMs - 25 * HOUR_MS, 64),
      readingOf('after', nowMs, 128),
    ];
    a.owns(...readings);
    const batch = batchOf(readings, a.table);
    batch.flags[3] = FLAGS.known;
    a.gatherer.noteBatch(batch, 1, 7);
    a.gatherer.flush();
    expect(ask(a, 'sum(temperature) last 1h').rows).toMatchObject([{ value: 38 }]);
    expect(ask(a, 'sum(temperature) last 24h').rows).toMatchObject([{ value: 54 }]);
    expect(ask(a, 'distinct(device) last 24h').rows).toMatchObject([{ value: 3 }]);
    expect(new Set(a.statistics.numbers(undefined, 0).map(({ metric }) => metric))).toEqual(new Set(['temperature']));
    expect(a.statistics.totals('readings')).toEqual([
      { site: 'north', value: 4 },
      { site: 'south', value: 1 },
    ]);
    expect(a.gatherer.leftOut.tooOld).toBe(1);
  });

  it('follows changes when a row is replaced, and starts over when a shard is handed over', () => {
    const changesAfter = (...readings: [device: string, value: number][]) => {
      clock.advance(MINUTE_MS);
      for (const [device, value] of readings) a.note(nextReading(device, value));
      a.gatherer.compact();
      return a.statistics.changes('temperature', 5, clock.wallMs()).map(({ device, from, to }) => [device, from, to]);
    };
    a.owns(nextReading('one'), nextReading('two'));
    changesAfter(['one', 10]);
    a.table.delete(a.table.rowOf('north', 'one'));
    expect(changesAfter(['one', 15])).toEqual([['one', 10, 15]]);
    a.gatherer.forget(a.shards);
    // The second device reuses the first one's slot.
    expect(changesAfter(['two', 50], ['one', 20])).toEqual([]);
    expect(changesAfter(['two', 53], ['one', 21])).toEqual([
      ['two', 50, 53],
      ['one', 20, 21],
    ]);
  });

  it.each([true, false])(
    'writes while idle only if another gateway may read it (unobserved: %s)',
    async (isUnobserved) => {
      await a.restart({ isUnobserved });
      a.owns(nextReading());
      a.gatherer.start();
      await runFor(MINUTE_MS);
      const silentMs = clock.wallMs() - (a.statistics.sources()[0]?.writtenMs ?? 0);
      expect(silentMs > 50_000).toBe(isUnobserved);
      a.gatherer.refresh();
      expect(ask(a, 'count(readings) last 1h').sources).toMatchObject([{ isAway: false }]);
      await a.take(nextReading());
      await runFor(5_000);
      expect(countAt(a)).toBe(isUnobserved ? 0 : 1);
      a.gatherer.refresh();
      expect(countAt(a)).toBe(1);
      a.gatherer.stop();
    },
  );

  it('keeps minutes for an hour and ten minutes for a day, and then nothing', async () => {
    a.owns(nextReading());
    for (let minute = 0; minute < 200; minute++) {
      await a.take(nextReading('thermo', minute));
      a.gatherer.flush();
      a.gatherer.compact();
      clock.advance(MINUTE_MS);
    }
    expect(countAt(a)).toBe(200);
    expect(ask(a, 'max(temperature) last 24h').rows).toEqual([{ value: 199, count: 200 }]);
    // One-minute windows are kept for about 70 minutes. Older data is merged into coarser windows.
    const cells = a.state.sizes.entries - a.state.sizes.removals;
    expect(cells).toBeLessThan(2 * (70 + 15) + 10);
    clock.advance(25 * HOUR_MS);
    a.gatherer.compact();
    expect(countAt(a)).toBe(0);
    expect(a.state.sizes.entries - a.state.sizes.removals).toBeLessThan(10);
  });

  it('does not accumulate state while a gateway that must see its deletions is offline', async () => {
    a.owns(nextReading());
    const entriesAfter = async (hours: number): Promise<number> => {
      for (let minute = 0; minute < hours * 60; minute++) {
        await a.take(nextReading());
        a.gatherer.flush();
        a.gatherer.compact();
        clock.advance(MINUTE_MS);
      }
      return a.state.sizes.entries;
    };
    const before = await entriesAfter(4);
    // After the first hours, the state grows only by its ten-minute windows.
    expect((await entriesAfter(4)) - before).toBeLessThan(2 * 30);
    expect(countAt(a)).toBe(480);
  });

  it('resumes pending rollups after hours of downtime', async () => {
    a.owns(nextReading());
    for (let minute = 0; minute < 20; minute++) {
      await a.take(nextReading());
      clock.advance(MINUTE_MS);
    }
    a.gatherer.flush();
    clock.advance(108 * MINUTE_MS);
    for (let minute = 0; minute < 20; minute++) {
      await a.take(nextReading());
      clock.advance(MINUTE_MS);
    }
    a.gatherer.flush();
    expect(countAt(a)).toBe(40);
    a.gatherer.compact();
    expect(countAt(a)).toBe(40);
  });

  it('puts late readings in the right window, even an aged one', async () => {
    a.owns(nextReading());
    const lateMs = clock.wallMs();
    clock.advance(3 * HOUR_MS);
    await a.take(readingOf('thermo', lateMs, 7));
    await a.take(nextReading('thermo', 20));
    a.gatherer.flush();
    expect(ask(a, 'min(temperature) last 1h').rows).toMatchObject([{ value: 20 }]);
    expect(ask(a, 'min(temperature) last 4h').rows).toMatchObject([{ value: 7 }]);
  });
});

it('converges on every gateway, regardless of gossip order and repeats', async () => {
  const step = fc.oneof(
    fc.record({
      kind: fc.constant('read' as const),
      at: fc.nat(2),
      device: fc.nat(9),
      value: fc.integer({ min: -50, max: 50 }),
    }),
    fc.record({ kind: fc.constant('flush' as const), at: fc.nat(2) }),
    fc.record({ kind: fc.constant('tell' as const), at: fc.nat(2), to: fc.nat(2) }),
    fc.record({ kind: fc.constant('wait' as const), minutes: fc.nat(15) }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      clock = new VirtualClock(1_800_000_000_000);
      const gateways = ['a', 'b', 'c'].map((name) => new CountingGateway(clock, name));
      const values: number[] = [];
      for (const step of steps) {
        if (step.kind === 'wait') {
          clock.advance(step.minutes * MINUTE_MS);
          continue;
        }
        const gateway = gateways[step.at] as CountingGateway;
        if (step.kind === 'read') {
          const reading = readingOf(`${step.at}-${step.device}`, clock.wallMs(), step.value);
          gateway.owns(reading);
          gateway.note(reading);
          values.push(step.value);
        } else if (step.kind === 'flush') {
          gateway.gatherer.flush();
          gateway.gatherer.compact();
        } else {
          gateway.tell(gateways[step.to] as CountingGateway);
        }
      }
      for (const gateway of gateways) gateway.gatherer.flush();
      for (const from of [...gateways, ...gateways]) for (const to of gateways) if (to !== from) from.tell(to);
      const questions = ['sum(temperature) last 24h', 'p50(temperature) last 24h', 'distinct(device) last 24h'];
      const answers = gateways.map((gateway) => questions.map((question) => ask(gateway, question).rows));
      expect(answers[1]).toEqual(answers[0]);
      expect(answers[2]).toEqual(answers[0]);
      expect(answers[0]?.[0]?.[0]?.count ?? 0).toBe(values.length);
      expect(answers[0]?.[0]?.[0]?.value ?? 0).toBe(values.reduce((sum, value) => sum + value, 0));
    }),
    { numRuns: cases(60) },
  );
});
