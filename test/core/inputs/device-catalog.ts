import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { systemClock } from '../../../core/base/time/index.ts';
import { Sandbox } from '../../../core/inputs/codec/sandbox.ts';
import { createInputs, explainMessage, inputsSchema } from '../../../core/inputs/index.ts';
import { isGuessDoubtful, unitChoices } from '../../../core/protocol/units/assumed.ts';

/*
 * Runs the uplink examples of a checkout of https://github.com/actility/device-catalog: `npm run check:codecs -- FOLDER`. A driver matches
 * if each example gives the expected result in the sandbox, and the decoder, given it as a ChirpStack uplink, stores a reading for each
 * example with data and rejects each with errors.
 */

const [folder] = process.argv.slice(2);
if (folder === undefined) throw new Error('Usage: npm run check:codecs -- FOLDER');
const TOPIC = 'application/a/device/0102030405060708/event/up';
const read = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'));
const sandbox = new Sandbox(systemClock);
const [numeric, unknown] = [new Set<string>(), new Set<string>()];

function examplesOf(driver: string) {
  if (existsSync(join(driver, 'examples.json'))) return read(driver, 'examples.json');
  return globSync('examples/*.examples.json', { cwd: driver })
    .flatMap((file) => read(driver, file))
    .map((each) => ({ type: each.type, input: each, output: each.data }));
}

/** The examples have placeholders for values that vary. */
function matches(actual: unknown, expected: unknown): boolean {
  if (expected === 'XXXX-XX-XXTXX:XX:XX.XXXZ' || expected === 'SKIP_NUMBER') return actual !== undefined;
  // Some examples copy a receive time in nanoseconds, but a codec gets a Date.
  if (typeof expected === 'string' && /T[\d:]+\.\d{4,}Z$/.test(expected))
    return actual === new Date(expected).toISOString();
  if (typeof actual !== 'object' || typeof expected !== 'object' || !actual || !expected) return actual === expected;
  const keys = Object.keys(expected).sort();
  return (
    isDeepStrictEqual(Object.keys(actual).sort(), keys) && keys.every((key) => matches(actual[key], expected[key]))
  );
}

function faultOf(driver: string, source: string, name: string, examples): string | undefined {
  const program = { format: 'codec', source, name } as const;
  const inputsConfig = inputsSchema.parse({ rules: [{ topic: TOPIC, format: 'refine', codec: source, file: name }] });
  const decoding = { site: 'home', timeZone: 'UTC', inputsConfig, inputs: createInputs(inputsConfig) };
  for (const { input, output } of examples) {
    const frame = Buffer.from(input.bytes, 'hex');
    const timeMs = Date.parse(input.recvTime ?? input.time) || Date.now();
    const fPort = Number(input.fPort ?? 1);
    const response = sandbox.run(program, { bytes: new Uint8Array(frame), fPort, timeMs, topic: TOPIC, text: '' });
    if (response.json === undefined) return `fails: ${response.error}`;
    const result = JSON.parse(response.json);
    const dataOf = (each) => (each?.errors?.length ? { errors: each.errors } : (each?.data ?? each));
    if (!matches(dataOf(result), dataOf(output)) && !matches(dataOf(result?.data), dataOf(output)))
      return `gives ${response.json.slice(0, 150)}`;
    const payload = Buffer.from(JSON.stringify({ time: new Date(timeMs), fPort, data: frame.toString('base64') }));
    const { outcome, error, devices } = explainMessage(
      { topic: TOPIC, payload, account: '', receivedMs: timeMs, isTrial: true },
      decoding,
    );
    for (const { fields = {}, units = {} } of devices)
      for (const [field, value] of Object.entries(fields)) {
        if (typeof value !== 'number') continue;
        numeric.add(`${driver} ${field}`);
        if (!units[field] && unitChoices(field).length > 1 && isGuessDoubtful(field, fields, 'rule'))
          unknown.add(`${driver} ${field}`);
      }
    const isOnlyError =
      /^err(?:ors?)?$/i.test(Object.keys(dataOf(output) ?? {}).join()) && error?.code === 'CODEC_FAILED';
    const isRefusal = result?.errors?.length > 0 || isOnlyError;
    if (frame.length > 0 && fPort > 0 && (outcome === 'accepted') === isRefusal)
      return `is ${outcome}: ${(error ?? devices.find((each) => each.error)?.error)?.message}`;
  }
  return undefined;
}

let [total, matching] = [0, 0];
for (const path of globSync('vendors/*/drivers/*/driver.yaml', { cwd: folder }).sort()) {
  const driver = join(folder, path, '..');
  const examples = examplesOf(driver).filter(({ type, output }) => type === 'uplink' && output);
  const main = existsSync(join(driver, 'package.json')) ? read(driver, 'package.json').main : undefined;
  const file = [main, 'index.js', 'main.js'].find((each) => each && existsSync(join(driver, each)));
  if (examples.length === 0 || file === undefined) continue;
  const fault = faultOf(driver, readFileSync(join(driver, file), 'utf8'), file, examples);
  total++;
  if (fault === undefined) matching++;
  else console.log(`${join(path, '..')} ${fault}`);
}
console.log(`${matching} of ${total} drivers match.`);
const asking = new Set([...unknown].map((each) => each.split(' ')[0])).size;
console.log(`${unknown.size} of ${numeric.size} numeric fields, in ${asking} drivers, need their unit confirmed.`);
