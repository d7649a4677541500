import { isDeepStrictEqual } from 'node:util';
import type { Span } from '../../../../core/base/time/index.ts';
import { ALL_TIME, clipped } from '../../../../core/history/index.ts';
import type { Past, Recorded } from '../../../../core/hub/records.ts';
import { isAmong, silenceTarget } from '../../../../core/protocol/alerts/alert-selection.ts';
import { type Attributes, locationKey } from '../../../../core/protocol/index.ts';
import { migratedAuditDetails } from '../../../../migrations/alerts.ts';
import type { Move } from '../../../edits/index.ts';
import {
  CLOCK_STEP_MS,
  isAboutDevices,
  movedSelector,
  movedWhen,
  type Rule,
  readsAttributes,
  type Selector,
  selectorOf,
  selectorText,
  settingsOf,
} from '../core/index.ts';
import { conditionOf } from '../core/rule.ts';
import { movedSilence, ownTargets } from '../core/silences.ts';
import { limitChecks } from '../views/metric-alerts.ts';

/* Rebuilds the earlier rules, silences and locations from the audit log, which has an entry for each change. */

type Texts = Record<'name' | 'when' | 'until' | 'label' | 'device' | 'location' | 'between' | 'reason' | 'by', string>;
type Names = Record<'from' | 'to' | 'replaced', string>;
export type Details = Partial<
  Texts &
    Names &
    Selector & { days: string[]; untilMs: number; hysteresis: number; keepsFrom: boolean; attributes: Attributes }
> & {
  /** In the entry of a batch, the change of each device. */
  each?: Details[];
};
export type Change = { atMs: number; act: string; details: Details };
export type Version = Omit<Recorded<'rule'>, 'selector'> & Pick<Rule, 'when' | 'until' | 'condition' | 'selector'>;
type Terms = Pick<Version, 'when' | 'until' | 'label' | 'selector'>;

const OPEN = ALL_TIME.toMs;
const textOf = ({ when, selector }: Terms): string => `${when.replace(/\s/g, '')} ${selectorText(selector)}`;

/** Every word that may be the key of an attribute which a rule or silence reads. A change of any other attribute is ignored. */
function keysIn(
  all: { when?: string | undefined; until?: string | undefined; where?: Selector['where'] }[],
): Set<string> {
  const texts = all.flatMap(({ when, until, where = [] }) => [when ?? '', until ?? '', ...where]);
  return new Set(
    texts.flatMap((text) => locationKey(text).match(/(?<=@)[\p{L}\p{N}_]+|[\p{L}\p{N}_]+(?=\s*!?=)/gu) ?? []),
  );
}

/**
 * Replays the audit log's `changes` and the device renames and merges in `moves`. The result is checked against `present`, the rules as
 * currently stored. Periods that cannot be replayed are appended to `unknown`.
 */
