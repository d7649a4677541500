import { systemClock } from '../../../core/base/time/index.ts';
import { createInputs, draftRule, type Explanation, explainMessage, sampleOf } from '../../../core/inputs/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { withoutInvalid } from '../../../gateway/features/metrics/invalid-values.ts';
import { ownName } from '../../clients/device-names.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { addedRules } from '../../clients/inputs.ts';
import { siteDecoding } from '../data-folder/decoding.ts';

export interface ExplainOptions {
  data: string;
  account?: string;
  config?: string;
  hex?: boolean;
}

/** Decodes a message as a gateway would, and needs no running site. Unless `request` is empty, it is the only rule that is tried. */
export async function explainLocally(
  topic: string,
  payload: Buffer,
  request: Record<string, unknown>,
  options: ExplainOptions,
): Promise<Explanation> {
  // Treats the built-in `operator` as no account, since no settings file lists it.
  const given = options.account === 'operator' ? '' : (options.account ?? '');
  const account = given && options.config === undefined ? await ownName(options, given, true) : given;
  const message = { topic, payload, account, receivedMs: Math.round(systemClock.wallMs()) };
  const added = options.config === undefined ? await addedRules(options.data).catch(() => []) : [];
  const decoding = await siteDecoding(options.data, options.config, added);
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
  const first = explainMessage(message, { ...decoding, sharedName: (name) => void names.set(name, undefined) });
  // A codec that has exceeded a limit would be penalized in a second pass.
  if (options.config || names.size === 0) return withoutInvalid(first);
  const ask = (device: string) => callSite(options, DEVICES.storedName, { query: { account, device } });
  await Promise.allSettled([...names.keys()].map(async (name) => names.set(name, (await ask(name)).device)));
  return withoutInvalid(explainMessage(message, { ...decoding, sharedName: (name) => names.get(name) }));
}
