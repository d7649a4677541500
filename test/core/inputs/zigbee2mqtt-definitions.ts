import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { metricOf } from '../../../core/protocol/index.ts';
import { decoder } from './support.ts';

/*
 * Decodes every property of every definition in zigbee-herdsman-converters, and checks units and states.
 *
 *   npm run check:zigbee [-- FOLDER]    FOLDER has the package in its node_modules. Default: install the latest temporarily.
 */

const PACKAGE = 'zigbee-herdsman-converters';
const SENT = 7;
/** Conversion factors, keyed by "declared stored" unit. Written independently of core/protocol/payload/units.ts. */
// biome-ignore format: a table
const FACTORS: Record<string, number> = {
  'kPa hPa': 10, 'mV V': 0.001, 'mA A': 0.001, 'kW W': 1_000, 'Wh kWh': 0.001, '% ': 0.01, '℃ °C': 1,
  'h s': 3_600, 'Hours s': 3_600, 'sec s': 1, 'seconds s': 1,
};

interface Expose {
  type: string;
  property?: string;
  unit?: string;
  values?: unknown[];
  value_on?: unknown;
  value_off?: unknown;
  features?: Expose[];
}

function leavesOf(exposes: Expose[], parents: string[] = []): [path: string[], Expose][] {
  return exposes.flatMap((expose): [string[], Expose][] => {
    const path = expose.property ? [...parents, expose.property] : parents;
    return expose.features ? leavesOf(expose.features, path) : [[path, expose]];
  });
}

const counts = { definitions: 0, numbers: 0, converted: 0, keptWithUnit: 0, withoutUnit: 0, enums: 0, switches: 0 };
const faults: string[] = [];

function check(model: string, exposes: Expose[]): void {
  const decode = decoder();
  decode('zigbee2mqtt/bridge/devices', [{ friendly_name: 'a', definition: { exposes } }]);
  counts.definitions++;
  // If a property is exposed twice, the last one applies.
  for (const [path, expose] of new Map(leavesOf(exposes).map((leaf) => [leaf[0].join('.'), leaf])).values()) {
    const read = (sent: unknown) => {
      const state = path.reduceRight((value, key) => ({ [key]: value }), sent);
      const reading = decode('zigbee2mqtt/a', state)[0]?.reading;
      const [name = '', value] = Object.entries(reading?.metrics ?? {})[0] ?? [];
      return { name, value, unit: reading?.units?.[name] };
    };
    const fail = (result: unknown) =>
      faults.push(`${model} ${path.join('.')} (${expose.unit}): ${JSON.stringify(result)}`);
    if (expose.type === 'numeric') {
      const stored = read(SENT);
      const [symbol, { unit }] = [metricOf(stored.name)?.symbol, expose];
      const factor = !unit || symbol === undefined || unit === symbol ? 1 : FACTORS[`${unit} ${symbol}`];
      const isLabelled = !unit || symbol !== undefined || stored.unit === unit;
      const isAvoidable = stored.name.includes(' (') && `${unit} ${metricOf(path.join('.'))?.symbol}` in FACTORS;
      if (isAvoidable || !isLabelled || !(Math.abs(Number(stored.value) / SENT / Number(factor) - 1) < 1e-9))
        fail(stored);
      counts.numbers++;
      if (!unit) counts.withoutUnit++;
      else if (symbol === undefined) counts.keptWithUnit++;
      else if (factor !== 1) counts.converted++;
    } else if (expose.type === 'enum') {
      const sent = (expose.values ?? []).filter(
        (value) => typeof value === 'string' && !['', 'TOGGLE'].includes(value),
      );
      const stored = sent.map(read);
      const isWhole = stored.every(({ value }, at) => value === sent[at]);
      const kinds = new Set(stored.map(({ name, value }) => `${name} ${typeof value}`));
      if (kinds.size > 1 || (!isWhole && typeof stored[0]?.value === 'string')) fail(stored);
      counts.enums++;
    } else if (expose.type === 'binary' && /^(on|off)$/i.test(String(expose.value_on))) {
      // Skip names that end in `_device`: they are identifiers, whose strings are stored unchanged.
      if (expose.property?.endsWith('_device')) continue;
      const stored = [read(expose.value_on), read(expose.value_off)];
      if (typeof stored[0]?.value !== typeof stored[1]?.value) fail(stored);
      else if (/^(on|off)$/i.test(String(expose.value_off)) && typeof stored[0]?.value !== 'boolean') fail(stored);
      counts.switches++;
    }
  }
}

const given = process.argv[2];
const folder = given === undefined ? mkdtempSync(join(tmpdir(), 'lattice-zigbee-')) : resolve(given);
try {
  if (given === undefined) {
    execFileSync('npm', ['install', '--prefix', folder, '--ignore-scripts', '--no-audit', PACKAGE], {
      stdio: 'inherit',
    });
  }
  const load = createRequire(join(folder, 'index.js'));
  for (const definition of load(`${PACKAGE}/devices/index`).default) {
    const { model, exposes } = load(PACKAGE).prepareDefinition(definition);
    const list = typeof exposes === 'function' ? exposes({ isDummyDevice: true }, {}) : exposes;
    check(model, JSON.parse(JSON.stringify(list)));
  }
} finally {
  if (given === undefined) rmSync(folder, { recursive: true });
}
console.log([...faults, JSON.stringify({ ...counts, faults: faults.length })].join('\n'));
process.exitCode = faults.length > 0 || counts.definitions === 0 ? 1 : 0;
