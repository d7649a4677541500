import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { serial } from '../../../core/base/structures/index.ts';
import { DAY_MS, delay, HOUR_MS, type Span, type TimeTrust } from '../../../core/base/time/index.ts';
import type { RollupOutcome } from '../../../core/clients/store-client/index.ts';
import { retentionInJobRecord } from '../../../migrations/store.ts';
import { type Coordinator, fencedTransaction } from '../../cluster/coordination/index.ts';
import {
  othersIn,
  type Policy,
  type RollupMember,
  readPolicies,
  settlePolicy,
  sharedRefusal,
} from '../../outputs/index.ts';
import type { Job, JobContext } from '../scheduler/index.ts';
import { jobKey } from '../scheduler/index.ts';
import { keepMsOf, type RetentionConfig } from './config.ts';
import { LEVELS } from './levels.ts';
import { QueryRollups, type QueryRollupsOptions } from './query-rollups.ts';

const FOR_EVER = Number.POSITIVE_INFINITY;
/**
 * For a store that does not compute its own rollups, the hourly retention job first rolls up the readings that expire within this
 * time.
 */
const EXPIRING_MS = 3 * HOUR_MS;
const MESH_TIME_WAIT_MS = 20_000;
const MESH_TIME_POLL_MS = 200;

/*
 * KV key of the durations, in whole seconds, that Lattice has set on the readings' retention policy. The TSDB does not record
 * whether Lattice or a user set a duration. There are several while a change has not reached every TSDB.
 */
const KEY = 'lattice/retention';
const recordSchema = z.object({ durationsS: z.array(z.number()) });

export interface StoreMaintenanceOptions extends QueryRollupsOptions {
  /** The TSDB, or each replica of a replicated one. */
  members: readonly RollupMember[];
  /** How long the rollups are kept. */
  retention: RetentionConfig;
  /**
   * Reads how long raw readings are kept. Must reject unless a quorum confirms the value. An embedded store deletes expired readings only
   * when the maintenance jobs ask it to, so a store that was offline does not go on deleting by an outdated retention.
   */
  readRetentionDays(signal: AbortSignal): Promise<number | 'forever' | undefined>;
  /** False when the rollup job is off. */
  isRolledUp: boolean;
  /** Other programs may write to the database, and their data must not expire by the site's retention. */
  isExternal?: boolean;
  timeTrust: Pick<TimeTrust, 'doubt'>;
}

interface Visit {
  member: RollupMember;
  /** The retention policy of the raw readings. */
  readings: Policy | undefined;
  /** Other programs' measurements in that policy. Checked only if the site has a retention. */
  others: string[];
  /** The store's result for the rollup request; undefined for a store that does not compute rollups itself. */
  outcome: RollupOutcome | undefined;
}

/**
 * The `rollups` and `retention` jobs. An embedded store computes its own rollups on request, and expires only data that is rolled
 * up. For InfluxDB, the leader computes them with queries.
 */
export class StoreMaintenance {
  readonly #options: StoreMaintenanceOptions;
  /** Serialises the rollup and retention jobs, because both change the same records. */
  readonly #running = serial();

  constructor(options: StoreMaintenanceOptions) {
    this.#options = options;
  }

