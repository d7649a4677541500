import type { z } from 'zod';
import { LatticeError } from '../../base/errors/index.ts';
import { filterOf, withRules } from '../added-rules.ts';
import { BINARY_FORMATS, type InputRule, type InputsConfig, type ruleSchema } from '../config.ts';
import { createInputRouter } from '../router.ts';
import { apparentEncoding, isJson } from './frame.ts';
import { programFault } from './unpack.ts';

type Request = z.input<typeof ruleSchema>;

const UPLINK_TOPICS = ['v3/x/devices/x/up', 'application/x/device/0000000000000000/event/up'];

/** Sets the format that a codec or .proto file implies. On a network server's topics, a codec refines the decoder that names the devices. */
export function withSourceFormat(
  request: Request,
  { config, added }: { config: InputsConfig; added: readonly InputRule[] },
): Request {
  const { format, codec, proto, device, metric, time } = request;
  if (proto !== undefined) return { ...request, format: format ?? 'protobuf' };
  if (codec === undefined || !(format === undefined || format === 'codec' || format === 'refine')) return request;
  const [filter, routeOf] = [filterOf(request.topic).split('/'), createInputRouter(withRules(config, added))];
  const isUplink = UPLINK_TOPICS.some((example) => {
    const levels = example.split('/');
    const fill = (level: string, { length }: string): string =>
      level.replace('+', '0'.repeat(Math.max(1, length + 1 - level.length)));
    const filled = filter.flatMap((level, at) =>
      level === '#' ? levels.slice(at) : level === '+' ? levels[at] : fill(level, levels[at] ?? ''),
    );
    return !/[+#]/.test(filter[0] as string) && /^(?:ttn|chirpstack)$/.test(routeOf(filled.join('/'))?.input ?? '');
  });
  if (format === 'refine' && !isUplink)
    throw new LatticeError(
      'USAGE',
      'A codec refines a decoder only on the topics of The Things Stack and ChirpStack. Omit --format.',
    );
  return { ...request, format: isUplink && (device ?? metric ?? time) === undefined ? 'refine' : 'codec' };
}

/** Checks that a rule's codec or .proto file loads, and takes the payload's encoding from recent messages. Throws USAGE. */
export function completeBinaryRule(
  rule: InputRule,
  seen: readonly { sample?: string | undefined; sampleBase64?: string | undefined }[],
): InputRule {
  const fault = (rule.codec ?? rule.proto) && programFault(rule);
  if (fault) throw new LatticeError('USAGE', `The ${rule.codec ? 'codec' : '.proto file'} does not load: ${fault}.`);
  if (!BINARY_FORMATS.includes(rule.format) || rule.encoding !== undefined) return rule;
  const payloads = seen.map(({ sample = '', sampleBase64 }) =>
    sampleBase64 ? Buffer.from(sampleBase64, 'base64') : Buffer.from(sample),
  );
  const apparent = payloads.filter((payload) => payload.length > 0 && !isJson(payload)).map(apparentEncoding);
  const encoding = (['raw', 'base64', 'hex'] as const).find((each) => apparent.includes(each));
  return encoding === undefined ? rule : { ...rule, encoding };
}
