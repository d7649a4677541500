import { type FieldIssue, fieldName, PAYLOAD_LIMITS, spend } from '../protocol/index.ts';
import { type Access, DEVICE_SCOPE } from './declarations.ts';
import type { Field } from './fields.ts';

/*
 * Assigns stored names. A field gets its preferred name unless another field of the message prefers it too, and otherwise its
 * source name. A field with an `id` is named only once: the result is saved for the device, and no other field gets that name.
 */

/** Maps a field's id to the name that it is stored under. `sinceMs` is set if the id had another name before that time. */
type Assignment = [id: string, name: string, sinceMs?: number];

/** The key in a device's decoder state that holds its map from field ids to stored names. */
const NAMES = 'names';
const ASSIGNMENTS_MAX = 2 * PAYLOAD_LIMITS.fieldsMax;
/**
 * The idle time after which a field counts as abandoned. A device may have stored one sensor under both its short and its source
 * name; the source name stays in use unless it has been idle this much longer.
 */
const ABANDONED_MS = 86_400_000;
/** Caches parsed assignments by their JSON, which devices of one model share. Cleared when full. */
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
  const mayFit = fields.length <= ASSIGNMENTS_MAX || new Set(fields.map(({ id }) => id)).size <= ASSIGNMENTS_MAX + 1;
  const result = mayFit && nameFields(fields, before, access.receivedMs, isStoredAs);
  try {
    if (!result || result.assignments.length > ASSIGNMENTS_MAX) throw new RangeError('Too many names.');
    if (result.assignments !== before) access.write(scope, NAMES, format(result.assignments));
  } catch {
    // The assignment could not be saved, so new fields are stored under their unique id; a short name could pass to another
    // sensor.
    const isNew = ({ id }: Field): boolean => id !== undefined && !before.some(([known]) => known === id);
    for (const { id = '', source, name = source } of fields.filter(isNew))
      if (id !== name) issues.push({ field: id, reason: 'has its full name, because no more names can be remembered' });
    const explicit = fields.map((field) => (isNew(field) ? { value: field.value, source: field.id as string } : field));
    return nameFields(explicit, before, access.receivedMs, isStoredAs).names;
  }
  // A probe with a serial number can be replaced, which changes its stored name. For such messages only, record a read of the
  // saved id-to-name map, so that a change to it invalidates the cached decoding plan.
  const probe = fields.find(({ replaces, id, source }) => replaces !== undefined && (id ?? source) !== source);
  if (probe?.id !== undefined) {
    access.read(scope, NAMES);
    // Report each probe missing from the message, since a `silent` alert does not fire while the device's others report. After a
    // day, a missing probe counts as removed.
    for (const [id, field] of before) {
      const isMissing = lastLevel(id) === lastLevel(probe.id) && !result.names.includes(field);
      if (isMissing && changedMs(field) > access.receivedMs - ABANDONED_MS)
        issues.push({ field, reason: `is missing from the message: check the sensor ${id}` });
    }
  }
  issues.push(...result.issues);
  return result.names;
}

export function hasNames(device: string, { store }: Access): boolean {
  return store.get(DEVICE_SCOPE + device, NAMES) !== undefined;
}

/** Chooses each field's stored name. Returns the same `assignments` array if none was added. */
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
  // Also match assignments by source name, because a field may have an id in some messages only, as in LoRaWAN uplinks.
  if (assignments.length > 0)
    for (const [at, { source, id }] of fields.entries())
      if (id === undefined && !indexOfId.has(source)) indexOfId.set(source, at);
  const names: string[] = [];
  const used = new Set<string>();
  const issues: FieldIssue[] = [];
  spend(assignments.length, 'field names');
  const held = new Map<string, string>();
  for (const [id, name, sinceMs = 0] of assignments) if (sinceMs <= receivedMs) held.set(id, name);
  // Apply saved names first, oldest first, so that a replaced sensor that returns beside its successor gets its name back.
  for (const [id, name] of held) {
    const at = indexOfId.get(id);
    if (at === undefined || used.has(name)) continue;
    names[at] = name;
    used.add(name);
  }
  for (const [at, { source, name: wanted = source, id: given, replaces }] of fields.entries()) {
    if (names[at] !== undefined) continue;
    const id = given !== undefined && indexOfId.get(given) === at ? given : undefined;
    const isFree = (name: string): boolean => {
      spend(4 + name.length / 8 + assignments.length / 2, 'field names');
      return !used.has(name) && !assignments.some((each) => each[1] === name && each[0] !== id);
    };
    const earlier = id === undefined || held.has(id) ? [] : assignments.filter(([other]) => replaces?.(other));
    const inherited = earlier[0]?.[1];
    const isSuccessor =
      inherited !== undefined && !used.has(inherited) && earlier.every((each) => each[1] === inherited);
    // Use the short name only if no other field wants it, and this sensor is not already stored under its source name.
    const isShort = claims.get(wanted) === 1 && !(id !== undefined && isFree(source) && isStoredAs(source, wanted));
    let name = isSuccessor ? inherited : [isShort ? wanted : source, source, id ?? source].find(isFree);
    for (let copy = 2; name === undefined; copy++) name = [`${id ?? source}${id ? '_' : '~'}${copy}`].find(isFree);
    names[at] = name;
    used.add(name);
    if (id === undefined || assignments.some((each) => each[0] === id && each[1] === name)) continue;
    // Report a new sensor that appears while another is missing, because an alert rule may be watching the missing one's field.
    const missing =
      replaces && assignments.find(([other]) => !indexOfId.has(other) && lastLevel(other) === lastLevel(id));
    if (isSuccessor) issues.push({ field: name, reason: `continues with a replacement sensor, ${id}` });
    else if (missing) issues.push({ field: name, reason: `is a new sensor, and does not continue ${missing[1]}` });
    const kept = isSuccessor ? assignments.filter((each) => earlier.indexOf(each) < 1) : assignments;
    assignments = [...kept, held.has(id) ? [id, name, receivedMs] : [id, name]];
  }
  return { names, assignments, issues };
}

const lastLevel = (id: string): string => id.slice(id.lastIndexOf('.') + 1);

/**
 * Encodes assignments as one JSON string, which takes far less memory than arrays. A name that equals its id's last level is
 * omitted.
 */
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
