import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import { isHeaderKey, type PayloadRules } from '../../../../core/protocol/index.ts';
import { SLOTS, SLOTS_MAX } from './template.ts';

/** The location of a value in a payload that may differ in the next message, such as a measurement or a timestamp. */
export interface Slot {
  start: number;
  end: number;
  kind: number;
  role: 'value' | 'ignored' | 'bound' | 'ts' | 'seq' | 'boot' | 'time';
}

const TOKEN = /"([^"]*)"(\s*:)?|-?\d[\d.e+-]*|true|false|[{}[\]]/gi;
const DEPTH_MAX = 6;

/**
 * Finds the slots (variable values) of a JSON payload, given as Latin-1. Null and most strings count as constant. `rules` is
 * undefined for Lattice's own topics. Returns undefined if a value might affect how the rest of the payload is decoded.
 */
export function slotsOf(text: string, rules: PayloadRules | undefined): Slot[] | undefined {
  if (text.includes('\\') || !isJson(text)) return undefined;
  const slots: Slot[] = [];
  const open: { key: string; keys: Set<string> }[] = [];
  let key = '';
  for (const { 0: token, 1: string, 2: colon, index } of text.matchAll(TOKEN)) {
    const parent = open.at(-1);
    if (string?.startsWith(':')) return undefined;
    if (colon !== undefined) {
      key = string as string;
      if (parent === undefined || parent.keys.has(key)) return undefined;
      parent.keys.add(key);
    } else if (token === '{' || token === '[') {
      // Builds no template for deep nesting, or for an array on Lattice's own topics, where it may hold several readings.
      if (open.push({ key, keys: new Set() }) > DEPTH_MAX || (token === '[' && rules === undefined)) return undefined;
      if (parent !== undefined && rules === undefined && isHeaderKey(key)) return undefined;
    } else if (token === '}' || token === ']') key = open.pop()?.key ?? '';
    else {
      const quotes = string === undefined ? 0 : 1;
      const kind = quotes ? SLOTS.text : /^[tf]/.test(token) ? SLOTS.boolean : parent ? SLOTS.number : SLOTS.bare;
      const role = rules ? inputRole(key, kind, open.length, rules) : ownRole(key, kind, open.length);
      if (role === undefined) return undefined;
      if (role !== 'constant') slots.push({ start: index + quotes, end: index + token.length - quotes, kind, role });
    }
  }
  return slots.length <= SLOTS_MAX ? slots : undefined;
}

type Role = Slot['role'] | 'constant' | undefined;

function ownRole(key: string, kind: number, depth: number): Role {
  // A payload that is just a string gets no template, since the string may hold JSON that was encoded twice.
  if (!isHeaderKey(key)) return kind !== SLOTS.text ? 'value' : depth > 0 ? 'constant' : undefined;
  if (depth > 1) return undefined;
  if (kind === SLOTS.number) return key === 'ts' || key === 'seq' ? key : undefined;
  return kind !== SLOTS.text ? undefined : key === 'boot' ? key : key === 'tq' ? 'constant' : undefined;
}

function inputRole(key: string, kind: number, depth: number, rules: PayloadRules): Role {
  const { time, constant, ignored, bound } = rules;
  if (depth === 0) return undefined;
  if (time?.keys.includes(key)) return key === time.keys[0] && depth === 1 && kind === SLOTS.text ? 'time' : undefined;
  if (constant.test(key)) return 'constant';
  if (kind === SLOTS.text && bound?.test(key)) return 'bound';
  return kind !== SLOTS.text ? 'value' : ignored.test(key) ? 'ignored' : 'constant';
}

function isJson(text: string): boolean {
  return tryParseJson(text) !== undefined;
}
