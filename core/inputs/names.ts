import { type FieldIssue, fieldName, PAYLOAD_LIMITS } from '../protocol/index.ts';
import { type Access, DEVICE_SCOPE } from './declarations.ts';
import type { Field } from './fields.ts';

/*
 * A field gets the name that it wants if no other field of its message wants it too, and otherwise its source name. A field with
 * an `id` is named so only once: the device remembers the result, and no other field gets that name.
 */

/** `sinceMs` is set if the id had another name before. */
type Assignment = [id: string, name: string, sinceMs?: number];

/** The entry of a device's scope that holds its assignments. */
const NAMES = 'names';
const ASSIGNMENTS_MAX = 2 * PAYLOAD_LIMITS.fieldsMax;
/** 0.2.0 moved a sensor between its two names. One that has been idle for this much longer than the other is not its series. */
const ABANDONED_MS = 86_400_000;
/** Devices of one model have equal assignments. Cleared at its limit. */
const parsed = new Map<unknown, readonly Assignment[]>();
const PARSED_MAX = 1_000;

/** The stored name of each field. `deviceOf` gives `site/device`, and is called only if a field has an id. */
export function assignNames(
  fields: readonly Field[],
  deviceOf: () => string,
  access: Access,
  issues: FieldIssue[],
): string[] {
  const device = fields.some(({ id }) => id !== undefined) ? deviceOf() : undefined;
  const scope = DEVICE_SCOPE + device;
  const before = device === undefined ? [] : parse(access.store.get(scope, NAMES));
  const changedMs = (name: string): number => access.store.changedMs?.(device as string, fieldName(name)) ?? Number.NaN;
  const isStoredAs = (source: string, short: string): boolean =>
    changedMs(source) >= (changedMs(short) || 0) - ABANDONED_MS;
  const result = nameFields(fields, before, access.receivedMs, isStoredAs);
  try {
    if (result.assignments.length > ASSIGNMENTS_MAX) throw new RangeError('Too many names.');
    if (result.assignments !== before) access.write(scope, NAMES, format(result.assignments));
  } catch {
    // A name that is not remembered could pass to another sensor, so new fields take the one that only they can have.
    const isNew = ({ id }: Field): boolean => id !== undefined && !before.some(([known]) => known === id);
    for (const { id = '', source, name = source } of fields.filter(isNew))
      if (id !== name) issues.push({ field: id, reason: 'has its full name, because no more names can be remembered' });
    const explicit = fields.map((field) => (isNew(field) ? { value: field.value, source: field.id as string } : field));
    return nameFields(explicit, before, access.receivedMs, isStoredAs).names;
  }
  // Only a sensor with a serial number ever changes its name, so only then does a plan depend on the assignments.
  const probe = fields.find(({ replaces, id, source }) => replaces !== undefined && (id ?? source) !== source);
  if (probe?.id !== undefined) {
    access.read(scope, NAMES);
    // The other probes keep the device from being silent. After a day, this one counts as removed.
    for (const [id, field] of before) {
      const isMissing = lastLevel(id) === lastLevel(probe.id) && !result.names.includes(field);
      if (isMissing && changedMs(field) > access.receivedMs - ABANDONED_MS)
        issues.push({ field, reason: `is missing from the message: check the sensor ${id}` });
    }
  }
  issues.push(...result.issues);
  return result.names;
}

/** Returns the same `assignments` if none was added. */
function nameFields(
  fields: readonly Field[],
  assignments: readonly Assignment[],
  receivedMs: number,
  isStoredAs: (source: string, short: string) => boolean,
): { names: string[]; assignments: readonly Assignment[]; issues: FieldIssue[] } {
  const claims = new Map<string, number>();
  const indexOfId = new Map<string, number>();
  for (const [at, { source, name = source, id }] of fields.entries()) {
    claims.set(name, (claims.get(name) ?? 0) + 1);
    if (id !== undefined && !indexOfId.has(id)) indexOfId.set(id, at);
  }
  // A field may have an id in some messages only, such as LoRaWAN uplinks with a normalized payload.
  if (assignments.length > 0)
    for (const [at, { source, id }] of fields.entries())
      if (id === undefined && !indexOfId.has(source)) indexOfId.set(source, at);
  const names: string[] = [];
  const used = new Set<string>();
  const issues: FieldIssue[] = [];
  const held = new Map<string, string>();
  for (const [id, name, sinceMs = 0] of assignments) if (sinceMs <= receivedMs) held.set(id, name);
  // If a replaced sensor returns beside its successor, it comes first here and has its name back.
  for (const [id, name] of held) {
    const at = indexOfId.get(id);
    if (at === undefined || used.has(name)) continue;
    names[at] = name;
    used.add(name);
  }
  for (const [at, { source, name: wanted = source, id: given, replaces }] of fields.entries()) {
    if (names[at] !== undefined) continue;
    const id = given !== undefined && indexOfId.get(given) === at ? given : undefined;
    const isFree = (name: string): boolean =>
      !used.has(name) && !assignments.some((each) => each[1] === name && each[0] !== id);
    const earlier = id === undefined || held.has(id) ? [] : assignments.filter(([other]) => replaces?.(other));
    const inherited = earlier[0]?.[1];
    const isSuccessor =
      inherited !== undefined && !used.has(inherited) && earlier.every((each) => each[1] === inherited);
    // A series that 0.2.0 stored under the source name continues.
    const isShort = claims.get(wanted) === 1 && !(id !== undefined && isFree(source) && isStoredAs(source, wanted));
    let name = isSuccessor ? inherited : [isShort ? wanted : source, source, id ?? source].find(isFree);
    for (let copy = 2; name === undefined; copy++) name = [`${id ?? source}${id ? '_' : '~'}${copy}`].find(isFree);
    names[at] = name;
    used.add(name);
    if (id === undefined || assignments.some((each) => each[0] === id && each[1] === name)) continue;
    // An alert rule may be watching the field of the sensor that is gone.
    const missing =
      replaces && assignments.find(([other]) => lastLevel(other) === lastLevel(id) && !indexOfId.has(other));
    if (isSuccessor) issues.push({ field: name, reason: `continues with a replacement sensor, ${id}` });
    else if (missing) issues.push({ field: name, reason: `is a new sensor, and does not continue ${missing[1]}` });
    const kept = isSuccessor ? assignments.filter((each) => earlier.indexOf(each) < 1) : assignments;
    assignments = [...kept, held.has(id) ? [id, name, receivedMs] : [id, name]];
  }
  return { names, assignments, issues };
}

const lastLevel = (id: string): string => id.slice(id.lastIndexOf('.') + 1);

/** One string takes far less memory than an array of arrays. Most names are the end of their id, and are omitted. */
function format(assignments: readonly Assignment[]): string {
  return JSON.stringify(
    assignments.map((each) => (each.length === 2 && each[1] === lastLevel(each[0]) ? each[0] : each)),
  );
}

function parse(text: unknown): readonly Assignment[] {
  const known = parsed.get(text);
  if (known !== undefined) return known;
  const list: (string | Assignment)[] = typeof text === 'string' ? JSON.parse(text) : [];
  const assignments = list.map((each): Assignment => (typeof each === 'string' ? [each, lastLevel(each)] : each));
  if (parsed.size >= PARSED_MAX) parsed.clear();
  parsed.set(text, assignments);
  return assignments;
}
