import { Duplex } from 'node:stream';
import * as fc from 'fast-check';
import crc16 from 'modbus-serial/utils/crc16.js';
import { describe, expect, it } from 'vitest';
import { messageOf } from '../../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { Bus } from '../../../../core/inputs/modbus/bus/bus.ts';
import { type ModbusTarget, parseModbusUrl, type RegisterMap } from '../../../../core/inputs/modbus/index.ts';
import { cases } from '../../../support/tier.ts';

interface Sent {
  unit: number;
  code: number;
  address: number;
  count: number;
  atMs: number;
}
type Behavior = (request: Sent) => { delayMs?: number; exception?: number; fault?: 'silent' | 'close' | 'garbled' };

interface Line {
  /** The adapter echoes each request, in chunks of this size. */
  echoBytes?: number;
  /** Maps a request's Modbus TCP transaction id to the id in the simulated response. Default: the same id. */
  idOf?: (id: number) => number;
  options?: string;
}

const mapOf = (...addresses: number[]): RegisterMap => ({
  registers: addresses.map((holding) => ({ name: `r${holding}`, holding, writable: true })),
});
const withCrc = (bytes: number[]): number[] => {
  const crc = crc16(Buffer.from(bytes));
  return [...bytes, crc & 0xff, crc >> 8];
};

