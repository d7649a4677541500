import type { Logger } from 'pino';
import { derivedPassword } from '../../../core/auth/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import {
  type Clock,
  DISAGREEMENT_MS,
  PLAUSIBLE_SINCE_MS,
  type StepCause,
  StepLog,
  type TimeDoubt,
} from '../../../core/base/time/index.ts';
import {
  type FollowedClock,
  logNote,
  SystemClockWatch,
  UdpTime,
} from '../../../core/device/clock-sync/mesh-clock/index.ts';
import type { FollowerNote } from '../../../core/device/clock-sync/mesh-time/index.ts';
import type { BrokerConfig } from '../../config/config.ts';

/** Poll the time servers often: a broker timestamps readings, so it must notice a step of mesh time within seconds. */
const POLLING = { intervalMsMax: 3_000, silentIntervalMsMax: 4_000, asksPerRound: 2 };

export interface BrokerTimeDeps {
  clock: Clock;
  random: Random;
  log: Logger;
  /** Returns the time since the machine booted; see SystemClockWatch. */
  uptimeMs?: () => number;
}

/**
 * A broker's clock: mesh time once synchronized with the gateways, system time before. It authenticates with the device password
 * that the site key derives for the broker's id.
 */
export class BrokerTime {
  /**
   * Records clock steps and doubts about the time. Gateways do not report why mesh time stepped, so the system clock is used to
   * infer it.
   */
  readonly trust: StepLog;
  readonly #udp: UdpTime;
  readonly #system: SystemClockWatch;
  readonly #machine: Clock;
  /** Suspend time not yet added to the clock. */
  #sleptMs = 0;

  constructor(
    { id, siteKey, time }: Pick<BrokerConfig, 'id' | 'siteKey' | 'time'>,
    { clock, random, log, uptimeMs }: BrokerTimeDeps,
  ) {
    this.#machine = clock;
    this.#system = new SystemClockWatch({ clock, uptimeMs, onJump: (jump) => this.#onJump(jump) });
    this.trust = new StepLog(
      () => clock.monotonicMs(),
      () => this.#doubt(),
    );
    this.#udp = new UdpTime({
      clock: {
        monotonicMs: () => clock.monotonicMs(),
        wallMs: () => this.#system.wallMs(),
        setTimer: (delayMs, callback, precision) => clock.setTimer(delayMs, callback, precision),
      },
      random,
      servers: time?.servers ?? [],
      device: id,
      password: derivedPassword(siteKey, 'device', id),
      // Once time sync is stable, send just one request per poll, but only if there is a single time server. With several servers, losing
      // that one packet would cause a needless switch to the next server.
      follower: { ...POLLING, ...(time?.servers.length === 1 && { asksWhenStable: 1 }) },
      onNote: (note) => {
        logNote(log, note);
        this.#onNote(note);
      },
    });
  }

  get clock(): FollowedClock {
    return this.#udp.clock;
  }

  /** Starts reporting system clock steps, which affect this clock until it is synchronized. */
  watchSystemClock(): void {
    this.#system.start();
  }

  start(): void {
    this.#udp.start();
  }

  /** The clock keeps running on its last estimate. Idempotent. */
  stop(): void {
    this.#udp.stop();
    this.#system.stop();
  }

  #doubt(): TimeDoubt | undefined {
    if (this.clock.wallMs() < PLAUSIBLE_SINCE_MS) return 'implausible';
    if (!this.clock.isSynchronised) return 'unsynchronized';
    return this.#matchesSystem() || this.clock.now().kind === 'absolute' ? undefined : 'disagrees';
  }

  #matchesSystem(): boolean {
    return Math.abs(this.clock.wallMs() - this.#machine.wallMs()) <= DISAGREEMENT_MS;
  }

  #onJump({ byMs, sleptMs }: { byMs: number; sleptMs: number }): void {
    if (this.clock.isSynchronised) this.#sleptMs += sleptMs;
    else this.#record(byMs, sleptMs > 0 ? 'suspend' : 'correction');
  }

  #onNote(note: FollowerNote): void {
    if (note.kind === 'synchronised') this.#record(note.steppedByMs, 'first');
    if (note.kind !== 'setForwards' && note.kind !== 'setBack') return;
    this.#system.look();
    const isSuspend = this.#sleptMs > 0 && Math.abs(note.byMs - this.#sleptMs) <= DISAGREEMENT_MS;
    this.#sleptMs = 0;
    this.#record(note.byMs, isSuspend ? 'suspend' : this.#matchesSystem() ? 'correction' : 'mesh');
  }

  #record(byMs: number, cause: StepCause): void {
    this.trust.record({ byMs, toMs: this.clock.wallMs(), cause });
  }
}