  rollupJob(schedule: string): Job {
    return this.#job('rollups', schedule, async (context) => {
      const { visits, notes, keepMs } = await this.#visitAll(context);
      await this.#shareRetention(visits, keepMs, context);
      const outcomes = visits.flatMap(({ outcome }) => outcome ?? []);
      const written = { '1m': sum(outcomes, 'minutes'), '1h': sum(outcomes, 'hours') };
      if (outcomes.length < visits.length && !this.#isTimeDoubtful) {
        // A manual run recomputes all rollups, since a store that does not compute its own also does not report imports or
        // deletes.
        const again: Span | undefined = context.isAskedFor ? [-FOR_EVER, FOR_EVER] : undefined;
        const more = await new QueryRollups(this.#options, context).run(again);
        for (const { name } of LEVELS) written[name] += more[name];
      }
      return [`${written['1m']} minute rollups, ${written['1h']} hour rollups`, ...notes].join('; ');
    });
  }

  retentionJob(schedule: string): Job {
    return this.#job('retention', schedule, async (context) => {
      const { coordinator, database, clock, isRolledUp } = this.#options;
      const { visits, notes, isComplete, keepMs } = await this.#visitAll(context);
      const currentMs = Math.max(...visits.map(({ readings }) => readings?.keepMs ?? 0));
      if (currentMs === 0) return 'the database has no default retention policy';
      const others = visits.flatMap((visit) => visit.others);
      if (others.length > 0 && secondsOf(keepMs ?? 0) !== secondsOf(currentMs)) throw sharedRefusal(others);
      if (this.#isTimeDoubtful) return 'waiting, because the time is doubtful';
      const expiresMs = Math.min(keepMs ?? FOR_EVER, currentMs);
      if (isRolledUp && expiresMs < FOR_EVER && visits.some(({ outcome }) => outcome === undefined)) {
        const nowMs = clock.wallMs();
        await new QueryRollups(this.#options, context).run([nowMs - currentMs, nowMs - expiresMs + EXPIRING_MS]);
      }
      if (keepMs === undefined || keepMs === FOR_EVER) {
        const kept = currentMs === FOR_EVER ? 'readings are kept for ever' : 'the store has a retention of its own';
        return [kept, ...notes].join('; ');
      }
      // Reads the retention again, since rolling up can take long and an operator may have reverted the change meanwhile.
      if (keepMs !== (await this.#keepMs(context))) return 'the retention changed during this run';
      let isChanged = false;
      for (const { member, readings } of visits) {
        if (readings === undefined) continue;
        const policy = { database, name: readings.name, keepMs };
        if (await settlePolicy(member, policy, [readings], context.signal)) isChanged = true;
      }
      if (isChanged && isComplete) await saveDurations(coordinator, [secondsOf(keepMs)], context);
      // Runs the rollups again, since an embedded store expires readings only after it has written their minute rollups.
      if (isChanged && visits.some(({ outcome }) => outcome !== undefined)) await this.#visitAll(context);
      const kept = `readings are kept for ${keepMs / DAY_MS} days${isChanged ? ' from now on' : ''}`;
      return [kept, ...notes].join('; ');
    });
  }

  /**
   * Applies the retention `keepMs` to store replicas that lack it, such as a new one, without waiting for the hourly retention job. Does
   * nothing unless another replica already has that retention.
   */
  async #shareRetention(visits: Visit[], keepMs: number | undefined, context: JobContext): Promise<void> {
    if (keepMs === undefined || this.#isTimeDoubtful) return;
    const lacking = visits.filter(({ readings }) => secondsOf(readings?.keepMs ?? 0) !== secondsOf(keepMs));
    if (lacking.length === visits.length) return;
    for (const { member, readings, outcome } of lacking) {
      if (readings === undefined || outcome === undefined || keepMs !== (await this.#keepMs(context))) continue;
      const policy = { database: this.#options.database, name: readings.name, keepMs };
      await settlePolicy(member, policy, [readings], context.signal);
    }
  }

  get #isTimeDoubtful(): boolean {
    return this.#options.timeTrust.doubt() !== undefined;
  }

  async #keepMs({ signal }: JobContext): Promise<number | undefined> {
    const days = await this.#options.readRetentionDays(signal);
    return days === 'forever' ? FOR_EVER : days && days * DAY_MS;
  }

  #job(name: string, schedule: string, work: Job['run']): Job {
    const run: Job['run'] = (context) => {
      return this.#running(() => this.#awaitMeshTime(context).then(() => work(context)));
    };
    return { name, schedule, run };
  }

  /** A new leader starts its jobs just before it has mesh time, so wait briefly rather than skip retention. */
  async #awaitMeshTime({ signal }: JobContext): Promise<void> {
    const { clock, timeTrust } = this.#options;
    const endMs = clock.monotonicMs() + MESH_TIME_WAIT_MS;
    while (timeTrust.doubt() === 'unsynchronized' && clock.monotonicMs() < endMs && !signal.aborted) {
      await delay(clock, MESH_TIME_POLL_MS, signal);
    }
  }

  /**
   * Updates the retention policies and requests rollups at each store replica. An offline one catches up later and does not fail
   * the run.
   */
  async #visitAll(
    context: JobContext,
  ): Promise<{ visits: Visit[]; notes: string[]; isComplete: boolean; keepMs: number | undefined }> {
    const { members, coordinator } = this.#options;
    const keepMs = await this.#keepMs(context);
    const limitMs = keepMs === FOR_EVER ? undefined : keepMs;
    const ownS = await claimDuration(coordinator, limitMs, context);
    const results = await Promise.allSettled(members.map((member) => this.#visit(member, keepMs, ownS, context)));
    const visits = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []));
    for (const error of errors) if (visits.length === 0 || codeOf(error) !== 'STORE_UNREACHABLE') throw error;
    const isComplete = errors.length === 0;
    if (isComplete && limitMs === undefined && ownS.length > 0) await saveDurations(coordinator, [], context);
    const outcomes = visits.flatMap(({ outcome }) => outcome ?? []);
    const notes = errors.map(messageOf);
    const kept = sum(outcomes, 'kept');
    if (kept > 0) {
      notes.push(`${kept} rollups were not replaced, because the readings for them are incomplete`);
      context.log.warn({ kept }, 'kept rollups that count at least as many readings as the store has for them');
    }
    if (this.#isTimeDoubtful || outcomes.some(({ isTimeTrusted }) => !isTimeTrusted)) {
      notes.push('the time is doubtful or has jumped, so retention does not follow it yet');
    }
    return { visits, notes, isComplete, keepMs };
  }

  /**
   * Asks one store to roll up and expire its data. A longer retention is applied first, so that nothing more expires under the
   * old one.
   */
  async #visit(
    member: RollupMember,
    wantedMs: number | undefined,
    ownS: readonly number[],
    { signal, progress }: JobContext,
  ): Promise<Visit> {
    const { database, retention, clock, isRolledUp, isExternal } = this.#options;
    const policies = await readPolicies(member, database, signal);
    const settle = (name: string, keepMs: number) => settlePolicy(member, { database, name, keepMs }, policies, signal);
    const othersOf = async (name: string) => (isExternal ? othersIn(member, signal, name) : []);
    for (const { name } of isRolledUp ? LEVELS : []) {
      const isShorter = policies.some((one) => one.name === name && one.keepMs > keepMsOf(retention)[name]);
      if (!isShorter || (await othersOf(name)).length === 0) await settle(name, keepMsOf(retention)[name]);
    }
    let readings = policies.find(({ isDefault }) => isDefault);
    const others = readings && Number.isFinite(wantedMs) ? await othersOf(readings.name) : [];
    if (readings !== undefined) {
      // Ends a retention that Lattice has set, once the setting is gone or another program has begun to write there.
      const isOwn = ownS.includes(secondsOf(readings.keepMs));
      const keepMs = (others.length > 0 ? undefined : wantedMs) ?? (isOwn ? FOR_EVER : 0);
      if (keepMs > readings.keepMs && (await settle(readings.name, keepMs))) readings = { ...readings, keepMs };
    }
    const request = () => ({
      database,
      nowMs: clock.wallMs(),
      isTimeDoubtful: this.#isTimeDoubtful,
      isExpiringOnly: !isRolledUp,
    });
    return { member, readings, others, outcome: await member.rollUp(request, signal, progress) };
  }
}

