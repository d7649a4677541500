import { basicAuthHeader, releasePassword } from '../../auth/index.ts';
import { codeOf, messageOf } from '../../errors/index.ts';
import type { Json, ShadowState } from '../../protocol/index.ts';
import type { Random } from '../../random/index.ts';
import { backoffMs, type Clock, delay, repeat, type Timer } from '../../time/index.ts';
import type { Refusal } from '../link/index.ts';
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
import {
  parseWanted,
  RELEASE_SETTING,
  UPDATE_SETTING,
  type UpdateReport,
  type WantedRelease,
} from './wanted-release.ts';

export interface UpdaterOptions {
  /** What the releases of this device are called; it takes no others. */
  program: string;
  /** Public keys; one has to have signed a release. */
  trustedKeys: readonly string[] | (() => readonly string[]);
  device: string;
  /** By which the device connects to brokers. Its own password is not shown to gateways, but what follows from it. */
  account: { username?: string | undefined; password?: string | undefined };
  /** Set to download only with HTTPS. */
  tls?: DeviceTls | undefined;
  store: ReleaseStore;
  gate?: Partial<GateLimits>;
  /** Readings that brokers have taken since the start. */
  acknowledged: () => number;
  /** Ends the program, so that what the store says to run begins. */
  restart: () => void;
  /** What is reported has changed. */
  onChange: () => void;
  /** Something could not be done; it is tried again, or reported. */
  onFault: (error: unknown) => void;
  clock: Clock;
  random: Random;
}

const LOOK_MS = 250;
const NOTE_AGAIN_MS = 5_000;
const RETRY = { firstMs: 1_000, lastMs: 300_000 };
/** Whole tries for a release of which every gateway has damaged parts. */
const DAMAGED_MAX = 3;

interface Fetching {
  /** Its gateways may become others. */
  release: WantedRelease;
  /** Another release is desired. */
  givenUp: AbortController;
}

/** Follows the releases that the shadow of a device desires: fetches, restarts, watches over what is new, and reports. */
export class Updater {
  readonly #options: UpdaterOptions;
  readonly #stopped = new AbortController();
  #state: UpdateState;
  /** As the shadow has it, and as it is understood; undefined when what runs is to stay. */
  #desired: { raw: Json; wanted: WantedRelease | undefined } | undefined;
  #fetching: Fetching | undefined;
  /** The end of the last one, also when it was given up: two would write into one slot. */
  #fetched: Promise<void> = Promise.resolve();
  #gate: HealthGate | undefined;
  #timer: Timer | undefined;
  /** One step after the other. */
  #working: Promise<void> = Promise.resolve();

  static async open(options: UpdaterOptions): Promise<Updater> {
    return new Updater(options, await options.store.load());
  }

  private constructor(options: UpdaterOptions, state: UpdateState) {
    this.#options = options;
    this.#state = state;
  }

  get state(): UpdateState {
    return this.#state;
  }

