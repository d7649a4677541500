import type { z } from 'zod';
import { brokerConfigSchema } from '../../../broker/config/config.ts';
import { consoleConfigSchema } from '../../../dashboards/console/config.ts';
import { scenarioSchema } from '../../../device-sim/scenario.ts';
import { shimConfigSchema } from '../../../firmware-shim/config.ts';
import { gatewayConfigSchema } from '../../../gateway/config.ts';
import { storeConfigSchema } from '../../../store/config.ts';
import { code, linkTo, page, requireNone, table } from './page.ts';
import { type Field, fieldsOf, jsonSchemaOf, typeOf } from './schema.ts';

export const CONFIG_SCHEMAS: Record<string, z.ZodType> = {
  broker: brokerConfigSchema,
  gateway: gatewayConfigSchema,
  store: storeConfigSchema,
  console: consoleConfigSchema,
  shim: shimConfigSchema,
  scenario: scenarioSchema,
};

/** Keys name their unit, as in `backoffMsMax`. The first match wins. */
const UNITS = Object.entries({
  'bytes/s': /[bB]ytesPerS/,
  '1/s': /PerS(econd)?(?![a-z])|Rate(Min|Max)/,
  ms: /Ms(?![a-z])/,
  s: /[a-z]S(?![a-z])/,
  bytes: /[bB]ytes/,
  hours: /Hours$|[a-z]H$/,
  days: /[dD]ays/,
  ppm: /[pP]pm/,
});

const INTRO = `Each process reads one YAML file, as in \`lattice broker --config broker.yaml\`; the simulator reads a
[scenario](../simulator.md). \`lattice up\` generates the files: override their keys in [settings.yaml](../operating.md).

\`a.b\` is the key \`b\` inside \`a\`, \`[]\` is a list item, and \`*\` is a name of your choice. A required key inside an optional
section is required only when that section is present.`;

export function configurationPage(schemas = CONFIG_SCHEMAS): string {
  const sections = Object.entries(schemas).flatMap(([name, schema]) => {
    const fields = fieldsOf(jsonSchemaOf(schema));
    requireNone(
      `Keys of the ${name} configuration without .describe()`,
      fields.filter((field) => !field.schema.description).map(({ path }) => path),
    );
    // Each top-level key with children gets a table of its own.
    const groups = [...Map.groupBy(fields, ({ path }) => path.split(/[.[]/)[0])];
    return [
      `## ${name}`,
      keyTable(groups.flatMap(([, keys]) => (keys.length === 1 ? keys : []))),
      ...groups.flatMap(([key, keys]) => (keys.length === 1 ? [] : [`### ${name}: ${key}`, keyTable(keys)])),
    ];
  });
  return page('Configuration reference', INTRO, Object.keys(schemas).map(linkTo).join(' · '), ...sections);
}

function keyTable(fields: Field[]): string {
  const rows = fields.map(({ path, schema, isRequired, only }) => {
    // A default given in words replaces the computed one, which may depend on the machine.
    const [meaning, worded] = schema.description!.split(/ Default: (.*?)\.?$/);
    const unit = UNITS.find(([, pattern]) => pattern.test(path.split(/\.(?!min$|max$)/).at(-1)!))?.[0] ?? '';
    const scope = only.length > 0 ? ` For ${only.map(code).join(', ')}.` : '';
    const fallback = isRequired ? 'required' : (worded ?? defaultText(schema.default, unit));
    return [code(path), `${meaning}${scope}`, typeOf(schema), fallback, unit];
  });
  return table(['Key', 'Meaning', 'Type', 'Default', 'Unit'], rows);
}

function defaultText(value: unknown, unit: string): string {
  if (value === undefined || JSON.stringify(value) === '{}') return '';
  const mebibytes = unit === 'bytes' ? Number(value) / 2 ** 20 : 0;
  return code(JSON.stringify(value)) + (mebibytes > 0 && Number.isInteger(mebibytes) ? ` (${mebibytes} MiB)` : '');
}
