import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { backoffMs, type Clock, delay, type Timer } from '../../../core/base/time/index.ts';
import type { Coordinator } from '../../../core/coordination/types.ts';
import { type Ask, type Effect, type Event, type Finished, type Step, stepTransaction } from './core/index.ts';

export type SiteGroup = Pick<Coordinator, 'transaction' | 'range' | 'localRevision'>;

export interface RunOptions {
  sites: ReadonlyMap<string, SiteGroup>;
  clock: Clock;
  random: Random;
  /** A request to a site is retried after this long. */
  requestTimeoutMs: number;
  /** Stops the run in its current state. */
  signal: AbortSignal;
}

/**
 * Executes a transaction's effects until it finishes, retrying failed requests with backoff. Rejects with TRANSACTION_IN_DOUBT if
 * one of its records is unreadable, and with INTERNAL if a site recorded the opposite outcome.
 */
export function run(first: Step, options: RunOptions): Promise<Finished> {
  const { sites, clock, random, requestTimeoutMs, signal } = options;
  const over = new AbortController();
  const timers: Timer[] = [];
  let { state } = first;

  const transact = async (ask: Ask): Promise<Answer> => {
    if (ask.attempt > 0) await delay(clock, backoffMs(ask.attempt - 1, random), over.signal);
    if (over.signal.aborted) return { kind: 'failed', reason: 'the transaction attempt has ended', refused: false };
    const site = sites.get(ask.site);
    if (site === undefined) return { kind: 'failed', reason: 'unknown site', refused: false };
    try {
      const asked = { timeoutMs: requestTimeoutMs, signal: over.signal };
      return { kind: 'reply', result: await site.transaction(ask.transaction, asked) };
    } catch (error) {
      const refused = codeOf(error) === 'COORDINATION_REJECTED';
      return { kind: 'failed', reason: messageOf(error), refused };
    }
  };

  return new Promise((resolve, reject) => {
    const deliver = (event: Event): void => {
      // Ignore events after the end. Otherwise requests in flight would fail and be retried forever, without a delay.
      if (over.signal.aborted) return;
      try {
        const step = stepTransaction(state, event);
        state = step.state;
        perform(step.effects);
      } catch (cause) {
        end();
        const detail = `Transaction ${state.plan.id} has an unreadable record: ${messageOf(cause)}.`;
        reject(new LatticeError('TRANSACTION_IN_DOUBT', detail, { cause }));
      }
    };
    const perform = (effects: Effect[]): void => {
      for (const effect of effects) {
        if (effect.kind === 'timer') {
          const { timer, delayMs } = effect;
          timers.push(clock.setTimer(delayMs, () => deliver({ kind: 'timer', timer })));
        } else if (effect.kind === 'transact') {
          const { request } = effect;
          void transact(effect.ask).then((answer) => deliver({ ...answer, request }));
        } else {
          end();
          const { outcome, contradictedBy } = effect.result;
          if (contradictedBy === undefined) resolve(effect.result);
          else reject(contradiction(state.plan.id, outcome, contradictedBy));
        }
      }
    };
    const stop = (): void => deliver({ kind: 'timer', timer: 'finish' });
    const end = (): void => {
      signal.removeEventListener('abort', stop);
      over.abort();
      for (const timer of timers) timer.cancel();
    };
    signal.addEventListener('abort', stop, { once: true });
    if (signal.aborted) stop();
    else perform(first.effects);
  });
}

type Answer = Omit<Extract<Event, { kind: 'reply' }>, 'request'> | Omit<Extract<Event, { kind: 'failed' }>, 'request'>;

function contradiction(id: string, outcome: string | undefined, site: string): LatticeError {
  return new LatticeError(
    'INTERNAL',
    `The decision for transaction ${id} was ${outcome}, but ${site} resolved it differently.`,
  );
}
