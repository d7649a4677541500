import { basicAuthHeader, releasePassword } from '../../auth/index.ts';
import { codeOf, messageOf } from '../../base/errors/index.ts';
import type { Random } from '../../base/random/index.ts';
import { serial } from '../../base/structures/index.ts';
import { backoffMs, type Clock, delay, repeat, type Timer } from '../../base/time/index.ts';
import type { Json, ShadowState } from '../../protocol/index.ts';
import type { KnownNodes, Refusal } from '../link/index.ts';
import type { DeviceTls } from '../tls/index.ts';
import { fetchRelease } from './fetch-release.ts';
import { GATE_LIMITS, type GateLimits, HealthGate } from './health-gate.ts';
import {
  runningVersion,
  type Slot,
  stepUpdate,
  type UpdateEffect,
  type UpdateEvent,
  type UpdateState,
  type Wanted,
} from './machine.ts';
import type { ReleaseStore } from './store.ts';
import { APP_TRACK, FIRMWARE_TRACK, type Track, trackOf } from './tracks.ts';
import { parseWanted, type UpdateReport, type WantedRelease } from './wanted-release.ts';

export interface UpdaterOptions {
  /** The only artifact name that this device accepts, or APP_PREFIX for any of the user's programs. */
  program: string;
  /** The artifact name of a version, if it is not `program`. */
  nameOf?: (version: number) => string | undefined;
  /** Public keys; one of them must have signed a release. */
  trustedKeys: readonly string[] | (() => readonly string[]);
  device: string;
  /** The broker login. Gateways get only a password derived from it. */
  account: { username?: string | undefined; password?: string | undefined };
  /** Set to download only with HTTPS. */
  tls?: DeviceTls | undefined;
  nodes?: KnownNodes | undefined;
  store: ReleaseStore;
  gate?: Partial<GateLimits>;
  /** The readings that brokers have acknowledged since startup. */
  acknowledged: () => number;
  /** Whether any broker is reachable, tested without the device's MQTT client. Never rejects. */
  hasBroker?: () => Promise<boolean>;
  /** Exits the process, so that it restarts from the slot that the release store selects. */
  restart: () => void;
  /** Called when the reported state changes. */
  onChange: () => void;
  /** Called for a failure, which is then retried or reported. */
  onFault: (error: unknown) => void;
  clock: Clock;
  random: Random;
}

const HEALTH_POLL_MS = 250;
const PROBES_PER_TRIAL = 20;
const SAVE_RETRY_MS = 5_000;
const RETRY = { firstMs: 1_000, lastMs: 300_000 };
/** Download attempts for a release that is damaged on every gateway. */
const DAMAGED_MAX = 3;

interface Download {
  /** Its gateway list may be updated during the download. */
  release: WantedRelease;
  /** Aborted when another release is desired. */
  superseded: AbortController;
  /** Why the last attempt failed. */
  fault?: { code: string; reason: string };
}

/** Follows the release that the device's shadow desires: downloads it, restarts, checks its health, and reports. */
export class Updater {
  readonly #options: UpdaterOptions;
  readonly #stopped = new AbortController();
  readonly #track: Track;
  #state: UpdateState;
  /** The shadow's value, raw and parsed. `wanted` is undefined for `keep`. */
  #desired: { raw: Json; wanted: WantedRelease | undefined } | undefined;
  #fetching: Download | undefined;
  /** A download waits for the previous one, even if that was aborted, so that two never write to one slot. */
  readonly #downloads = serial();
  /** The health check for a new release. Set only if the running release had not yet proved healthy when this process started. */
  #gate: HealthGate | undefined;
  #timer: Timer | undefined;
  /** Serialises state transitions. */
  readonly #working = serial();

  static async open(options: UpdaterOptions): Promise<Updater> {
    return new Updater(options, await options.store.load());
  }

  private constructor(options: UpdaterOptions, state: UpdateState) {
    this.#options = options;
    this.#track = trackOf(options.program);
    this.#state = state;
  }

  get state(): UpdateState {
    return this.#state;
  }