function sum(outcomes: readonly RollupOutcome[], what: 'minutes' | 'hours' | 'kept'): number {
  return outcomes.reduce((total, outcome) => total + outcome[what], 0);
}

type Group = Pick<Coordinator, 'get' | 'range' | 'transaction'>;

const secondsOf = (keepMs: number): number => Math.round(keepMs / 1_000);

/**
 * Records the configured retention in the KV store before any TSDB gets it, and resolves with all recorded durations, in seconds.
 * Rejects with FENCED.
 */
async function claimDuration(group: Group, keepMs: number | undefined, context: JobContext): Promise<number[]> {
  const textAt = async (key: string): Promise<string> =>
    (await group.get(key, { signal: context.signal }))?.value ?? '';
  const known = tryParseJson(await textAt(KEY), recordSchema)?.durationsS;
  const before = known ?? retentionInJobRecord(await textAt(jobKey('retention')));
  const all = [...new Set([...before, ...(keepMs === undefined ? [] : [secondsOf(keepMs)])])];
  if (all.length !== (known?.length ?? 0)) await saveDurations(group, all, context);
  return all;
}

async function saveDurations(group: Group, durationsS: number[], { fence, signal }: JobContext): Promise<void> {
  await fencedTransaction(group, fence, [{ op: 'put', key: KEY, value: JSON.stringify({ durationsS }) }], { signal });
}
