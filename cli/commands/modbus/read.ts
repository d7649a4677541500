import { io } from '../../../core/base/command/io.ts';
import { table } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { type Bus, openBus } from '../../../core/inputs/modbus/bus/index.ts';
import {
  loadMap,
  type ModbusTarget,
  parseModbusUrl,
  pointsOf,
  type RegisterMap,
} from '../../../core/inputs/modbus/index.ts';
import { failed, inspect, parseAddress } from './inspect.ts';
import { inspectionText } from './inspection-text.ts';

interface ReadOptions {
  json: boolean;
  map?: string;
  length?: number;
}

export async function read(url: string, address: string | undefined, options: ReadOptions): Promise<number> {
  const target = parseModbusUrl(url);
  if ((address === undefined) === (options.map === undefined))
    throw new LatticeError('USAGE', 'Give either an address or --map.');
  const bus = openBus(systemClock);
  try {
    if (options.map !== undefined) return await readMap(bus, target, loadMap(options.map), options.json);
    const locations = parseAddress(address as string);
    const results = await inspect(bus, target, locations, options.length);
    const text = options.json ? JSON.stringify({ unit: target.unit, results }) : inspectionText(results);
    io().stdout.write(`${text}\n`);
    return results.some(({ shift, error }) => shift === 0 && error === undefined) ? EXIT.ok : EXIT.failed;
  } finally {
    await bus.close();
  }
}

async function readMap(bus: Bus, target: ModbusTarget, map: RegisterMap, json: boolean): Promise<number> {
  const { values, errors, issues = {}, failure } = await bus.read(target, map);
  if (failure !== undefined) throw failed(failure);
  const points = pointsOf(map);
  const rows = points.map(({ name, table, address, unit = '' }) => [
    name,
    `${table} ${address}`,
    values[name] === null ? `unavailable: ${errors[name] ?? 'the device reports no value'}` : `${values[name]} ${unit}`,
  ]);
  const units = Object.fromEntries(points.map(({ name, unit }) => [name, unit]));
  const notes = Object.entries(issues).map(([name, reason]) => `\n${name} ${reason}.`);
  const text = json
    ? JSON.stringify({ values, units, errors, issues })
    : table(['POINT', 'ADDRESS', 'VALUE'], rows) + notes.join('');
  io().stdout.write(`${text}\n`);
  return Object.keys(errors).length === 0 ? EXIT.ok : EXIT.failed;
}
