import { Duplex } from 'node:stream';
import fc from 'fast-check';
import crc16 from 'modbus-serial/utils/crc16.js';
import { describe, expect, it } from 'vitest';
import { messageOf } from '../../../core/errors/index.ts';
import { Bus } from '../../../core/modbus/bus/bus.ts';
import { type ModbusTarget, parseModbusUrl, type RegisterMap } from '../../../core/modbus/index.ts';
import { VirtualClock } from '../../../core/time/index.ts';

interface Sent {
  unit: number;
  code: number;
  address: number;
  count: number;
  atMs: number;
}
type Behavior = (request: Sent) => { delayMs?: number; exception?: number; fault?: 'silent' | 'close' | 'garbled' };

const mapOf = (...addresses: number[]): RegisterMap => ({
  registers: addresses.map((holding) => ({ name: `r${holding}`, holding, writable: true })),
});
const withCrc = (bytes: number[]): number[] => {
  const crc = crc16(Buffer.from(bytes));
  return [...bytes, crc & 0xff, crc >> 8];
};

/** A bus in virtual time, on which a register holds 1000 × its unit + its address. Each unit responds in order. */
function simulate(scheme: 'tcp' | 'rtu+tcp', behavior: Behavior = () => ({})) {
  const clock = new VirtualClock();
  const sent: Sent[] = [];
  const streams: Duplex[] = [];
  const busyUntilMs: number[] = [];
  const respond = (bytes: Buffer): void => {
    const frame = scheme === 'tcp' ? bytes.subarray(6) : bytes;
    const [unit, code, address, count] = [frame[0]!, frame[1]!, frame.readUInt16BE(2), frame.readUInt16BE(4)];
    const request = { unit, code, address, count, atMs: clock.monotonicMs() };
    sent.push(request);
    const { delayMs = 5, exception, fault } = behavior(request);
    if (fault === 'close') streams.at(-1)?.destroy();
    if (fault === 'close' || fault === 'silent') return;
    const words = Array.from({ length: code === 3 ? count : 0 }, (_, at) => 1_000 * unit + address + at);
    const data = code === 3 ? [2 * count, ...words.flatMap((word) => [word >> 8, word & 0xff])] : frame.subarray(2, 6);
    const body = exception ? [unit, code | 0x80, exception] : [unit, code, ...data];
    const response = scheme === 'tcp' ? [bytes[0]!, bytes[1]!, 0, 0, 0, body.length, ...body] : [0, ...withCrc(body)];
    if (fault === 'garbled') response[3]! ^= 1;
    busyUntilMs[unit] = Math.max(busyUntilMs[unit] ?? 0, request.atMs + delayMs) + 0.001;
    clock.setTimer(busyUntilMs[unit] - request.atMs, () => {
      for (const part of [response.slice(0, 4), response.slice(4)]) streams.at(-1)?.emit('data', Buffer.from(part));
    });
  };
  const bus = new Bus(clock, async () => {
    const write = (bytes: Buffer, _encoding: string, done: () => void): void => {
      respond(bytes);
      done();
    };
    streams.push(new Duplex({ read() {}, write }));
    return streams.at(-1) as Duplex;
  });
  const target = (unit: number): ModbusTarget => parseModbusUrl(`${scheme}://simulated/${unit}?pause=20ms`);
  async function run<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const finish = (): boolean => (isDone = true);
    work.then(finish, finish);
    for (;;) {
      await new Promise(setImmediate);
      if (isDone) return work;
      clock.advance((clock.nextDueMs() ?? clock.monotonicMs()) - clock.monotonicMs());
    }
  }
  const read = (unit: number, map: RegisterMap): ReturnType<Bus['read']> => run(bus.read(target(unit), map));
  const requests = (): string[] => sent.splice(0).map(({ code, address, count }) => `${code}:${address}+${count}`);
  return { bus, clock, sent, streams, target, run, read, requests };
}

