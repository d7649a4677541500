import { buffer } from 'node:stream/consumers';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { createInputs, draftRule, explainMessage, sampleOf } from '../../../core/inputs/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { withoutInvalid } from '../../../gateway/features/metrics/invalid-values.ts';
import { ownName } from '../../clients/device-names.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { addedRules } from '../../clients/inputs.ts';
import { siteDecoding } from '../../offline/data-folder/decoding.ts';
import { explanationText } from '../../views/explanation.ts';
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
  // Only a gateway knows the names of devices behind a bridge, so a first pass collects those to ask for.
  const names = new Map<string, string | undefined>();
  if (!options.config) explainMessage(message, { ...decoding, sharedName: (name) => void names.set(name, undefined) });
  const ask = (device: string) => callSite(options, DEVICES.storedName, { query: { account, device } });
  await Promise.allSettled([...names.keys()].map(async (name) => names.set(name, (await ask(name)).device)));
  const result = withoutInvalid(explainMessage(message, { ...decoding, sharedName: (name) => names.get(name) }));
  printResult(options.json, result, explanationText);
  return result.outcome === 'accepted' ? EXIT.ok : EXIT.failed;
}
