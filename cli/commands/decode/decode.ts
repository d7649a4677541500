import { buffer } from 'node:stream/consumers';
import { io } from '../../../core/command/io.ts';
import { oneLine, printResult, table } from '../../../core/command/output.ts';
import { EXIT, LatticeError } from '../../../core/errors/index.ts';
import {
  createInputs,
  type DecodeFault,
  draftRule,
  type ExplainedDevice,
  type Explanation,
  explainMessage,
  sampleOf,
} from '../../../core/inputs/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { ownName } from '../../clients/device-names.ts';
import { addedRules } from '../../clients/inputs.ts';
import { siteDecoding } from '../../clients/site-decoding.ts';
import { hexBytes, type RuleOptions, ruleOf } from '../input/request.ts';

export interface DecodeCommandOptions extends RuleOptions {
  data: string;
  json: boolean;
  account?: string;
  config?: string;
}

export async function decode(topic: string, text: string, options: DecodeCommandOptions): Promise<number> {
  if (topic === '' || /[+#]/.test(topic)) throw new LatticeError('USAGE', 'Give a topic without wildcards.');
  const typed = text === '-' ? await buffer(io().stdin) : Buffer.from(text);
  const payload = options.hex ? hexBytes(typed.toString()) : typed;
  // Treats the built-in `operator` as no account, since no settings file lists it.
  const given = options.account === 'operator' ? '' : (options.account ?? '');
  const account = given && options.config === undefined ? await ownName(options, given, true) : given;
  const message = { topic, payload, account, receivedMs: Math.round(systemClock.wallMs()) };
  const added = options.config === undefined ? await addedRules(options.data).catch(() => []) : [];
  const decoding = await siteDecoding(options.data, options.config, added);
  const request = await ruleOf(options);
  if (Object.keys(request).length > 0) {
    const config = { ...decoding.inputsConfig, rules: [] };
    const seen = [{ topic, account: account || 'device', count: 1, lastMs: 0, ...sampleOf(payload) }];
    const rule = draftRule({ topic, ...request }, { config, added: [], seen, fieldsOf: () => [] });
    if (options.hex && rule.encoding && !request['encoding']) rule.encoding = 'raw';
    decoding.inputsConfig = { ...config, rules: [rule] };
    decoding.inputs = createInputs(decoding.inputsConfig);
  }
  const result = explainMessage(message, decoding);
  printResult(options.json, result, explanationText);
  return result.outcome === 'accepted' ? EXIT.ok : EXIT.failed;
}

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
