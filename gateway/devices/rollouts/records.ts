import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { isApp, plainName } from '../../../core/operations/updates.ts';
import type {
  CallOptions,
  Compare,
  Coordinator,
  KeyValue,
  Operation,
  ReadOptions,
} from '../../cluster/coordination/index.ts';
import { unlocked } from '../../cluster/transactions/index.ts';
import { unchanged } from '../desired-config/index.ts';
import { FIRST_PROGRESS, isOver, type Plan, type Progress, planSchema, progressSchema } from './core/index.ts';

/* Each rollout has an immutable plan and a progress record in the originating site's KV store. */

const PREFIX = 'lattice/rollouts/';
const planKey = (id: string): string => `${PREFIX}${id}/plan`;
const progressKey = (id: string): string => `${PREFIX}${id}/progress`;
/** Every rollout start writes this key, so that two concurrent starts conflict and one retries. */
const LAST_KEY = 'lattice/rollout-started-last';
/** Limit on finished rollouts; the oldest are deleted. */
const KEPT_MAX = 20;

export type Group = Pick<Coordinator, 'range' | 'transaction'>;

export interface Rollout {
  plan: Plan;
  progress: Progress;
  /** The KV entry that `progress` was read from, for a later compare-and-swap. */
  found: KeyValue;
}

/**
 * Reads all rollouts, oldest first. Unchanged ones are reused from `known`, an earlier result, to avoid parsing their large plans again.
 */
export async function readRollouts(
  group: Group,
  { known = [], ...options }: ReadOptions & { known?: readonly Rollout[] } = {},
): Promise<Rollout[]> {
  const { keyValues } = await group.range({ prefix: PREFIX }, options);
  const values = new Map(keyValues.map(({ key, value }) => [key, value]));
  const all = keyValues.flatMap((found): Rollout[] => {
    const id = found.key.endsWith('/progress') ? found.key.slice(PREFIX.length, -'/progress'.length) : undefined;
    const planText = id === undefined ? undefined : values.get(planKey(id));
    if (planText === undefined) return [];
    const same = known.find((one) => isDeepStrictEqual(one.found, found));
    if (same !== undefined) return [same];
    const progress = progressSchema.safeParse(JSON.parse(found.value)).data;
    const plan = planSchema.safeParse(JSON.parse(planText)).data;
    return plan === undefined || progress === undefined ? [] : [{ plan, progress, found }];
  });
  return all.sort((one, other) => one.plan.startedAtMs - other.plan.startedAtMs);
}

export function progressUnchanged({ found }: Rollout): Compare {
  return unchanged(found.key, found);
}

/** Read this before listing the rollouts, to detect a concurrent start. */
async function lastStart(group: Group): Promise<KeyValue | undefined> {
  return (await group.range({ key: LAST_KEY })).keyValues[0];
}

type Target = Pick<Plan, 'name' | 'devices'>;

const commonDevices = ({ devices: one }: Target, { devices: other }: Target): number =>
  one.length + other.length - new Set([...one, ...other]).size;

/** Rollouts compete if they are of the same firmware, or of any programs and for a common device. */
export function competes(one: Target, other: Target): boolean {
  if (!isApp(one.name) || !isApp(other.name)) return one.name === other.name;
  return commonDevices(one, other) > 0;
}

/** A later program replaces a rollout in progress if it goes to all of that rollout's devices. */
function replaces(next: Omit<Plan, 'id'>, { plan, progress }: Rollout): boolean {
  const isLater = isApp(next.name) && isApp(plan.name) && next.version > plan.version;
  return isLater && !isOver(progress) && commonDevices(plan, next) === plan.devices.length;
}

/** The first later rollout that has a newer release for one of this rollout's devices. Resuming this one would undo it. */
export function successorOf({ plan }: Rollout, all: readonly Rollout[]): Plan | undefined {
  const later = all.slice(all.findIndex((one) => one.plan.id === plan.id) + 1).map((one) => one.plan);
  return later.find((next) => {
    const target = { name: next.name, devices: [...next.devices, ...(next.absent ?? [])] };
    return next.version > plan.version && competes(target, plan) && commonDevices(target, plan) > 0;
  });
}

/** Whether later rollouts of programs have gone to all of this rollout's devices. */
export function isOvertaken({ plan }: Rollout, all: readonly Rollout[]): boolean {
  const later = all.filter((one) => isApp(one.plan.name) && one.plan.version > plan.version);
  return new Set(later.flatMap((one) => one.plan.devices)).isSupersetOf(new Set(plan.devices));
}

