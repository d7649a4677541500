import { join } from 'node:path';
import { z } from 'zod';
import { io } from '../../../core/base/command/io.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { machineBoot, type StateFile, stateFile } from '../../../core/base/files/index.ts';
import { lastNtpSyncMs } from '../../../core/base/process/index.ts';
import { aborted, DISAGREEMENT_MS, delay } from '../../../core/base/time/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { type AlertService, downtimeEvents, downtimeOf } from './index.ts';

const CHECK_MS = 2_000;
const lastRunSchema = z.object({ atMs: z.number(), isStopped: z.boolean(), boot: z.string(), process: z.string() });
/** A gateway restarts within its process when the site's nodes or keys change, which is not an outage. */
const processId = (): string => `${io().pid}-${performance.timeOrigin}`;

type Given = Needs<'cluster' | 'decoding' | 'deps' | 'meshTime' | 'state'>;

/**
 * Reports the outage that preceded this start. It adds two writes to each run, at the start and at a clean stop. After a crash,
 * the end of the previous run is estimated from clock.json, which is saved every minute, and from the devices' last-seen times.
 */
export class DowntimeWatch {
  readonly #site: Given;
  readonly #file: StateFile<z.infer<typeof lastRunSchema>>;
  readonly #startedMs: number;
  readonly #previous: Promise<z.infer<typeof lastRunSchema> | undefined>;
  readonly #seenMs: number[];

  constructor(site: Given) {
    const { config, deps, state } = site;
    this.#site = site;
    this.#seenMs = Array.from(state.devices.lastSeen(config.site), ([, atMs]) => atMs);
    this.#file = stateFile(join(config.dataDir, 'last-run.json'), lastRunSchema, { isPlain: true });
    this.#startedMs = deps.clock.monotonicMs();
    this.#previous = this.#file.load();
  }

  /** `lastRanMs` is undefined on the first start. */
  async report(): Promise<{ upMs: number; lastRanMs: number | undefined }> {
    const previous = await this.#previous;
    const upMs = this.#site.deps.clock.monotonicMs() - this.#startedMs;
    if (previous === undefined) return { upMs, lastRanMs: undefined };
    const startMs = this.#site.clock.wallMs() - upMs;
    const savedMs = Math.max(previous.atMs, this.#site.cluster.time.savedMs ?? 0);
    return {
      upMs,
      lastRanMs: this.#seenMs.reduce((last, atMs) => (atMs > last && atMs < startMs ? atMs : last), savedMs),
    };
  }

  /** Resolves when the engine has stopped. */
  async run(engine: AlertService['engine']): Promise<void> {
    const previous = await this.#previous;
    const boot = await machineBoot();
    await this.#save(boot, false);
    for (let isDone = previous === undefined || previous.process === processId(); !isDone;) {
      await delay(this.#site.deps.clock, CHECK_MS, engine.signal);
      isDone =
        engine.signal.aborted ||
        (await this.#check(engine, previous?.isStopped ? previous.atMs : undefined, previous?.boot === boot));
    }
    await aborted(engine.signal);
    await this.#save(boot, this.#site.meshTime.trust.doubt() === undefined);
  }

  async #check(engine: AlertService['engine'], stoppedMs: number | undefined, isSameBoot: boolean): Promise<boolean> {
    const { id: gateway, site, members } = this.#site.config;
    const { timeZone } = this.#site.decoding;
    const { clock: meshClock, trust: timeTrust } = this.#site.meshTime;
    const { clock, log } = this.#site.deps;
    if (engine.mirror.revision === 0) return false;
    const isSynchronized = isSameBoot || (await lastNtpSyncMs()) !== undefined;
    const { upMs, lastRanMs = 0 } = await this.report();
    const nowMs = meshClock.wallMs();
    const peers = engine.peers();
    const downtime = downtimeOf({
      gateway,
      nowMs,
      upMs,
      lastRanMs,
      isExact: lastRanMs === stoppedMs,
      doubt: timeTrust.doubt(),
      // Mesh time follows a corrected system clock only after some seconds.
      isClockConfirmed: isSynchronized && (isSameBoot || Math.abs(nowMs - clock.wallMs()) < DISAGREEMENT_MS),
      peers,
      unreachable: members.filter((name) => name !== gateway && !peers.some((peer) => peer.gateway === name)),
      timeZone,
    });
    if (typeof downtime === 'string') return downtime === 'none';
    const [{ mirror, notifications }, keys] = [engine, this.#site.config];
    const events = downtimeEvents(downtime, { site, rules: mirror.rules.values(), keys, notifications });
    log[events.length > 1 ? 'warn' : 'info']({ downMs: downtime.downMs }, downtime.summary);
    for (const event of events) engine.announce(event);
    return true;
  }

  async #save(boot: string, isStopped: boolean): Promise<void> {
    await this.#file
      .save({ atMs: Math.floor(this.#site.clock.wallMs()), isStopped, boot, process: processId() })
      .catch((error: unknown) => this.#site.deps.log.debug({ reason: messageOf(error) }, 'failed to record the run'));
  }
}
