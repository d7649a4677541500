import type { Logger } from 'pino';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import { type AuditAuthor, auditedTransaction } from '../../cluster/audit-log/index.ts';
import { type Compare, type Coordinator, follow, type KeyValue } from '../../cluster/coordination/index.ts';
import { readCommitted, unlocked } from '../../cluster/transactions/index.ts';
import { checkDevices, type Desired, desiredIn, nextDesired, SET_DESIRED, type Settings } from './desired.ts';
import { desiredKey, desiredPrefix } from './keys.ts';

export interface FleetOptions {
  site: string;
  group: Pick<Coordinator, 'get' | 'range' | 'transaction' | 'watch'>;
  clock: Clock;
  random: Random;
  /** How long a change waits for a locked device. Default 15,000. */
  changeTimeoutMs?: number;
}

/** `desired` is undefined if the device's desired state was deleted. */
export interface DesiredEvent {
  device: string;
  desired: Desired | undefined;
}

export interface Change {
  device: string;
  /** A merge patch, or a function of the current state, which may be called again on a conflict. */
  settings: Settings | ((desired: Desired | undefined) => Settings);
  /** Replaces objects instead of merging them. */
  isWhole?: boolean;
}

const CHANGE_TIMEOUT_MS = 15_000;
const HELD_RETRY_MS = 100;

export class Fleet {
  readonly #options: FleetOptions;

  constructor(options: FleetOptions) {
    this.#options = options;
  }

  async getDesired(device: string): Promise<Desired | undefined> {
    const { site, group } = this.#options;
    return desiredIn(await group.get(desiredKey(site, device)));
  }

  /**
   * Changes devices' settings atomically, with one audit entry unless nothing changes. Resolves with each device's new state.
   * Rejects with FENCED if `guard` fails, COORDINATION_REJECTED for an invalid name, settings or author, and TRANSACTION_IN_DOUBT
   * if a multi-site change locks a device for too long. After COORDINATION_TIMEOUT the change may have been applied.
   */
  async change(
    author: AuditAuthor,
    changes: readonly Change[],
    { by, guard = [] }: { by?: string; guard?: readonly Compare[] } = {},
  ): Promise<(Desired | undefined)[]> {
    const { site, group, clock, changeTimeoutMs = CHANGE_TIMEOUT_MS } = this.#options;
    checkDevices(changes.map(({ device }) => device));
    const keys = changes.map(({ device }) => desiredKey(site, device));
    const deadlineMs = clock.monotonicMs() + changeTimeoutMs;
    for (;;) {
      const found = await this.#unheld(keys, deadlineMs);
      const planned = changes.map(({ device, settings, isWhole }, at) => {
        const before = desiredIn(found[at]);
        const patch = typeof settings === 'function' ? settings(before) : settings;
        const after = nextDesired(before, patch, { nowMs: clock.wallMs(), isWhole });
        return { device, patch, after, isNew: after !== before, key: keys[at] as string, found: found[at] };
      });
      const made = planned.filter(({ isNew }) => isNew);
      if (made.length === 0) return planned.map(({ after }) => after);
      const details = {
        changes: made.map(({ device, patch, after }) => ({ site, device, settings: patch, version: after!.version })),
        ...(by === undefined ? {} : { by }),
      };
      const appendTimeoutMs = Math.max(1, deadlineMs - clock.monotonicMs());
      const { succeeded } = await auditedTransaction(
        { group, clock, author, appendTimeoutMs },
        { act: SET_DESIRED, details },
        {
          compare: [
            ...guard,
            ...made.map(({ key, found: one }) => unchanged(key, one)),
            ...unlocked(made.map(({ key }) => key)),
          ],
          operations: made.map(({ key, after }) => ({ op: 'put', key, value: JSON.stringify(after) })),
        },
      );
      if (succeeded) return planned.map(({ after }) => after);
      if (guard.length > 0) await checkGuard(group, guard);
      if (clock.monotonicMs() >= deadlineMs) {
        const names = changes.map(({ device }) => device).join(', ');
        throw new LatticeError('COORDINATION_TIMEOUT', `Too many concurrent changes to ${names}; nothing was set.`);
      }
    }
  }

  /**
   * Reports each device's desired state and then every change, until the signal aborts. Rereading the KV store reports all devices again.
   * `copies` returns the caller's copies of committed states; any that the KV store has lost in a rollback are written back.
   */
  watchDesired(
    signal: AbortSignal,
    listener: (event: DesiredEvent) => void,
    log?: Logger,
    copies: () => Iterable<DesiredEvent> = () => [],
  ): Promise<void> {
    const prefix = desiredPrefix(this.#options.site);
    return follow({ ...this.#options, log }, { prefix }, signal, {
      unloaded: 'wait',
      saved: 'wait',
      current: async ({ records, changed, isReload }) => {
        for (const key of isReload ? new Set([...changed, ...records.keys()]) : changed)
          listener({ device: key.slice(prefix.length), desired: desiredIn(records.get(key)) });
        for (const { device, desired } of isReload ? copies() : []) {
          const key = prefix + device;
          const found = records.get(key);
          if ((desired?.version ?? 0) <= (desiredIn(found)?.version ?? 0)) continue;
          const compare = [unchanged(key, found), ...unlocked([key])];
          const success = [{ op: 'put', key, value: JSON.stringify(desired) } as const];
          await this.#options.group.transaction({ compare, success, failure: [] }, { signal });
        }
      },
    });
  }

  /** Reads the keys once no multi-site transaction locks them. */
  async #unheld(keys: string[], deadlineMs: number): Promise<(KeyValue | undefined)[]> {
    const { group, clock } = this.#options;
    for (;;) {
      try {
        return await readCommitted(group, keys, { timeoutMs: Math.max(1, deadlineMs - clock.monotonicMs()) });
      } catch (error) {
        if (codeOf(error) !== 'TRANSACTION_IN_DOUBT' || clock.monotonicMs() >= deadlineMs) throw error;
        await delay(clock, HELD_RETRY_MS);
      }
    }
  }
}

async function checkGuard(group: Pick<Coordinator, 'transaction'>, guard: readonly Compare[]): Promise<void> {
  const { succeeded } = await group.transaction({ compare: [...guard], success: [], failure: [] });
  if (!succeeded) throw new LatticeError('FENCED', 'The precondition of the change failed.');
}

export function unchanged(key: string, found: KeyValue | undefined): Compare {
  return { key, target: 'modRevision', op: '=', value: found?.modRevision ?? 0 };
}
