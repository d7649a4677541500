import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';

/**
 * A decoding test: the messages of one account, and expected results that were labelled by a model. All cases also run on one
 * site in UTC, so each needs its own devices, and cases that share an account must give it the same arguments.
 */
export interface Case {
  id: string;
  /** The arguments of `lattice device add`. */
  account: string[];
  /** `{{S}}`, `{{MS}}`, `{{ISO}}` and `{{LOCAL}}` stand for the receive time. A suffix, as in `{{S-60}}`, shifts it by seconds. */
  messages: { topic: string; payload: string }[];
  expect: {
    /** The device that this expectation applies to. Default: all devices of the account. */
    device?: string;
    /** Values that must be stored under these field names at the receive time, or `ageS` seconds earlier. */
    fields?: Record<string, number | string>;
    ageS?: number;
    /** Values that must be stored, under any field name. */
    values?: (number | string)[];
    /** Values that must all be stored in the same field. */
    sameField?: number[];
    /** Values that must each be stored in a different field. */
    ownFields?: number[];
    /** Values that must be stored exactly once. */
    once?: number[];
    /** Values that must not be stored. */
    absent?: (number | string)[];
    /** If set, no point may be stored with a timestamp in the last hour. */
    nothingNew?: true;
    /** The name of a field for which a decoding issue must be reported. */
    issue?: string;
  };
}

export interface StoredPoint {
  device: string;
  timeMs: number;
  fields: Record<string, unknown>;
}

export interface Outcome {
  points: StoredPoint[];
  issues: { device: string; field: string }[];
  /** When the first message was sent, and the last. */
  fromMs: number;
  toMs: number;
}

/** Device clocks in the cases are up to this far off. */
const CLOCK_ERROR_MS = 300_000;

export const CASES: Case[] = globSync(join(import.meta.dirname, 'cases/*.json'))
  .sort()
  .flatMap((file) => JSON.parse(readFileSync(file, 'utf8')));

export function payloadAt(template: string, nowMs: number): string {
  return template.replace(/\{\{(S|MS|ISO|LOCAL)([+-]\d+)?\}\}/g, (_, form: string, shiftS = 0) => {
    const ms = nowMs + Number(shiftS) * 1_000;
    const iso = new Date(ms).toISOString();
    return String({ S: Math.floor(ms / 1_000), MS: ms, ISO: iso, LOCAL: iso.slice(0, 19) }[form]);
  });
}

export function checkCase({ id, account: [account], expect: wanted }: Case, outcome: Outcome): void {
  const isOwn = ({ device }: { device: string }) =>
    wanted.device === undefined ? `${device}.`.startsWith(`${account}.`) : device === wanted.device;
  const points = outcome.points.filter(isOwn);
  const about = `${id} stored ${JSON.stringify(points)}`;
  const fieldsWith = (value: number | string) =>
    points.flatMap(({ device, fields }) =>
      Object.keys(fields).flatMap((name) =>
        fields[name] === value && !name.endsWith('~raw') ? `${device} ${name}` : [],
      ),
    );
  const { fields = {}, ageS = 0, values = [], sameField = [], ownFields = [], once = [], absent = [] } = wanted;
  const timely = points.filter(({ timeMs }) => {
    const sentMs = timeMs + ageS * 1_000;
    return sentMs >= outcome.fromMs - CLOCK_ERROR_MS && sentMs <= outcome.toMs + CLOCK_ERROR_MS;
  });
  for (const [name, value] of Object.entries(fields)) {
    const stored = timely.map((point) => point.fields[name]);
    expect(stored, `${name}: ${about}`).toContain(value);
  }
  for (const value of [...values, ...sameField, ...ownFields])
    expect(fieldsWith(value), `${value}: ${about}`).not.toEqual([]);
  for (const value of once) expect(fieldsWith(value), `${value}: ${about}`).toHaveLength(1);
  expect(absent.flatMap(fieldsWith), about).toEqual([]);
  expect(new Set(sameField.flatMap(fieldsWith)).size, about).toBe(Math.min(sameField.length, 1));
  const owned = ownFields.flatMap((value) => [...new Set(fieldsWith(value))]);
  expect(new Set(owned).size, about).toBe(owned.length);
  const recent = points.filter(({ timeMs }) => timeMs > outcome.fromMs - 3_600_000);
  if (wanted.nothingNew) expect(recent, about).toEqual([]);
  const issues = outcome.issues.filter(isOwn).map(({ field }) => field);
  if (wanted.issue !== undefined) expect(issues, about).toContain(wanted.issue);
}
