import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { maps } from '../../../../cli/commands/modbus/maps.ts';
import {
  busKey,
  loadMap,
  parseModbusUrl,
  pointsOf,
  type RegisterMap,
  SHIPPED_MAPS,
} from '../../../../core/inputs/modbus/index.ts';
import { converterOf, metricOf } from '../../../../core/protocol/index.ts';
import { outputOf } from '../../../support/output-of.ts';

const folder = mkdtempSync(join(tmpdir(), 'lattice-map-'));
afterAll(() => rmSync(folder, { recursive: true }));

function load(text: string, encoding: BufferEncoding = 'utf8'): RegisterMap {
  writeFileSync(join(folder, 'meter.yaml'), text, encoding);
  return loadMap(join(folder, 'meter.yaml'));
}
const withEntry = (entry: string): string => `registers:\n  - { name: first, input: 0 }\n  - { ${entry} }\n`;

describe('a map', () => {
  it.each([
    ['holding: 342, type: uint32, order: CDAB, unit: kWh', { address: 342, count: 2, order: 'CDAB', role: 'counter' }],
    ['holding: 0x156, unit: kWh, counter: false', { address: 342, type: 'uint16', role: undefined }],
    ['holding: 40001', { table: 'holding', address: 40_001 }],
    ['register: 40001', { table: 'holding', address: 0 }],
    ['register: 30343', { table: 'input', address: 342 }],
    ['register: 465536', { table: 'holding', address: 65_535 }],
    ['register: 10001', { table: 'discrete', address: 0, type: 'bool' }],
    ['register: "00017"', { table: 'coil', address: 16 }],
    ['register: 40072, scaleRegister: 40076', { address: 71, scaleAddress: 75 }],
    ['input: 1, type: uint64, noValue: 0xFFFFFFFFFFFFFFFF', { noValue: [2 ** 64] }],
  ])('reads %s', (entry, point) => expect(pointsOf(load(withEntry(`name: x, ${entry}`)))[1]).toMatchObject(point));

  it.each([
    ['name: first, input: 1', '"first" is used twice'],
    ['name: time, input: 1', 'is reserved'],
    ['name: x, input: 1, scael: 2', 'Unrecognized key: "scael"'],
    ['name: x', 'exactly one of'],
    ['name: x, input: 1, holding: 1', 'exactly one of'],
    ['name: x, input: 65536', 'from 0 to 65535'],
    ['name: x, input: 65535, type: float32', 'beyond the last address'],
    ['name: x, register: 40000', '40001 and up'],
    ['name: x, register: 17', 'in quotes'],
    ['name: x, input: 1, writable: true', 'only coils and holding registers'],
    ['name: x, input: 1, bit: 16', 'from 0 to 15'],
    ['name: x, input: 1, scale: 0,1', 'Unrecognized key'],
    ['name: x, input: 1, scale: 0.1, noValue: 6553.5', 'before scaling'],
    ['name: x, coil: 1, scale: 2', 'does not apply'],
    ['name: x, input: 1, type: string', 'needs a length'],
    ['name: x, input: 1, scaleRegister: 126', 'one request'],
    ['name: x, register: 40001, scaleRegister: 2', 'numbered like the point'],
  ])('is refused, with its file and line, for %s', (entry, message) =>
    expect(() => load(withEntry(entry))).toThrow(new RegExp(`meter.yaml has[^]*line 3, registers.1.*${message}`)),
  );

  it('has 1 to 256 points', () => {
    const sized = (length: number) =>
      load(JSON.stringify({ registers: Array.from({ length }, (_, input) => ({ name: `p${input}`, input })) }));
    expect(sized(256).registers).toHaveLength(256);
    expect(() => sized(257)).toThrow('has 257 points, but a map takes at most 256');
    expect(() => sized(0)).toThrow('at least one point');
  });

  it('may be saved by a Windows editor', () => {
    const text = withEntry('name: x, input: 1, unit: °C').replaceAll('\n', '\r\n');
    for (const map of [load(`\ufeff${text}`), load(`\ufeff${text}`, 'utf16le')])
      expect(map.registers[1]?.unit).toBe('°C');
    expect(() => load(text, 'latin1')).toThrow('save it as UTF-8');
  });

  it.each(Object.keys(SHIPPED_MAPS))('%s has known metrics, and prints as a valid file', async (name) => {
    const { stdout } = await outputOf(async () => maps(name.toUpperCase(), { json: false }));
    expect(load(stdout)).toEqual(SHIPPED_MAPS[name]);
    for (const { name: metric, unit = '1' } of pointsOf(loadMap(name)))
      expect([metricOf(metric) !== undefined, converterOf(metric, unit)?.(7)], metric).toEqual([true, 7]);
  });
});

describe('a URL', () => {
  it.each([
    ['tcp://Meter.local', 'meter.local:502', { unit: 1, timeoutMs: 1_000, pauseMs: 0 }],
    ['tcp://[::1]:1502/255?timeout=2.5s&pause=10ms', '[::1]:1502', { unit: 255, timeoutMs: 2_500, pauseMs: 10 }],
    ['rtu+tcp://host:4196/7?pause=0', 'host:4196', { unit: 7, pauseMs: 0, endpoint: { transport: 'rtu+tcp' } }],
    ['rtu:///dev/ttyUSB0/3?baud=2400&parity=E', '/dev/ttyUSB0', { unit: 3, endpoint: { baud: 2_400, parity: 'even' } }],
    ['rtu:///dev/pts/3', '/dev/pts/3', { unit: 1, endpoint: { baud: 9_600, parity: 'none', stopBits: 1 } }],
    ['rtu:///tmp/a b/4?unit=2', '/tmp/a b/4', { unit: 2 }],
  ])('%s names a bus and a unit', (url, key, target) => {
    expect(parseModbusUrl(url)).toMatchObject(target);
    expect(busKey(parseModbusUrl(url).endpoint)).toBe(key);
  });

  it.each([
    ['192.168.1.4:502', 'malformed'],
    ['http://host', 'unknown scheme'],
    ['tcp://host/256', 'unit id from 0 to 255'],
    ['tcp://host/1?unit=2', 'unit twice'],
    ['tcp://host/1?baud=9600', 'option "baud"'],
    ['tcp://host/1?timeout=500', 'with its unit'],
    ['tcp://host/1?transactionId=0', 'check or ignore'],
    ['rtu+tcp://host/1?transactionId=ignore', 'option "transactionId"'],
    ['rtu://dev/ttyUSB0', 'three slashes'],
    ['rtu:///dev/ttyUSB0?unit=0', 'unit id from 1'],
    ['rtu:///dev/ttyUSB0?parity=mark', 'none, even or odd'],
  ])('%s is refused', (url, message) => expect(() => parseModbusUrl(url)).toThrow(message));
});