describe.each(['tcp', 'rtu+tcp'] as const)('a %s bus', (scheme) => {
  it('sends one request at a time on one connection, pauses between them, and puts writes first', async () => {
    const { bus, sent, streams, target, run } = simulate(scheme);
    const reads = [1, 2, 3].map((unit) => bus.read(target(unit), mapOf(0)));
    await run(Promise.all([...reads, bus.write(target(4), mapOf(0), 'r0', 7)]));
    expect(sent.map(({ unit }) => unit)).toEqual([1, 4, 2, 3]);
    expect(sent.map(({ atMs }) => Math.round(atMs - sent[0]!.atMs))).toEqual([0, 25, 50, 75]);
    expect(streams).toHaveLength(1);
  });

  it('splits a refused request, and remembers the split for an hour', async () => {
    const { clock, read, requests } = simulate(scheme, ({ address, count }) =>
      address <= 2 && address + count > 2 ? { exception: 2 } : {},
    );
    const map = mapOf(0, 1, 2, 3);
    const result = await read(1, map);
    expect(result.values).toEqual({ r0: 1_000, r1: 1_001, r2: null, r3: 1_003 });
    expect(Object.keys(result.errors)).toEqual(['r2']);
    requests();
    expect(await read(1, map)).toEqual(result);
    expect(requests()).toEqual(['3:0+2', '3:2+1', '3:3+1']);
    clock.advance(3_600_000);
    await read(1, map);
    expect(requests()[0]).toBe('3:0+4');
  });

  it.each([6, 11])('does not split on exception %i', async (exception) => {
    const { read, requests } = simulate(scheme, () => ({ exception }));
    expect((await read(1, mapOf(0, 1))).values).toEqual({ r0: null, r1: null });
    expect(requests()).toEqual(['3:0+2']);
  });

  it('gives dead units a small share of the bus, and finds them again', async () => {
    let dead = [2, 3, 4];
    const { clock, sent, read } = simulate(scheme, ({ unit }) => (dead.includes(unit) ? { fault: 'silent' } : {}));
    const map = mapOf(0, 10, 20);
    const pollFor = async (durationMs: number): Promise<unknown[]> => {
      const values = [];
      for (const endMs = clock.monotonicMs() + durationMs; clock.monotonicMs() < endMs; clock.advance(1_000))
        for (const unit of [1, 2, 3, 4]) values[unit - 1] = (await read(unit, map)).values['r20'];
      return values;
    };
    expect(await pollFor(60_000)).toEqual([1_020, null, null, null]);
    sent.length = 0;
    await pollFor(100_000);
    expect(sent.filter(({ unit }) => unit !== 1).length).toBeLessThanOrEqual(12);
    dead = [];
    expect(await pollFor(35_000)).toEqual([1_020, 2_020, 3_020, 4_020]);
  });

  it('reads the rest of a unit that ignores bad addresses', async () => {
    const { read, requests } = simulate(scheme, ({ address }) => (address < 20 ? { fault: 'silent' } : {}));
    const map = mapOf(0, 10, 20, 30);
    for (let poll = 0; poll < 6; poll++) await read(1, map);
    requests();
    expect((await read(1, map)).values).toEqual({ r0: null, r10: null, r20: 1_020, r30: 1_030 });
    expect(requests()).toEqual(['3:20+1', '3:30+1']);
  });

  it('never takes a late, lost or garbled response for another one, and recovers', async () => {
    const behavior = fc.oneof(
      { arbitrary: fc.constant({}), weight: 3 },
      { arbitrary: fc.record({ delayMs: fc.integer({ min: 900, max: 9_000 }) }), weight: 2 },
      fc.record({ delayMs: fc.nat(3_000), exception: fc.constant(6) }),
      fc.record({ fault: fc.constantFrom('silent' as const, 'close' as const, 'garbled' as const) }),
    );
    await fc.assert(
      fc.asyncProperty(fc.array(behavior, { maxLength: 12 }), async ([...script]) => {
        const { clock, read } = simulate(scheme, () => script.shift() ?? {});
        const map = mapOf(0, 10, 20, 21);
        for (let poll = 0; poll < 6 || script.length > 0; poll++, clock.advance(100)) {
          const unit = 1 + (poll % 2);
          for (const [name, value] of Object.entries((await read(unit, map)).values))
            expect([null, 1_000 * unit + Number(name.slice(1))]).toContain(value);
        }
        clock.advance(60_000);
        expect((await read(1, map)).errors).toEqual({});
      }),
      { numRuns: 60 },
    );
  });

  it('repeats a read on a new connection, but never a write', async () => {
    const faults = [undefined, 'close', undefined, 'close'] as const;
    let at = 0;
    const { bus, read, run, target, sent } = simulate(scheme, ({ count, code }) => {
      const fault = code === 3 && count === 2 ? undefined : faults[at++];
      return fault ? { fault } : {};
    });
    await read(1, mapOf(0));
    expect((await read(1, mapOf(0))).values).toEqual({ r0: 1_000 });
    await expect(run(bus.write(target(1), mapOf(0), 'r0', 1))).rejects.toThrow('not confirmed: lost the connection');
    expect(sent.filter(({ code }) => code === 6)).toHaveLength(1);
  });

  it('replaces a connection that has gone silent', async () => {
    const { read, streams } = simulate(scheme, () => (streams.length === 1 ? { fault: 'silent' } : {}));
    for (let poll = 0; poll < 5; poll++) await read(1, mapOf(0));
    expect((await read(1, mapOf(0))).values).toEqual({ r0: 1_000 });
  });

  it('writes only writable points, with function 16 if the device lacks function 6', async () => {
    const { bus, run, target, requests } = simulate(scheme, ({ code }) => (code === 6 ? { exception: 1 } : {}));
    await expect(bus.write(target(1), { registers: [{ name: 'x', holding: 0 }] }, 'x', 1)).rejects.toThrow('writable');
    await run(bus.write(target(1), mapOf(5), 'r5', 1));
    expect(requests()).toEqual(['6:5+1', '16:5+1']);
  });

  it('does not send a write that has expired or does not fit the queue', async () => {
    const { bus, run, target, sent } = simulate(scheme, () => ({ delayMs: 900 }));
    const writes = Array.from({ length: 70 }, () => bus.write(target(1), mapOf(0), 'r0', 1).catch(messageOf));
    await expect(writes[69]).resolves.toContain('too busy');
    const refused = (await run(Promise.all(writes))).filter((message) => message?.includes('too busy'));
    expect([sent.length, refused.length]).toEqual([11, 59]);
  });

  it('ends waiting requests when it is closed', async () => {
    const { bus, target, streams, clock } = simulate(scheme, () => ({ fault: 'silent' }));
    const reads = Promise.all([1, 2].map((unit) => bus.read(target(unit), mapOf(0))));
    await new Promise(setImmediate);
    await bus.close();
    expect((await reads).map(({ errors }) => errors['r0'])).toEqual(['the bus is closed', 'the bus is closed']);
    expect([streams.map(({ destroyed }) => destroyed), clock.nextDueMs()]).toEqual([[true], undefined]);
  });
});
