import { hash } from 'node:crypto';
import type { InputRule } from './config.ts';

/** What release 0.6.0 can parse. It stops reading a feed whose rules have anything else. */
const OLD_KEYS = ['topic', 'format', 'device', 'metric', 'time', 'pick', 'rename', 'scale', 'offset', 'units'];
const OLD_FORMATS = ['json', 'value', 'line-protocol', 'senml', 'ignore', 'refine'];

export const needsUpgrade = (rule: InputRule): boolean =>
  !OLD_FORMATS.includes(rule.format) || Object.keys(rule).some((key) => key !== 'yields' && !OLD_KEYS.includes(key));

export const jsonBytes = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));
export const sourceOf = ({ codec, proto }: InputRule): string => codec ?? proto ?? '';
export const hasDigest = (rule: InputRule): boolean => /^sha256:[\da-f]{64}$/.test(sourceOf(rule));

/** Replaces a codec or .proto file, which is large and may hold a key, with `sha256:DIGEST`. */
export const withoutSource = (rule: InputRule): InputRule =>
  sourceOf(rule) ? { ...rule, [rule.codec ? 'codec' : 'proto']: `sha256:${hash('sha256', sourceOf(rule))}` } : rule;

/** Replaces the source with a codec that rejects every message for this reason. */
export function rejecting({ proto, message, ...rule }: InputRule, reason: string): InputRule {
  const codec = `function decodeUplink() { return { errors: [${JSON.stringify(reason)}] }; }`;
  return { ...rule, format: rule.format === 'refine' ? 'refine' : 'codec', codec };
}
