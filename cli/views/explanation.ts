import { oneLine, table } from '../../core/base/command/output.ts';
import type { DecodeFault, ExplainedDevice, Explanation } from '../../core/inputs/index.ts';

export function explanationText({ input, reason, error, devices }: Explanation): string {
  if (reason !== undefined) return `Ignored. ${reason}`;
  return error ? rejection(error) : devices.map((device) => deviceText(device, input)).join('\n\n');
}

function rejection({ code, message }: DecodeFault): string {
  return `Rejected. ${code}: ${oneLine(message, 400)}`;
}

function deviceText(result: ExplainedDevice, input: string | undefined): string {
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
