import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { read } from '../../../../cli/commands/modbus/read.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { type Bus, openBus } from '../../../../core/inputs/modbus/bus/index.ts';
import {
  loadMap,
  type ModbusTarget,
  type NumberType,
  ORDERS,
  parseModbusUrl,
  type RegisterMap,
  registerMapSchema,
  WIDTHS,
} from '../../../../core/inputs/modbus/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { float32, MODBUS_PEERS, type ModbusServer, startModbusServer } from '../../../support/modbus.ts';
import { outputOf } from '../../../support/output-of.ts';
import { describeWithPeers } from '../../../support/peers.ts';

const mapOf = (...registers: object[]): RegisterMap => registerMapSchema.parse({ registers });
const patient = (url: string): ModbusTarget => ({ ...parseModbusUrl(url), timeoutMs: 20_000, pauseMs: 0 });

describeWithPeers('Modbus against pymodbus and mbpoll', [...MODBUS_PEERS, 'mbpoll'], () => {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-modbus-'));
  const units = {
    1: {
      holding: { 0: [11, 22, 33], 10: [0, 0, 0, 0], 20: [0b1001, 215, 0xffff] },
      input: { 0: float32(230.1, 229.9) },
      coil: { 0: [1, 0, 0, 0, 0, 0, 0, 0, 0, 1] },
      discrete: { 7: [1] },
    },
    2: { input: { 1: [0xff33, 0x0222] } },
  };
  let server: ModbusServer;
  let bus: Bus;
  beforeAll(async () => {
    server = await startModbusServer(units);
    await server.serial(join(folder, 'tty'));
  });
  beforeEach(async () => {
    bus = openBus(systemClock);
    await server.set(units);
    await server.requests();
  });
  afterEach(() => bus.close());
  afterAll(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });

  /** Reads holding register 10 and up, or writes the values there. */
  async function mbpoll(options: string, ...values: (string | number)[]): Promise<string[]> {
    const common = `-m tcp -p ${server.port} -o 10 -0 -1 -r 10 ${options} 127.0.0.1 --`.split(' ');
    const { stdout } = await promisify(execFile)('mbpoll', [...common, ...values.map(String)]);
    return [...stdout.matchAll(/^\[\d+\]:\s+(\S+)/gm)].map((match) => match[1] as string);
  }

  it.each([
    ['int32', 'ABCD', '-t 4:int -B', -123_456_789],
    ['int32', 'CDAB', '-t 4:int', -123_456_789],
    ['uint32', 'ABCD', '-t 4:int -B', 123_456_789],
    ['uint32', 'CDAB', '-t 4:int', 123_456_789],
    ['float32', 'ABCD', '-t 4:float -B', -230.1],
    ['float32', 'CDAB', '-t 4:float', -230.1],
    ['uint16', 'ABCD', '-t 4', 4_660],
  ])('agrees with how mbpoll reads and writes %s %s', async (type, order, options, value) => {
    const map = mapOf({ name: 'x', holding: 10, type, order, writable: true });
    await mbpoll(options, value);
    expect((await bus.read(patient(server.url()), map)).values).toEqual({ x: value });
    await bus.write(patient(server.url()), map, 'x', value * 2);
    expect(await mbpoll(options)).toEqual([`${value * 2}`]);
  });

  // mbpoll has no 64-bit types and does not swap bytes, so here it shows the registers, which are from Python's struct.pack.
  it.each([
    ['int16', -1_234, 'FB2E'],
    ['uint16', 65_244, 'FEDC'],
    ['int32', -123_456_789, 'F8A432EB'],
    ['uint32', 4_275_878_552, 'FEDCBA98'],
    ['float32', 230.1, '4366199A'],
    ['int64', -1_234_567_890_123_456, 'FFFB9D2AC3754540'],
    ['uint64', 1_234_567_890_123_456, '000462D53C8ABAC0'],
    ['float64', Math.PI, '400921FB54442D18'],
  ])('writes and reads %s in every order', async (type, value, hex) => {
    for (const order of ORDERS) {
      const map = mapOf({ name: 'x', holding: 10, type, order, writable: true });
      await bus.write(patient(server.url()), map, 'x', value);
      const words = (hex.match(/..../g) as string[]).map((word) =>
        order === 'BADC' || order === 'DCBA' ? `0x${word.slice(2)}${word.slice(0, 2)}` : `0x${word}`,
      );
      if (order === 'CDAB' || order === 'DCBA') words.reverse();
      expect(await mbpoll(`-t 4:hex -c ${WIDTHS[type as NumberType]}`), order).toEqual(words);
      expect((await bus.read(patient(server.url()), map)).values, order).toEqual({ x: value });
    }
  });

  describe.each([
    ['TCP', (unit: number) => server.url(unit)],
    ['RTU over TCP', (unit: number) => server.rtuOverTcpUrl(unit)],
    ['RTU', (unit: number) => `rtu://${folder}/tty?unit=${unit}&baud=115200&parity=even`],
  ])('over %s', (_name, url) => {
    it('reads every table, and loses only the bad address', async () => {
      const map = mapOf(
        ...[0, 1, 2, 3].map((holding) => ({ name: `h${holding}`, holding })),
        ...[0, 1, 2, 3, 4, 5, 6, 7, 8, 9].map((coil) => ({ name: `c${coil}`, coil })),
        { name: 'voltage', register: 30001, type: 'float32' },
        { name: 'door', register: 10008 },
      );
      const [first, second] = await Promise.all([
        bus.read(patient(url(1)), map),
        bus.read(patient(url(2)), loadMap('xy-md02')),
      ]);
      expect(first.values).toMatchObject({ h0: 11, h1: 22, h2: 33, h3: null, voltage: 230.1, door: true });
      expect(first.values).toMatchObject({ c0: true, c1: false, c8: false, c9: true });
      expect(first.errors).toEqual({ h3: 'unit 1 returned exception 2 (illegal data address) for holding 3' });
      expect(second).toEqual({ values: { temperature: -20.5, humidity: 54.6 }, errors: {} });
    });

    it('writes a coil, a bit and a value with a scale register', async () => {
      const map = mapOf(
        { name: 'relay', coil: 1, writable: true },
        { name: 'fan', holding: 20, bit: 2, writable: true },
        { name: 'setpoint', holding: 21, type: 'int16', scaleRegister: 22, writable: true },
      );
      for (const [name, value] of Object.entries({ relay: 'on', fan: true, setpoint: -4.5 }))
        await bus.write(patient(url(1)), map, name, value);
      expect(await server.get(1, 'coil', 0, 3)).toEqual([1, 1, 0]);
      expect(await server.get(1, 'holding', 20, 3)).toEqual([0b1101, 65_536 - 45, 0xffff]);
    });

    it('discards a late response of the same length', async () => {
      await server.holdNextResponse();
      const late = await bus.read({ ...patient(url(1)), timeoutMs: 50 }, mapOf({ name: 'x', holding: 0 }));
      expect(late).toMatchObject({ values: { x: null }, errors: { x: 'no response from unit 1 within 50 ms' } });
      // pymodbus handles one RTU frame for each read from its socket.
      await eventually(async () => expect(await server.requests()).not.toEqual([]));
      expect((await bus.read(patient(url(1)), mapOf({ name: 'y', holding: 1 }))).values).toEqual({ y: 22 });
    });
  });

  it('names a missing serial port, and resumes when it is plugged in again', async () => {
    const [path, map] = [join(folder, 'usb'), mapOf({ name: 'x', holding: 0 })];
    const poll = (): ReturnType<Bus['read']> => bus.read(patient(`rtu://${path}`), map);
    const unplug = await server.serial(path);
    expect((await poll()).values).toEqual({ x: 11 });
    await unplug();
    expect(await poll()).toMatchObject({ values: { x: null }, errors: { x: expect.stringMatching(/plugged in/) } });
    await server.serial(path);
    await eventually(async () => expect((await poll()).values).toEqual({ x: 11 }));
  });

  it('shows a register in every type and order, and at its neighbors', async () => {
    const url = `${server.url()}?timeout=20s`;
    const text = await outputOf(() => read(url, '30002', { json: false }));
    expect(text.stdout).toMatch(/^ +input: 0 {2}\(-1\) +input: 1 +input: 2 {2}\(\+1\)$/m);
    expect(text.stdout).toMatch(/^float32 ABCD +230\.1 +\S+ +229\.9$/m);
    const { results } = JSON.parse((await outputOf(() => read(url, '2', { json: true }))).stdout);
    expect(results.slice(3)).toMatchObject([
      { table: 'holding', address: 1, register: '40002', values: { uint32: { CDAB: 33 * 65_536 + 22 } } },
      { address: 2, shift: 0, words: [33], values: { int16: { ABCD: 33, BADC: 33 * 256 } } },
      { address: 3, error: expect.stringContaining('exception 2') },
    ]);
    expect((await outputOf(() => read(url, 'holding:3', { json: false }))).result).toBe(1);
  });

  it('tries a whole map, and fails for a unit that does not respond', async () => {
    const tried = await outputOf(() => read(`${server.url()}?timeout=20s`, undefined, { json: false, map: 'sdm120' }));
    expect(tried.stdout).toMatch(/^voltage +input 0 +230\.1 V\ncurrent +input 6 +unavailable: .*exception 2/m);
    expect(tried.result).toBe(1);
    await expect(read(`${server.url(9)}?timeout=10ms`, '30001', { json: false })).rejects.toMatchObject({
      message: 'No response from unit 9 within 10 ms.',
      exitCode: 3,
    });
  });
});
