import type { AlertNotification } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { isSilenced, type Rule } from './core/index.ts';
import type { Mirror } from './mirror.ts';
import { type Target, targetsOf } from './records.ts';
import type { Targets } from './targets.ts';

/** The minimum time without a quorum before the alarm fires: longer than an election or a restart takes. */
const LOST_MS_MIN = 30_000;
const RETRY_MS = 30_000;
const SUMMARIES = {
  firing: 'The gateways have lost their quorum; other alerts are delayed until it is back',
  resolved: 'The gateways have a quorum again',
};

export interface QuorumAlarmOptions {
  site: string;
  mirror: Pick<Mirror, 'rules'>;
  targets: Pick<Targets, 'send'>;
  clock: Clock;
}

/**
 * Without a quorum nothing can be committed, not even that nodes are down. So one gateway notifies the destinations of the
 * `node down` rules directly, and remembers that only in memory.
 */
export class QuorumAlarm {
  readonly #options: QuorumAlarmOptions;
  #lost: { atMs: number; sinceMs: number } | undefined;
  /** The `firing` notifications already sent, by rule and destination. */
  readonly #sent = new Map<string, { firing: AlertNotification; target: Target }>();
  readonly #retryMs = new Map<string, number>();

  constructor(options: QuorumAlarmOptions) {
    this.#options = options;
  }

  get isLost(): boolean {
    return this.#lost !== undefined;
  }

  /** `isSpeaker`: this gateway sorts first among the reachable gateways, and so sends the notifications. */
  async note(hasQuorum: boolean, isSpeaker: boolean, signal: AbortSignal): Promise<void> {
    const { mirror, clock } = this.#options;
    if (hasQuorum) {
      this.#lost = undefined;
      for (const [lane, { firing, target }] of this.#sent) {
        const resolved = {
          ...firing,
          id: `${firing.id}-resolved`,
          summary: SUMMARIES.resolved,
          atMs: Math.round(clock.wallMs()),
        };
        if (await this.#send(lane, target, { ...resolved, state: 'resolved' }, signal)) this.#sent.delete(lane);
      }
      return;
    }
    this.#lost ??= { atMs: clock.monotonicMs(), sinceMs: Math.round(clock.wallMs()) };
    const { atMs, sinceMs } = this.#lost;
    for (const rule of isSpeaker ? [...mirror.rules.values()] : []) {
      if (rule.condition.kind !== 'node down' || isSilenced(rule, 'site', clock.wallMs())) continue;
      if (clock.monotonicMs() - atMs < Math.max(rule.forMs, LOST_MS_MIN)) continue;
      const firing = this.#firing(rule, sinceMs);
      for (const target of targetsOf(rule)) {
        const lane = `${rule.name}/${target}`;
        if (!this.#sent.has(lane) && (await this.#send(lane, target, firing, signal)))
          this.#sent.set(lane, { firing, target });
      }
    }
  }

  #firing({ id, name, when }: Rule, sinceMs: number): AlertNotification {
    const { site, clock } = this.#options;
    return {
      id: `${id}-quorum-${sinceMs}`,
      site,
      rule: name,
      when,
      state: 'firing',
      device: 'site',
      devices: [],
      count: 1,
      sinceMs,
      atMs: Math.round(clock.wallMs()),
      summary: SUMMARIES.firing,
    };
  }

  async #send(lane: string, target: Target, notification: AlertNotification, signal: AbortSignal): Promise<boolean> {
    const { targets, clock } = this.#options;
    if (clock.monotonicMs() < (this.#retryMs.get(lane) ?? 0)) return false;
    try {
      await targets.send(target, { notification, sequence: 0 }, signal);
      this.#retryMs.delete(lane);
      return true;
    } catch {
      this.#retryMs.set(lane, clock.monotonicMs() + RETRY_MS);
      return false;
    }
  }
}