function checkNotBusy(all: readonly Rollout[], next: Target): void {
  const busy = all.find(({ plan, progress }) => !isOver(progress) && competes(plan, next));
  if (busy === undefined) return;
  const what = isApp(next.name) ? 'to its devices' : `of ${next.name}`;
  throw new LatticeError(
    'ROLLOUT_BUSY',
    `${busy.plan.id} is in progress; halt it before starting another rollout ${what}.`,
  );
}

/** Halts the rollouts that it replaces, and commits `beside` with it. Rejects with ROLLOUT_BUSY during any other that competes with it. */
export async function createRollout(group: Group, plan: Omit<Plan, 'id'>, beside: Operation[] = []): Promise<Plan> {
  const first: Progress = plan.devices.length === 0 ? { ...FIRST_PROGRESS, phase: 'done' } : FIRST_PROGRESS;
  for (;;) {
    const last = await lastStart(group);
    const all = await readRollouts(group);
    const replaced = all.filter((one) => replaces(plan, one));
    checkNotBusy(
      all.filter((one) => !replaced.includes(one)),
      plan,
    );
    const label = `${plainName(plan.name)}-${plan.version}`;
    const ids = new Set(all.map((one) => one.plan.id));
    let id = label;
    for (let next = 2; ids.has(id); next++) id = `${label}-${next}`;
    // A halted deployment keeps its rollout, which reports the halt and can resume it.
    const isHolding = (one: Rollout) =>
      one.progress.phase === 'halted' && one.plan.deployment && !successorOf(one, all);
    const over = all.filter(({ progress }) => isOver(progress));
    const old = [...over.filter((one) => !isHolding(one)), ...over.filter(isHolding)].slice(
      0,
      Math.max(0, all.length - KEPT_MAX),
    );
    const { succeeded } = await group.transaction({
      compare: [
        unchanged(LAST_KEY, last),
        ...replaced.map(progressUnchanged),
        ...unlocked(replaced.map(({ found }) => found.key)),
      ],
      success: [
        ...replaced.map(({ found, progress }): Operation => {
          const value = JSON.stringify({
            ...progress,
            phase: 'halted',
            reason: progress.reason ?? `Replaced by ${id}.`,
          });
          return { op: 'put', key: found.key, value };
        }),
        { op: 'put', key: LAST_KEY, value: id },
        { op: 'put', key: planKey(id), value: JSON.stringify({ ...plan, id }) },
        { op: 'put', key: progressKey(id), value: JSON.stringify(first) },
        ...beside,
        ...old.map((one): Operation => ({ op: 'delete', range: { prefix: `${PREFIX}${one.plan.id}/` } })),
      ],
      failure: [],
    });
    if (succeeded) return { ...plan, id };
  }
}

/** `saveProgress` for restarting a halted rollout. Rejects with ROLLOUT_BUSY during one that competes with it, or ROLLOUT_UNKNOWN. */
export async function saveRestart(group: Group, rollout: Rollout, progress: Progress): Promise<boolean> {
  const last = await lastStart(group);
  const all = await readRollouts(group);
  checkNotBusy(all, rollout.plan);
  const next = successorOf(rollout, all);
  if (next !== undefined) {
    const why = `${rollout.plan.id} cannot be resumed, because ${next.id} has since gone to its devices.`;
    throw new LatticeError('ROLLOUT_UNKNOWN', why, { remedy: 'Start a new rollout.' });
  }
  return saveProgress(group, rollout, progress, {
    guard: [unchanged(LAST_KEY, last)],
    beside: [{ op: 'put', key: LAST_KEY, value: rollout.plan.id }],
  });
}

/** Saves a rollout's progress; false on a concurrent change. `guard` adds comparisons, and `beside` writes, to the transaction. */
export async function saveProgress(
  group: Group,
  rollout: Rollout,
  progress: Progress,
  {
    guard = [],
    beside = [],
    ...options
  }: CallOptions & { guard?: readonly Compare[]; beside?: readonly Operation[] } = {},
): Promise<boolean> {
  const { key } = rollout.found;
  const compare = [progressUnchanged(rollout), ...unlocked([key]), ...guard];
  const { succeeded } = await group.transaction(
    { compare, success: [{ op: 'put', key, value: JSON.stringify(progress) }, ...beside], failure: [] },
    options,
  );
  return succeeded;
}