export function replay(logged: Change[], moves: Move[], present: Rule[], unknown: Span[]): Past<Version> {
  const changes = logged.map((each) => ({ ...each, details: migratedAuditDetails(each.act, each.details) }));
  const [versions, silences] = [[] as Version[], [] as Past['silences']];
  const [rules, places] = [new Map<string, Version>(), new Map<string, Omit<Recorded<'place'>, 'device'>[]>()];
  let [atMs, by, silenced] = [0, undefined as string | undefined, [] as Past['silences']];

  const end = (period?: object): unknown => period && Object.assign(period, { toMs: atMs, endedBy: by });
  const begun = () => ({ fromMs: atMs, toMs: OPEN, by });
  const placesOf = (name: string) =>
    places.getOrInsertComputed(name, () => [{ name, fromMs: ALL_TIME.fromMs, toMs: OPEN }]);
  const locationOf = (name: string) => places.get(name)?.at(-1)?.location;
  const attributesOf = (name: string) => places.get(name)?.at(-1)?.attributes;
  const keys = keysIn([
    ...changes.map(({ details }) => details),
    ...present.map((rule) => ({ ...rule, ...rule.selector })),
  ]);
  const relevant = (all: Attributes): Attributes | undefined => {
    const kept = Object.entries(all).filter(([key, value]) => value && keys.has(key));
    return kept.length > 0 ? Object.fromEntries(kept) : undefined;
  };
  function place(name: string, location: string | undefined, attributes: Attributes | undefined): void {
    end(placesOf(name).at(-1));
    placesOf(name).push({ name, location, ...(attributes && { attributes }), ...begun() });
  }
  function silence(added: Past['silences'][number]): void {
    for (const list of [silences, silenced]) list.push(added);
  }
  function follow(all: Past['silences'], change: Parameters<typeof movedSilence>[1]): void {
    for (const each of all) {
      const moved = movedSilence(each, change);
      for (const next of moved) if (next !== each) silence({ ...next, fromMs: atMs });
      if (!moved.includes(each)) end(each);
    }
  }
  function setRule(name: string, terms: Terms): void {
    const [known, { when, until, label, selector }] = [rules.get(name), terms];
    if (known && textOf(known) === textOf(terms) && known.label === label && known.until === until) return;
    const condition = conditionOf({ when, until });
    const [checks, rank] = [readsAttributes(condition) ? when : limitChecks({ when, condition }), versions.length];
    end(known);
    versions.push({ name, when, until, label, selector, condition, checks, rank, ...begun() });
    rules.set(name, versions[rank]!);
  }

  function move({ kind, from, to, untilMs, firstMs }: Move): void {
    const isMerge = kind === 'merge';
    for (const [name, rule] of rules) {
      const [when = '', until] = [rule.when, rule.until].map((text) => text && movedWhen(text, from, to));
      if (isAboutDevices(rule.condition))
        setRule(name, { ...rule, when, until, selector: selectorOf(movedSelector(rule.selector, from, to, isMerge)) });
    }
    // A merge has moved silences only if its audit entry has `replaced`.
    const isOfMove = ({ act, details }: Change): boolean =>
      act === 'alert.edit' && details.from === from && details.to === to;
    const replaced = changes.find((each) => each.atMs > atMs - CLOCK_STEP_MS && isOfMove(each))?.details.replaced;
    follow(isMerge && !replaced ? [] : [...silenced], { kind: 'device', from, to, replaced });
    const location = isMerge ? (locationOf(to) ?? locationOf(from)) : (locationOf(from) ?? locationOf(to));
    const [moved, own] = [attributesOf(from), attributesOf(to)];
    const attributes = isMerge ? relevant({ ...moved, ...own }) : (moved ?? own);
    const [old, successor] = isMerge && untilMs === undefined ? [to, from] : [from, to];
    // In a merge, keeps the replacement sensor's earlier names and locations, so that the rules which covered it stay in the history. They
    // count from its first reading, or else from when the audit log first names it.
    const mentions = [...placesOf(to).slice(1), ...versions.filter(({ selector }) => selector.devices.includes(to))];
    const fromMs = successor === from ? firstMs : Math.min(...mentions.map((each) => each.fromMs));
    const added = placesOf(successor).map((each) => clipped(each, { fromMs, toMs: atMs }));
    places.set(to, [...added.filter((each) => isMerge && each.fromMs < each.toMs), ...placesOf(old)]);
    place(to, location, attributes);
    places.set(from, [{ name: from, ...begun() }]);
  }

  function apply({ act, details }: Change): void {
    const { name = '', device, between, location, from = '', to = '', keepsFrom } = details;
    const own = silenced.filter(({ rule }) => rule === name);
    const [known, devices] = [rules.get(name), details.devices ?? (device === undefined ? undefined : [device])];
    if (!act.startsWith('alert.')) {
      for (const each of devices ?? []) {
        // The entry of a rename has all the attributes, and any other only the changed ones.
        const attributes = relevant({ ...(from === '' && attributesOf(each)), ...details.attributes });
        if (locationOf(each) !== location || !isDeepStrictEqual(attributes, attributesOf(each)))
          place(each, location, attributes);
      }
    } else if (act === 'alert.add') setRule(name, { when: '', ...details, selector: selectorOf(details) });
    else if (known === undefined) unknown.push([ALL_TIME.fromMs, atMs]);
    else if (act === 'alert.edit') {
      const { when, until, label, ...lists } = { ...known, ...known.selector, ...details };
      if (lists.devices.length === 0) lists.devices = settingsOf({ when }).selector.devices;
      const kept = (typeof details.hysteresis === 'number' ? details.until : until) ?? undefined;
      setRule(name, { when, until: kept, label: label || undefined, selector: selectorOf(lists) });
      // A location's rename has moved silences only if its audit entry has `keepsFrom`.
      if (keepsFrom !== undefined) follow(own, { kind: 'location', from, to, keepsFrom });
    } else {
      const isRemoved = act === 'alert.remove';
      if (isRemoved && rules.delete(name)) end(known);
      const target = silenceTarget(device, location, details.where);
      const targets = details.devices ? ownTargets(details.devices, details.locations) : [target];
      for (const each of own)
        if (isRemoved || (each.between === between && (devices === undefined || isAmong(targets, each)))) end(each);
      const { days, reason, untilMs: toMs = OPEN } = details;
      for (const each of act === 'alert.silence' ? targets : [])
        silence({ rule: name, ...each, between, days, reason, ...begun(), toMs });
    }
  }

  for (const step of [...moves, ...changes].sort((a, b) => a.atMs - b.atMs)) {
    [atMs, by] = [step.atMs, 'act' in step ? step.details.by : step.by];
    silenced = silenced.filter(({ toMs }) => toMs > atMs);
    try {
      if ('act' in step) for (const details of step.details.each ?? [step.details]) apply({ ...step, details });
      else move(step);
    } catch {
      // The step cannot be replayed, so the rule is unknown until its next change.
      const name = 'act' in step && step.details.name;
      const next = changes.find(
        (each) => each.atMs > atMs && each.details.name === name && (each.details.when || each.act === 'alert.remove'),
      );
      unknown.push([atMs, next?.atMs ?? OPEN]);
    }
  }
  // A rule that differs from the log was changed at an unknown time.
  for (const name of new Set([...rules.keys(), ...present.map((rule) => rule.name)])) {
    const [logged, stored] = [rules.get(name), present.find((rule) => rule.name === name)];
    if (logged && stored && textOf(logged) === textOf(stored)) continue;
    [atMs, by] = [Math.max(logged?.fromMs ?? 0, stored?.createdAtMs ?? 0), undefined];
    if (stored) setRule(name, stored);
    for (const version of [logged, rules.get(name)]) if (version) version.isUnproven = true;
  }
  return {
    rules: versions.filter(({ condition }) => isAboutDevices(condition)),
    places: [...places].flatMap(([device, all]) => all.map((each) => ({ ...each, device }))),
    silences,
    unknown,
  };
}
