import { isNode, LineCounter, parseDocument } from 'yaml';
import type { z } from 'zod';
import { REMOVED_SETTINGS } from '../../../migrations/removed-settings.ts';
import { decodeText } from '../bytes/index.ts';
import { type ErrorCode, isNestedDeeper, LatticeError, messageOf, NESTING_MAX } from '../errors/index.ts';
import { type MirrorOptions, readMirrored } from '../files/index.ts';

const TOO_DEEP = `It is nested more than ${NESTING_MAX} levels deep, or an alias contains itself.`;

/**
 * Reads and validates a YAML file, reporting all errors at once with their paths. Throws CONFIG_UNREADABLE, or `code` (default
 * CONFIG_INVALID).
 */
export function loadConfig<Schema extends z.ZodType>(
  file: string,
  schema: Schema,
  code?: ErrorCode,
  mirror?: MirrorOptions,
): z.output<Schema> {
  let text: string;
  try {
    text = decodeText(readMirrored(file, mirror));
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    throw new LatticeError('CONFIG_UNREADABLE', `${file}: ${messageOf(cause)}.`, { cause });
  }
  return parseConfig(text, schema, file, code);
}

/** Parses YAML. `lineOf` finds the line of a value, or else of the nearest one that holds it. Throws `code`. */
export function parseYaml(text: string, source: string, code: ErrorCode = 'CONFIG_INVALID') {
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { prettyErrors: true, merge: true, lineCounter });
  const invalid = (faults: string[]): LatticeError =>
    new LatticeError(code, faultText(source, faults) + spaceHint(text));
  if (document.errors.some((error) => error.code === 'RESOURCE_EXHAUSTION')) throw invalid([TOO_DEEP]);
  if (document.errors.length > 0) throw invalid(document.errors.map(({ message }) => withoutSecrets(message)));
  let value: unknown;
  try {
    value = document.toJS() ?? {};
  } catch (error) {
    // `toJS` resolves YAML aliases, and throws for unknown or excessive ones.
    throw invalid([error instanceof RangeError ? TOO_DEEP : messageOf(error)]);
  }
  if (isNestedDeeper(value)) throw invalid([TOO_DEEP]);
  const lineOf = (path: PropertyKey[]): number | undefined => {
    const node = document.getIn(path, true);
    if (isNode(node) && node.range) return lineCounter.linePos(node.range[0]).line;
    return path.length > 0 ? lineOf(path.slice(0, -1)) : undefined;
  };
  return { value, lineOf, invalid };
}

/** Like loadConfig, for text. `source` names it in error messages, and `withLines` adds line numbers to their paths. */
export function parseConfig<Schema extends z.ZodType>(
  text: string,
  schema: Schema,
  source: string,
  code: ErrorCode = 'CONFIG_INVALID',
  { withLines = false } = {},
): z.output<Schema> {
  const { value, lineOf, invalid } = parseYaml(text, source, code);
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const placeOf = (path: PropertyKey[]): string => (withLines && lineOf(path) ? `line ${lineOf(path)}, ` : '');
  throw invalid(
    result.error.issues
      .flatMap(withRemedies)
      .map(({ path, message }) => `${placeOf(path)}${path.map(String).join('.') || '(top)'}: ${message}`),
  );
}

/** Gives each removed setting among an object's unknown keys an error of its own, which says what to do. */
function withRemedies(issue: z.core.$ZodIssue): { path: PropertyKey[]; message: string }[] {
  if (issue.code !== 'unrecognized_keys') return [issue];
  const removed = issue.keys.flatMap((key) => {
    const path = [...issue.path, key];
    const message = REMOVED_SETTINGS.get(path.map(String).join('.'));
    return message === undefined ? [] : { path, message };
  });
  return removed.length === issue.keys.length ? removed : [...removed, issue];
}

/** A syntax error quotes its lines, and ends up in logs. If they may hold a secret, only the position is kept. */
function withoutSecrets(message: string): string {
  return /@|:\/\/|password|token|secret|key\b/i.test(message) ? message.replace(/:?\n.*/s, '') : message;
}

/** Text copied from a web page may have no-break spaces where YAML needs plain ones, and the resulting errors do not show them. */
function spaceHint(text: string): string {
  const at = text.split('\n').findIndex((line) => /^[ -]*(?:\w+:)?\u00a0/.test(line));
  return at < 0 ? '' : `Line ${at + 1} has a no-break space (U+00A0). Replace each with a plain space.\n`;
}

function faultText(source: string, faults: string[]): string {
  return `${source} has ${faults.length} ${faults.length === 1 ? 'error' : 'errors'}:\n${faults.map((fault) => `  ${fault}`).join('\n')}\n`;
}
