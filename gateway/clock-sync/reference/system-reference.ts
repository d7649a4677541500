import type { Logger } from 'pino';
import { ERROR_CODES } from '../../../core/base/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';
import type { TimeReferenceStatus } from '../../../core/protocol/index.ts';
import { askChrony } from './chrony.ts';
import type { SystemReferenceConfig } from './config.ts';
import type { Discipline } from './discipline.ts';
import { type RunCommand, runCommand } from './run-command.ts';
import { SampleListeners } from './sample-listeners.ts';
import { askTimesyncd } from './timesyncd.ts';
import type { ReferenceFault, ReferenceSample, TimeReference, Unsubscribe } from './types.ts';
import { readWallClock } from './wall-clock.ts';

export interface SystemReferenceOptions {
  config: Omit<SystemReferenceConfig, 'kind'>;
  clock: Clock;
  log: Logger;
  run?: RunCommand;
}

/** UTC from the system clock, while chrony or timesyncd reports it as synchronised, with the uncertainty that they report. */
export class SystemReference implements TimeReference {
  readonly #options: SystemReferenceOptions;
  readonly #listeners = new SampleListeners();
  #state: 'new' | 'started' | 'stopped' = 'new';
  #timer: Timer | undefined;
  #stratum: number | undefined;
  #fault: ReferenceFault | undefined;

  constructor(options: SystemReferenceOptions) {
    this.#options = options;
  }

  async start(): Promise<void> {
    if (this.#state !== 'new') return;
    this.#state = 'started';
    const { clock, config } = this.#options;
    this.#timer = repeat(clock, config.pollMs, () => this.#poll());
    void this.#poll();
  }

  async stop(): Promise<void> {
    this.#state = 'stopped';
    this.#timer?.cancel();
  }

  onSample(listener: (sample: ReferenceSample) => void): Unsubscribe {
    return this.#listeners.add(listener);
  }

  state(): TimeReferenceStatus {
    return {
      kind: 'system',
      ...(this.#listeners.last !== undefined && { lastSample: this.#listeners.last }),
      ...(this.#stratum !== undefined && { stratum: this.#stratum }),
      ...(this.#fault !== undefined && { fault: this.#fault }),
      servers: [],
      rejected: {},
    };
  }

  /** Reads the time daemon's state and, if the system clock is synchronised, emits a sample. Never rejects. */
  async #poll(): Promise<void> {
    const discipline = await this.#discipline();
    if (this.#state !== 'started') return;
    if ('refused' in discipline) {
      this.#onFault(discipline.refused);
      return;
    }
    const reading = readWallClock(this.#options.clock);
    if (reading === undefined) {
      this.#onFault('the wall clock was set while it was read');
      return;
    }
    this.#fault = undefined;
    this.#stratum = discipline.stratum;
    this.#listeners.tell({
      atMonotonicMs: reading.atMonotonicMs,
      utcMs: reading.utcMs,
      uncertaintyMs: discipline.uncertaintyMs + reading.uncertaintyMs,
      source: `system: ${discipline.source}`,
    });
  }

  /** Asks chrony, or systemd if chrony is not running. */
  async #discipline(): Promise<Discipline> {
    const { run = runCommand, clock } = this.#options;
    const unavailable: string[] = [];
    for (const ask of [askChrony, askTimesyncd]) {
      const answer = await ask(run, clock);
      if (!('unavailable' in answer)) return answer;
      unavailable.push(answer.unavailable);
    }
    return { refused: unavailable.join('; ') };
  }

  #onFault(reason: string): void {
    const code = 'TIME_SYSTEM_UNSYNCHRONISED';
    if (this.#fault?.detail !== `${reason}.`) this.#options.log.warn({ code, reason }, ERROR_CODES[code].what);
    this.#fault = { code, detail: `${reason}.` };
    this.#stratum = undefined;
  }
}