  start(): void {
    const { clock, gate, acknowledged, hasBroker } = this.#options;
    const onTrial = this.#state;
    if (onTrial.trial === undefined) return;
    const limits = { ...GATE_LIMITS, ...gate };
    let probedMs = clock.monotonicMs();
    const watching = new HealthGate(limits, probedMs);
    this.#gate = watching;
    this.#timer = repeat(clock, HEALTH_POLL_MS, async () => {
      if (!watching.isUp && clock.monotonicMs() - probedMs >= limits.withinMs / PROBES_PER_TRIAL) {
        probedMs = clock.monotonicMs();
        watching.sawOutage ||= (await hasBroker?.()) === false;
      }
      const verdict = watching.look(clock.monotonicMs(), acknowledged());
      if (verdict === undefined || this.#stopped.signal.aborted) return;
      await this.#deliver(verdict);
      // An unchanged state means that saving the verdict failed, so leave the timer running to try again after a delay.
      if (this.#state === onTrial) await delay(clock, SAVE_RETRY_MS, this.#stopped.signal);
      else this.#timer?.cancel();
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#timer?.cancel();
    await this.#downloads.idle();
    await this.#working.idle();
  }

  linkUp(): void {
    const { clock, acknowledged } = this.#options;
    this.#gate?.linkUp(clock.monotonicMs(), acknowledged());
  }

  linkDown(): void {
    this.#gate?.linkDown();
  }

  /** Applies the shadow setting that selects the release, or returns why it is invalid. Progress is reported separately. */
  desire(value: Json): Refusal[] {
    const { program } = this.#options;
    const setting = this.#track.wanted;
    const parsed = parseWanted(value);
    if (parsed === undefined) {
      return [{ setting, reason: 'Expected a list: NAME@VERSION and gateway URLs, or `keep`.' }];
    }
    const wanted = parsed === 'keep' ? undefined : parsed;
    if (wanted !== undefined && this.#track === FIRMWARE_TRACK && wanted.name !== program) {
      return [{ setting, reason: `This device runs ${program}, not ${wanted.name}.` }];
    }
    if (wanted !== undefined && this.#track === APP_TRACK && trackOf(wanted.name) !== APP_TRACK) {
      return [{ setting, reason: `${wanted.name} is not a program from \`lattice deploy\`.` }];
    }
    this.#desired = { raw: value, wanted };
    const fetching = this.#fetching;
    if (fetching !== undefined && (wanted === undefined || !isSame(fetching.release, wanted))) {
      fetching.superseded.abort();
      this.#fetching = undefined;
    }
    if (wanted === undefined || this.#stopped.signal.aborted) return [];
    // A newer program ends a trial, and is fetched after the restart.
    const endsTrial = this.#track === APP_TRACK && this.#state.trial && wanted.version > runningVersion(this.#state);
    void this.#deliver(endsTrial ? { type: 'postponed' } : { type: 'desired', wanted });
    return [];
  }

  reported(): ShadowState {
    const report = this.#report();
    // Reports are merged, so stale fields must be cleared with null.
    const gone = { attempt: null, code: null, reason: null, restarted: null };
    const update = report === undefined ? null : { ...gone, name: this.#nameOf(report.version), ...report };
    return { ...this.#reportedRelease(), [this.#track.report]: update };
  }

  #nameOf(version: number): string {
    return this.#options.nameOf?.(version) ?? this.#options.program;
  }

  #reportedRelease(): ShadowState {
    const running = runningVersion(this.#state);
    const actual = { [this.#track.wanted]: running === 0 ? null : [`${this.#nameOf(running)}@${running}`] };
    // Until the desired release is known, report nothing, so that the shadow keeps the last reported release. After a rollback that value
    // is out of date, so report the running release.
    if (this.#desired === undefined) return this.#state.failed?.isReturned ? actual : {};
    const { raw, wanted } = this.#desired;
    const isInSync = wanted === undefined || (this.#state.trial === undefined && wanted.version === running);
    return isInSync ? { [this.#track.wanted]: raw } : actual;
  }

  #report(): UpdateReport | undefined {
    const { trial, failed } = this.#state;
    const version = runningVersion(this.#state);
    if (trial !== undefined) return { version, attempt: trial.attempt, state: 'trial' };
    if (this.#fetching !== undefined) {
      const { release, fault } = this.#fetching;
      return { version: release.version, attempt: release.attempt, state: 'fetching', ...fault };
    }
    if (failed !== undefined && this.#desired?.wanted?.version !== version) {
      const { isReturned, ...why } = failed;
      return { ...why, state: isReturned ? 'returned' : 'refused' };
    }
    const restarted = { version, stayMs: this.#options.gate?.stayMs ?? GATE_LIMITS.stayMs };
    return version === 0 ? undefined : { version, state: 'done', ...(this.#gate === undefined && { restarted }) };
  }

  /** Never rejects. */
  #deliver(event: UpdateEvent): Promise<void> {
    return this.#working(() => this.#take(event)).catch(this.#options.onFault);
  }

  async #take(event: UpdateEvent): Promise<void> {
    const { store, onChange } = this.#options;
    const { state, effects } = stepUpdate(this.#state, event);
    const hasChanged = state !== this.#state || effects.length > 0;
    if (state !== this.#state) {
      await store.save(state);
      this.#state = state;
    }
    for (const effect of effects) this.#perform(effect);
    if (hasChanged) onChange();
    // After an update is refused, check the desired release again, because it may have changed meanwhile.
    const wanted = this.#desired?.wanted;
    if (event.type === 'refused' && wanted !== undefined) void this.#deliver({ type: 'desired', wanted });
  }

  #perform(effect: UpdateEffect): void {
    if (effect.type === 'restart') {
      this.#options.restart();
      return;
    }
    const { slot, wanted } = effect;
    const release = this.#desired?.wanted;
    // Superseded; the newer release's event is already queued.
    if (release === undefined || !isSame(release, wanted)) return;
    const before = this.#fetching;
    if (before !== undefined && isSame(before.release, wanted)) {
      before.release = release;
      return;
    }
    before?.superseded.abort();
    const fetching: Download = { release, superseded: new AbortController() };
    this.#fetching = fetching;
    void this.#downloads(() => this.#fetch(slot, fetching));
  }

  /** Retries until the release is downloaded, refused or superseded. Never rejects. */
  async #fetch(slot: Slot, fetching: Download): Promise<void> {
    const { store, trustedKeys, tls, clock, random, onFault } = this.#options;
    const signal = AbortSignal.any([this.#stopped.signal, fetching.superseded.signal]);
    const { version, attempt } = fetching.release;
    const wanted = { version, attempt };
    let damaged = 0;
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        await fetchRelease({
          wanted: fetching.release,
          // Read the keys and the password at each attempt, because a rotation of the site key changes both.
          trustedKeys: typeof trustedKeys === 'function' ? trustedKeys() : trustedKeys,
          authorization: authorizationOf(this.#options),
          signal,
          tls,
          otherHost: this.#options.nodes?.learnedHost,
          begin: (chunks) => store.begin(slot, chunks),
        });
        if (!signal.aborted) this.#settle({ type: 'fetched', wanted });
        return;
      } catch (error) {
        if (signal.aborted) return;
        const code = codeOf(error);
        if (code === 'ARTIFACT_INVALID') damaged++;
        if (code === 'ARTIFACT_UNTRUSTED' || damaged === DAMAGED_MAX) {
          this.#settle({ type: 'refused', wanted, code, reason: messageOf(error) });
          return;
        }
        onFault(error);
        fetching.fault = { code, reason: messageOf(error) };
        this.#options.onChange();
        await delay(clock, backoffMs(failures, random, RETRY), signal);
      }
    }
  }

  #settle(event: UpdateEvent): void {
    this.#fetching = undefined;
    void this.#deliver(event);
  }
}

const isSame = (one: Wanted, other: Wanted): boolean => one.version === other.version && one.attempt === other.attempt;

function authorizationOf({ device, account }: UpdaterOptions): string | undefined {
  const { username, password } = account;
  if (username === undefined || password === undefined) return undefined;
  return basicAuthHeader(username, username === device ? releasePassword(password) : password);
}
