import { hash } from 'node:crypto';
import type { InputRule } from './config.ts';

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
