import type { IOptions } from 'etcd3';
import { messageOf } from '../../../../../core/errors/index.ts';
import type { Clock } from '../../../../../core/time/index.ts';

type Policy = NonNullable<NonNullable<IOptions['faultHandling']>['global']>;

/** How long a member is left alone after its first failure; doubled with each more, to the last. */
const REST_MS = { first: 1_000, last: 30_000 } as const;

/** gRPC's DEADLINE_EXCEEDED and UNAVAILABLE: it is away, cut off from the others, or stands still. */
const IS_AWAY = /^(4|14) [A-Z_]+: /;

/**
 * Members of an etcd cluster that have failed, and are passed over while there are others. etcd3 picks one by chance for each call, and
 * would go on calling those that are away. When all have failed none is passed over, so nothing is turned away once etcd is back.
 */
export class RestingMembers {
  readonly #clock: Clock;
  readonly #members = new Map<string, { restMs: number; untilMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** etcd3 asks a policy for nothing but execute(), and takes the next member when that fails without a call. */
  policyOf(host: string): Policy {
    this.#members.set(host, { restMs: 0, untilMs: 0 });
    return { execute: (call: () => unknown) => this.#execute(host, call) } as unknown as Policy;
  }

  async #execute(host: string, call: () => unknown): Promise<unknown> {
    if (this.#isResting(host) && ![...this.#members.keys()].every((one) => this.#isResting(one))) {
      throw new Error(`${host} has failed; trying another member.`);
    }
    try {
      const answer = await call();
      this.#members.set(host, { restMs: 0, untilMs: 0 });
      return answer;
    } catch (error) {
      if (IS_AWAY.test(messageOf(error))) this.#rest(host);
      throw error;
    }
  }

  #isResting(host: string): boolean {
    return this.#clock.monotonicMs() < (this.#members.get(host)?.untilMs ?? 0);
  }

  #rest(host: string): void {
    const before = this.#members.get(host)?.restMs ?? 0;
    const restMs = Math.min(REST_MS.last, Math.max(REST_MS.first, 2 * before));
    this.#members.set(host, { restMs, untilMs: this.#clock.monotonicMs() + restMs });
  }
}