  /** Watches over a release that is on trial. */
  start(): void {
    const { clock, gate, acknowledged } = this.#options;
    if (this.#state.trial === undefined) return;
    const watching = new HealthGate({ ...GATE_LIMITS, ...gate }, clock.monotonicMs());
    this.#gate = watching;
    this.#timer = repeat(clock, LOOK_MS, async () => {
      const told = watching.look(clock.monotonicMs(), acknowledged());
      if (told.verdict === 'waiting') return;
      await this.#deliver(told.verdict === 'well' ? { type: 'well' } : { type: 'unwell', reason: told.reason });
      if (this.#state.trial === undefined) {
        this.#timer?.cancel();
        this.#gate = undefined;
      } else {
        // The disk did not take it.
        await delay(clock, NOTE_AGAIN_MS, this.#stopped.signal);
      }
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#timer?.cancel();
    await this.#fetched;
    await this.#working;
  }

  linkUp(): void {
    const { clock, acknowledged } = this.#options;
    this.#gate?.linkUp(clock.monotonicMs(), acknowledged());
  }

  linkDown(): void {
    this.#gate?.linkDown();
  }

  /** Takes the setting `release` of the shadow; gives why it cannot be. What becomes of it is reported. */
  desire(value: Json): Refusal[] {
    const { program } = this.#options;
    const parsed = parseWanted(value);
    if (parsed === undefined) {
      return [{ setting: RELEASE_SETTING, reason: 'Expected a list: NAME@VERSION and gateway URLs, or `keep`.' }];
    }
    const wanted = parsed === 'keep' ? undefined : parsed;
    if (wanted !== undefined && wanted.name !== program) {
      return [{ setting: RELEASE_SETTING, reason: `This device runs ${program}, not ${wanted.name}.` }];
    }
    this.#desired = { raw: value, wanted };
    const fetching = this.#fetching;
    if (fetching !== undefined && (wanted === undefined || !isSame(fetching.release, wanted))) {
      fetching.givenUp.abort();
      this.#fetching = undefined;
    }
    if (wanted !== undefined) void this.#deliver({ type: 'desired', wanted });
    return [];
  }

  /** The settings `release` and `update`, as they are. */
  reported(): ShadowState {
    const report = this.#report();
    // A report is merged into the one before: what does not hold any more has to be taken away.
    const gone = { attempt: null, code: null, reason: null };
    const update = report === undefined ? null : { ...gone, name: this.#options.program, ...report };
    return { ...this.#reportedRelease(), [UPDATE_SETTING]: update };
  }

  #reportedRelease(): ShadowState {
    // While nothing was said, what was reported before holds.
    if (this.#desired === undefined) return {};
    const { raw, wanted } = this.#desired;
    const running = runningVersion(this.#state);
    const isSo = wanted === undefined || (this.#state.trial === undefined && wanted.version === running);
    if (isSo) return { [RELEASE_SETTING]: raw };
    return { [RELEASE_SETTING]: running === 0 ? null : [`${this.#options.program}@${running}`] };
  }

  #report(): UpdateReport | undefined {
    const { trial, failed } = this.#state;
    const version = runningVersion(this.#state);
    if (trial !== undefined) return { version, attempt: trial.attempt, state: 'trial' };
    if (this.#fetching !== undefined) {
      const { release } = this.#fetching;
      return { version: release.version, attempt: release.attempt, state: 'fetching' };
    }
    if (failed !== undefined && this.#desired?.wanted?.version !== version) {
      const { isReturned, ...why } = failed;
      return { ...why, state: isReturned ? 'returned' : 'refused' };
    }
    return version === 0 ? undefined : { version, state: 'done' };
  }

  /** Never rejects. */
  #deliver(event: UpdateEvent): Promise<void> {
    this.#working = this.#working.then(() => this.#take(event)).catch(this.#options.onFault);
    return this.#working;
  }

  async #take(event: UpdateEvent): Promise<void> {
    const { store, onChange } = this.#options;
    const { state, effects } = stepUpdate(this.#state, event);
    const isNews = state !== this.#state || effects.length > 0;
    if (state !== this.#state) {
      await store.save(state);
      this.#state = state;
    }
    for (const effect of effects) this.#perform(effect);
    if (isNews) onChange();
    // Something newer may have been desired meanwhile.
    const isSettled = event.type === 'well' || event.type === 'refused';
    const wanted = this.#desired?.wanted;
    if (isSettled && wanted !== undefined) void this.#deliver({ type: 'desired', wanted });
  }

  #perform(effect: UpdateEffect): void {
    if (effect.type === 'restart') {
      this.#options.restart();
      return;
    }
    const { slot, wanted } = effect;
    const release = this.#desired?.wanted;
    // By now another one is desired, and comes here next.
    if (release === undefined || !isSame(release, wanted)) return;
    const before = this.#fetching;
    if (before !== undefined && isSame(before.release, wanted)) {
      before.release = release;
      return;
    }
    before?.givenUp.abort();
    const fetching: Fetching = { release, givenUp: new AbortController() };
    this.#fetching = fetching;
    this.#fetched = this.#fetched.then(() => this.#fetch(slot, fetching));
  }

  /** Until it is there, it is refused, or another one is desired. Never rejects. */
  async #fetch(slot: Slot, fetching: Fetching): Promise<void> {
    const { store, trustedKeys, tls, clock, random, onFault } = this.#options;
    const signal = AbortSignal.any([this.#stopped.signal, fetching.givenUp.signal]);
    const { version, attempt } = fetching.release;
    const wanted = { version, attempt };
    let damaged = 0;
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        await fetchRelease({
          wanted: fetching.release,
          // A rotation of the site key changes both.
          trustedKeys: typeof trustedKeys === 'function' ? trustedKeys() : trustedKeys,
          authorization: authorizationOf(this.#options),
          signal,
          tls,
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
