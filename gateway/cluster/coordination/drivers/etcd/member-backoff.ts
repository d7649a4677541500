import type { IOptions } from 'etcd3';
import { messageOf } from '../../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../../core/base/time/index.ts';

type Policy = NonNullable<NonNullable<IOptions['faultHandling']>['global']>;

/** How long a member is skipped after a failure; doubles with each further failure, up to `last`. */
const REST_MS = { first: 1_000, last: 30_000 } as const;

/** gRPC's DEADLINE_EXCEEDED and UNAVAILABLE: the member is down, partitioned or hung. */
const UNAVAILABLE_STATUS = /^(4|14) [A-Z_]+: /;

/**
 * Skips recently failed etcd members. etcd3 picks a random member for each call and would keep calling those that are down. If
 * all have failed, none is skipped, so calls succeed as soon as etcd is back.
 */
export class MemberBackoff {
  readonly #clock: Clock;
  readonly #members = new Map<string, { restMs: number; untilMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** etcd3 calls only execute() on a policy, and tries the next member if that fails without making the call. */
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
      if (UNAVAILABLE_STATUS.test(messageOf(error))) this.#rest(host);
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
