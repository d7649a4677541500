import { buffer } from 'node:stream/consumers';
import { oneLine, table } from '../../../core/command/output.ts';
import { EXIT, LatticeError } from '../../../core/errors/index.ts';
import { createInputRouter, type InputRoute } from '../../../core/inputs/index.ts';
import {
  type DeviceUpdate,
  decodeMessage,
  MESH_ROOT,
  metricOf,
  ReadingPoint,
  storedMetrics,
} from '../../../core/protocol/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { siteDecoding } from '../../clients/site-decoding.ts';

export interface DecodeCommandOptions {
  data: string;
  json: boolean;
  account?: string;
  config?: string;
}

type Fault = Pick<LatticeError, 'code' | 'message'>;

interface DeviceResult extends Pick<DeviceUpdate, 'site' | 'device' | 'availability' | 'meta'> {
  time?: string;
  fields?: Record<string, number | string>;
  units?: Record<string, string>;
  issues?: { field: string; reason: string }[];
  error?: Fault | undefined;
}

interface Result {
  outcome: 'accepted' | 'ignored' | 'rejected';
  input: string | undefined;
  reason?: string;
  error?: Fault;
  devices: DeviceResult[];
}

export async function decode(topic: string, text: string, options: DecodeCommandOptions): Promise<number> {
  if (topic === '' || /[+#]/.test(topic)) throw new LatticeError('USAGE', 'Give a topic without wildcards.');
  const result = resultOf(topic, text === '-' ? await buffer(process.stdin) : Buffer.from(text), options);
  process.stdout.write(`${options.json ? JSON.stringify(result) : textOf(result)}\n`);
  return result.outcome === 'accepted' ? EXIT.ok : EXIT.failed;
}

function resultOf(topic: string, payload: Uint8Array, options: DecodeCommandOptions): Result {
  const decoding = siteDecoding(options.data, options.config);
  const input = topic.startsWith(`${MESH_ROOT}/`) ? 'lattice' : nameOf(createInputRouter(decoding.inputsConfig)(topic));
  const ignored = (reason: string): Result => ({ outcome: 'ignored', input, reason, devices: [] });
  if (input === undefined) {
    return ignored('No decoder or rule reads this topic. To store it, add a rule to settings.yaml (docs/devices.md).');
  }
  // The built-in operator is in no settings file.
  const account = options.account === 'operator' ? '' : (options.account ?? '');
  const receivedMs = Math.round(systemClock.wallMs());
  try {
    const updates = decodeMessage({ topic, payload, receivedMs, account }, decoding);
    if (updates.length === 0) return ignored(`The input "${input}" finds no reading in this message.`);
    const devices = updates.map((update) => deviceResult(update, receivedMs));
    return { outcome: devices.some(({ error }) => error) ? 'rejected' : 'accepted', input, devices };
  } catch (error) {
    if (!(error instanceof LatticeError)) throw error;
    return { outcome: 'rejected', input, error: faultOf(error), devices: [] };
  }
}

function nameOf(route: InputRoute | undefined): string | undefined {
  return route?.input === 'rule' ? `rule ${route.rule.topic}` : route?.input;
}

function faultOf({ code, message }: LatticeError): Fault {
  return { code, message };
}

function deviceResult(
  { site, device, reading, availability, meta, error }: DeviceUpdate,
  receivedMs: number,
): DeviceResult {
  const state = { site, device, availability, meta, error: error && faultOf(error) };
  if (reading === undefined) return state;
  const { tsMs = receivedMs, issues = [] } = reading;
  const point = new ReadingPoint({ ...reading, site, device, tsMs, metrics: storedMetrics(reading) });
  const fields = Object.entries(point.fields).map(
    ([name, value]) => [name, typeof value === 'string' ? value : Number(value)] as const,
  );
  const units = fields.map(([name]) => [name, metricOf(name)?.symbol]).filter(([, unit]) => unit);
  return {
    ...state,
    time: new Date(tsMs).toISOString(),
    fields: Object.fromEntries(fields),
    units: { ...Object.fromEntries(units), ...reading.units },
    issues,
  };
}

function textOf({ input, reason, error, devices }: Result): string {
  if (reason !== undefined) return `Ignored. ${reason}`;
  return error ? rejection(error) : devices.map((device) => deviceText(device, input)).join('\n\n');
}

function rejection({ code, message }: Fault): string {
  return `Rejected. ${code}: ${oneLine(message, 400)}`;
}

function deviceText(result: DeviceResult, input: string | undefined): string {
  const { site, device, meta, availability, time, fields = {}, issues = [], error } = result;
  const units = new Map(Object.entries(result.units ?? {}));
  const rows = Object.entries(fields).map(([name, value]) => [
    name,
    JSON.stringify(value),
    oneLine(units.get(name) ?? ''),
  ]);
  return [
    `Device  ${site}/${device}${meta ? ` (${oneLine(Object.values(meta).join(', '))})` : ''}`,
    `Input   ${input}`,
    availability && `State   ${availability}`,
    time && `Time    ${time}${fields['tq'] === 'none' ? ' (receive time)' : ''}`,
    time && `\n${table(['FIELD', 'VALUE', 'UNIT'], rows)}`,
    ...issues.map(({ field, reason }) => `Warning: ${oneLine(`${field} ${reason}`, 400)}.`),
    error && rejection(error),
  ]
    .filter((line) => line !== undefined)
    .join('\n');
}
