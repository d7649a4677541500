import { setImmediate as nextTurn } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { LatticeError, messageOf, textOf } from '../../../core/base/errors/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import type { Remark, SITE_FILE, SiteChange } from '../../../core/operations/site-file.ts';
import { NOBODY } from '../../../core/protocol/alerts/alert-selection.ts';
import { isRefusal } from '../../api/index.ts';
import type { Call, Plan, Section } from '../../collections/index.ts';
import { asMeant, changeOf, declaredIn, fileSchema, idOf, mapTexts, type Path, valueAt, variableOf } from './forms.ts';

/** Each section's records by id, in the order in which the sections are written. */
export type Records = Map<Section, Map<string, unknown>>;

export interface Step {
  change: SiteChange;
  /** The record's place in the file. */
  path: Path;
  run(): Promise<unknown>;
}

interface Context {
  call: Call;
  user: string;
  /** Says what a device that was renamed is called now. Empty for any other name. */
  renamed(device: string): string;
}

/** A refusal as the user of a file needs it: without advice about commands, and with options named like fields. */
export function reasonOf(error: unknown): string {
  const parts = error instanceof LatticeError ? error.facts?.parts : undefined;
  return parts ? textOf(parts, (option) => `\`${option}\``) : messageOf(error);
}

/** Checks a whole site file against the stored records, and lists the steps that make the site match it. Changes nothing. */
export async function planOf(request: Output<typeof SITE_FILE.apply, 'body'>, stored: Records, context: Context) {
  const [{ site, prune }, { call, user }] = [request, context];
  const [errors, warnings, steps, removals] = [[] as Remark[], [] as Remark[], [] as Step[], [] as Step[]];
  const parse = (schema: z.ZodType, value: unknown, at: Path): unknown => {
    const { data, error } = schema.safeParse(value, { error: ({ input }) => (input === undefined ? 'missing' : null) });
    for (const { path, message, ...issue } of error?.issues ?? [])
      errors.push({ path: [...at, ...(path as Path), ...('keys' in issue ? issue.keys.slice(0, 1) : [])], message });
    return data;
  };
  const sections = [...stored.keys()];
  const after: Records = new Map(sections.map((each) => [each, new Map(stored.get(each))]));
  const sectionOf = (key: string): Section => sections.find((each) => each.key === key) as Section;
  const recordsOf = <T>(key: string) => (after.get(sectionOf(key)) ?? new Map()) as Map<string, T>;
  const places = new Map(sections.map((each) => [each, new Map<string, Path>()]));
  const outline = fileSchema(sections, () => z.looseObject({}));
  if (parse(outline, site, []) === undefined) return { errors, warnings, steps, after: stored };

  for (const [section, known] of stored) {
    const [{ key }, placed, records] = [section, places.get(section)!, after.get(section)!];
    for (const [at, given] of [site[key] ?? []].flat().entries()) {
      const [path, count] = [section.idOf ? [key, at] : [key], errors.length];
      const whole = withKeptSecrets(section, asMeant(section, given), known, (field, message) =>
        errors.push({ path: [...path, ...field], message }),
      );
      const record = errors.length === count ? parse(section.schema, whole, path) : undefined;
      if (record === undefined) continue;
      const id = idOf(section, record);
      if (placed.has(id)) errors.push({ path, message: `${id} is listed twice.` });
      placed.set(id, path);
      records.set(id, record);
    }
    // A record that is invalid has no id, and must not pass for one that is missing.
    const isPruned = prune && !errors.some(({ path }) => path[0] === key);
    const extra = [...known].filter(
      ([id, record]) => !placed.has(id) && !section.isKept?.(record, { user, after: recordsOf }),
    );
    if (isPruned && section.remove && extra[0] && !(key in site))
      warnings.push({ path: [], message: `The file has no section ${key}, so that is not pruned.` });
    for (const [id, record] of isPruned && section.remove && key in site ? extra : []) {
      records.delete(id);
      const change = changeOf(section, record, undefined)!;
      removals.unshift({ change, path: [key], run: () => section.remove!(record, call) });
    }
    if (records.size > Math.max(known.size, section.max ?? records.size))
      errors.push({ path: [key], message: `A site can have at most ${section.max}, not ${records.size}.` });
  }

  const isBroken = new Set(errors.map(({ path }) => path[0]));
  const contacts = after.get(sectionOf('contacts'));
  const isMissing = (name?: string) => name && name !== NOBODY && !contacts?.has(name) && !isBroken.has('contacts');
  const storedUnits = site['storedUnits'] === true;
  const given = { call, user, storedUnits, isPruning: prune, isConfirmed: request.confirm || request.dryRun };
  for (const [section, records] of after)
    for (const [id, declared] of records) {
      const [path, known] = [places.get(section)!.get(id), stored.get(section)!.get(id)];
      const plan: Plan = {
        ...given,
        after: recordsOf,
        warn: (message) => warnings.push({ path: path ?? [], message }),
      };
      try {
        const isNew = path !== undefined && changeOf(section, known, declared) !== undefined;
        // Lets readings through while a long file is checked.
        if (isNew) await nextTurn();
        const record = isNew ? ((await section.check?.(declared, plan, known)) ?? declared) : declared;
        records.set(id, record);
        const change = isNew && changeOf(section, known, record);
        for (const { contact, device, site } of section.refs?.(record) ?? []) {
          if (isMissing(contact) && (path || stored.get(sectionOf('contacts'))?.has(contact!)))
            refuse(path ? `There is no contact ${contact}.` : `${section.key} ${id} still needs ${contact}.`);
          // A file from before a rename must not take records away from the device.
          if (change && device && !site && context.renamed(device)) refuse(context.renamed(device));
        }
        if (change) steps.push({ change, path, run: () => section.write(declaredIn(section, record), call, known) });
      } catch (error) {
        if (!isRefusal(error)) throw error;
        errors.push({ path: path ?? ['contacts'], message: reasonOf(error) });
      }
    }
  for (const [{ key, checkAll }, records] of after)
    try {
      const isDue = (steps[0] ?? removals[0]) && !errors.some(({ path }) => path[0] === key);
      if (isDue) await checkAll?.([...records.values()], { ...given, after: recordsOf, warn() {} });
    } catch (error) {
      if (!isRefusal(error)) throw error;
      errors.push({ path: key in site ? [key] : [], message: reasonOf(error) });
    }
  return { errors, warnings, steps: [...steps, ...removals], after };
}