/** A bus in virtual time, on which a register holds 1000 × its unit + its address, and even coils are on. Each unit responds in order. */
function simulate(scheme: 'tcp' | 'rtu+tcp', behavior: Behavior = () => ({}), line: Line = {}) {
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
    const { echoBytes = 0, idOf = Number } = line;
    for (let at = 0; echoBytes > 0 && at < bytes.length; at += echoBytes)
      queueMicrotask(() => streams.at(-1)?.emit('data', bytes.subarray(at, at + echoBytes)));
    if (fault === 'close') streams.at(-1)?.destroy();
    if (fault === 'close' || fault === 'silent') return;
    const words = Array.from({ length: code === 3 ? count : 0 }, (_, at) => 1_000 * unit + address + at);
    const held =
      code === 1 ? Buffer.alloc(Math.ceil(count / 8), 0x55) : words.flatMap((word) => [word >> 8, word & 0xff]);
    const id = idOf(bytes.readUInt16BE(0));
    const data = code <= 3 ? [held.length, ...held] : frame.subarray(2, 6);
    const body = exception ? [unit, code | 0x80, exception] : [unit, code, ...data];
    const response = scheme === 'tcp' ? [id >> 8, id & 0xff, 0, 0, 0, body.length, ...body] : [0, ...withCrc(body)];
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
  const target = (unit: number): ModbusTarget =>
    parseModbusUrl(`${scheme}://simulated/${unit}?pause=20ms${line.options ?? ''}`);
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

describe.each<['tcp' | 'rtu+tcp', Line]>([
  ['tcp', {}],
  ['tcp', { idOf: () => 0, options: '&transactionId=ignore' }],
  ['rtu+tcp', {}],
  ['rtu+tcp', { echoBytes: 3 }],
])('a %s bus with %j', (scheme, line) => {
  const open = (behavior?: Behavior) => simulate(scheme, behavior, line);

  it('sends one request at a time on one connection, pauses between them, and puts writes first', async () => {
    const { bus, sent, streams, target, run } = open();
    const reads = [1, 2, 3].map((unit) => bus.read(target(unit), mapOf(0)));
    await run(Promise.all([...reads, bus.write(target(4), mapOf(0), 'r0', 7)]));
    expect(sent.map(({ unit }) => unit)).toEqual([1, 4, 2, 3]);
    expect(sent.map(({ atMs }) => Math.round(atMs - sent[0]!.atMs))).toEqual([0, 25, 50, 75]);
    expect(streams).toHaveLength(1);
  });

  it('splits a refused request, and remembers the split for an hour', async () => {
    const { clock, read, requests } = open(({ address, count }) =>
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
    const { read, requests } = open(() => ({ exception }));
    expect((await read(1, mapOf(0, 1))).values).toEqual({ r0: null, r1: null });
    expect(requests()).toEqual(['3:0+2']);
  });

  it('gives dead units a small share of the bus, and finds them again', async () => {
    let dead = [2, 3, 4];
    const { clock, sent, read } = open(({ unit }) => (dead.includes(unit) ? { fault: 'silent' } : {}));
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
    const { read, requests } = open(({ address }) => (address < 20 ? { fault: 'silent' } : {}));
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
      fc.property(fc.array(behavior, { maxLength: 12 }), async ([...script]) => {
        const { clock, read } = open(() => script.shift() ?? {});
        const map = mapOf(0, 10, 20, 21);
        for (let poll = 0; poll < 6 || script.length > 0; poll++, clock.advance(100)) {
          const unit = 1 + (poll % 2);
          for (const [name, value] of Object.entries((await read(unit, map)).values))
            expect([null, 1_000 * unit + Number(name.slice(1))]).toContain(value);
        }
        clock.advance(60_000);
        expect((await read(1, map)).errors).toEqual({});
      }),
      { numRuns: cases(60) },
    );
  });

  it('repeats a read on a new connection, but never a write', async () => {
    const faults = [undefined, 'close', undefined, 'close'] as const;
    let at = 0;
    const { bus, read, run, target, sent } = open(({ count, code }) => {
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
    const { bus, run, target, requests } = open(({ code }) => (code === 6 ? { exception: 1 } : {}));
    await expect(bus.write(target(1), { registers: [{ name: 'x', holding: 0 }] }, 'x', 1)).rejects.toThrow('writable');
    await run(bus.write(target(1), mapOf(5), 'r5', 1));
    expect(requests()).toEqual([...(scheme === 'tcp' ? [] : ['3:5+1']), '6:5+1', '16:5+1']);
  });

  it('does not send a write that has expired or does not fit the queue', async () => {
    const { bus, run, target, sent } = open(() => ({ delayMs: 900 }));
    const writes = Array.from({ length: 70 }, () => bus.write(target(1), mapOf(0), 'r0', 1).catch(messageOf));
    await expect(writes[69]).resolves.toContain('too busy');
    const refused = (await run(Promise.all(writes))).filter((message) => message?.includes('too busy'));
    expect([sent.length, refused.length]).toEqual([11, scheme === 'tcp' ? 59 : 60]);
  });

  it('ends waiting requests when it is closed', async () => {
    const { bus, target, streams, clock } = open(() => ({ fault: 'silent' }));
    const reads = Promise.all([1, 2].map((unit) => bus.read(target(unit), mapOf(0))));
    await new Promise(setImmediate);
    await bus.close();
    expect((await reads).map(({ errors }) => errors['r0'])).toEqual(['the bus is closed', 'the bus is closed']);
    expect([streams.map(({ destroyed }) => destroyed), clock.nextDueMs()]).toEqual([[true], undefined]);
  });
});

describe.each([0, 1, 5, 64])('an RTU line that echoes in chunks of %i bytes', (echoBytes) => {
  const map: RegisterMap = {
    registers: [
      { name: 'coil', coil: 0, writable: true },
      { name: 'word', holding: 0, writable: true },
      { name: 'long', holding: 2, type: 'uint32', writable: true },
    ],
  };

  it('confirms exactly the writes that the unit confirms', async () => {
    const outcome = fc.constantFrom<ReturnType<Behavior>>(
      {},
      { exception: 3 },
      { fault: 'silent' },
      { fault: 'garbled' },
      { fault: 'close' },
    );
    const steps = fc.array(fc.tuple(fc.constantFrom('coil', 'word', 'long'), outcome, fc.boolean()), { maxLength: 5 });
    await fc.assert(
      fc.property(steps, async (script) => {
        let behavior: Behavior;
        const { bus, run, target, clock } = simulate('rtu+tcp', (request) => behavior(request), { echoBytes });
        for (const [name, result, isReadable] of script) {
          behavior = ({ code }) => (code > 4 ? result : isReadable ? {} : { fault: 'silent' });
          const error = await run(bus.write(target(1), map, name, 1).catch(messageOf));
          if (result.exception) expect(error).toContain('exception 3');
          else expect(error).toEqual(result.fault && expect.stringContaining('not confirmed'));
          clock.advance(11_000);
        }
      }),
      { numRuns: cases(50) },
    );
  });

  it.each([0, 0x300])('reads 16 to 25 coils from address %i', async (first) => {
    for (let length = 16; length <= 25; length++) {
      const registers = Array.from({ length }, (_, at) => ({ name: `c${at}`, coil: first + at }));
      const { values } = await simulate('rtu+tcp', undefined, { echoBytes }).read(1, { registers });
      expect(Object.values(values)).toEqual(registers.map((_, at) => at % 2 === 0));
    }
  });
});

describe('a faulty line', () => {
  it('is tested for an echo again after its adapter is replaced', async () => {
    const line: Line = {};
    const { bus, run, target, streams } = simulate('rtu+tcp', () => (line.echoBytes ? { fault: 'silent' } : {}), line);
    for (const echoBytes of [0, 8, 0]) {
      line.echoBytes = echoBytes;
      const error = await run(bus.write(target(1 + streams.length), mapOf(0), 'r0', 1).catch(messageOf));
      expect(error).toEqual(echoBytes ? expect.stringContaining("only the adapter's echo") : undefined);
      streams.at(-1)?.emit('close');
    }
  });

  it('confirms no write if a tcp:// URL reaches a serial server that echoes', async () => {
    const { bus, run, target, read } = simulate('tcp', () => ({ fault: 'silent' }), { echoBytes: 64 });
    expect((await read(1, mapOf(0))).errors['r0']).toContain('try rtu+tcp://');
    await expect(run(bus.write(target(1), mapOf(0), 'r0', 1))).rejects.toThrow('echoes');
  });

  it.each([0, 2, 256])('names the transaction id %i as the cause', async (id) => {
    const { errors } = await simulate('tcp', undefined, { idOf: () => id }).read(1, mapOf(0));
    expect(errors['r0']).toMatch(new RegExp(`transaction id ${id} instead of 1.*transactionId=ignore`));
  });

  it('does not blame the transaction id for a late response', async () => {
    const { errors } = await simulate('tcp', () => ({ delayMs: 1_500 })).read(1, mapOf(0, 10));
    expect(errors['r10']).toContain('late or garbled');
  });
});
