import type { Logger } from 'pino';
import { count, duration } from '../../core/base/command/output.ts';
import { type Clock, repeat, type Timer } from '../../core/base/time/index.ts';
import type { InputRouter } from '../../core/inputs/index.ts';
import { type BrokerHealth, deviceId, type IntakeState, parseMeshTopic } from '../../core/protocol/index.ts';
import { findingOf } from '../../core/protocol/wording/problem-text.ts';
import type { FairIntake } from './fair-intake.ts';

export interface IntakeMonitorOptions {
  intake: FairIntake;
  routeOf: InputRouter;
  clock: Clock;
  log: Logger;
}

const INTERVAL_MS = 1_000;
/** An older backlog is reported as a problem. Longer than a gateway failover takes. */
const BACKLOG_AGE_MS_MAX = 10_000;
const THROTTLED_LISTED_MAX = 10;
const NAME_CHARS_MAX = 128;

export class IntakeMonitor {
  readonly #options: IntakeMonitorOptions;
  #timer: Timer | undefined;
  #last = { isThrottling: false, isOld: false };

  constructor(options: IntakeMonitorOptions) {
    this.#options = options;
  }

  /** `onChange` is called when throttling or an old backlog begins or ends. */
  start(onChange: () => void): void {
    const { intake, clock, log } = this.#options;
    this.#timer = repeat(clock, INTERVAL_MS, () => {
      intake.backlog.update();
      const [throttled] = intake.throttled();
      const now = { isThrottling: throttled !== undefined, isOld: this.problems().length > 0 };
      if (now.isThrottling && !this.#last.isThrottling)
        log.warn({ ...throttled }, 'throttling a client that publishes faster than the gateways ingest');
      const hasChanged = now.isThrottling !== this.#last.isThrottling || now.isOld !== this.#last.isOld;
      this.#last = now;
      if (hasChanged) onChange();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  state(): IntakeState | undefined {
    const { intake } = this.#options;
    const backlog = intake.backlog.summary();
    if (backlog === undefined) return undefined;
    const throttled = intake.throttled();
    return {
      backlogMessages: backlog.messages,
      backlogAgeMs: backlog.ageMs,
      ...(backlog.topic !== undefined && { backlogDevice: this.#deviceOf(backlog.topic) }),
      pausesTotal: intake.pauses,
      throttledClients: throttled.length,
      throttled: throttled.slice(0, THROTTLED_LISTED_MAX).map(({ topic, clientId, ...rest }) => {
        return { device: this.#deviceOf(topic), clientId: clientId.slice(0, NAME_CHARS_MAX), ...rest };
      }),
    };
  }

  problems(): NonNullable<BrokerHealth['problems']> {
    const { messages = 0, ageMs = 0, topic } = this.#options.intake.backlog.summary() ?? {};
    if (ageMs < BACKLOG_AGE_MS_MAX) return [];
    const sender = topic === undefined ? undefined : { device: this.#deviceOf(topic) };
    return [findingOf('FEED_BACKLOG', {}, { count: count(messages), age: duration(ageMs), ...sender })];
  }

  #deviceOf(topic: string): string {
    const key = parseMeshTopic(topic)?.device ?? this.#options.routeOf(topic)?.key;
    return key === undefined ? topic.slice(0, NAME_CHARS_MAX) : deviceId(key);
  }
}