/**
 * Puts the stored secret in place of each variable that an export named, and that is not set. The fields beside it must be unchanged,
 * so that a password is never sent to another server.
 */
function withKeptSecrets(
  section: Section,
  given: unknown,
  stored: ReadonlyMap<string, unknown>,
  report: (path: Path, message: string) => void,
): unknown {
  const unset: [name: unknown, path: Path][] = [];
  const blank = mapTexts(given, (text, path) =>
    typeof text === 'string' ? text : void unset.push([text.fromEnv, path]),
  );
  if (unset.length === 0) return given;
  const known = [...stored].find(([id]) => variableOf(section, id, unset[0]![1]) === unset[0]![0]);
  const whole = mapTexts(given, (text, path) =>
    typeof text === 'string' ? text : (valueAt(known?.[1], path) ?? blank),
  );
  const parsed = section.schema.safeParse(whole).data;
  const holderIn = (record: unknown, path: Path) => mapTexts(valueAt(record, path.slice(0, -1)), (text) => text);
  for (const [name, path] of unset) {
    const [id = '', record] = known ?? [];
    const isStored = name === variableOf(section, id, path) && typeof valueAt(record, path) === 'string';
    if (!isStored || (parsed !== undefined && idOf(section, parsed) !== id))
      report(path, `The environment variable ${name} is not set.`);
    else if (parsed !== undefined && !isDeepStrictEqual(holderIn(parsed, path), holderIn(record, path)))
      report(path, `Set ${name}, since the settings beside this secret have changed.`);
  }
  return whole;
}

function refuse(reason: string): never {
  throw new LatticeError('USAGE', reason);
}
