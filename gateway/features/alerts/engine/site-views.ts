import { inSlices } from '../../../../core/base/structures/index.ts';
import { STEP_SPREAD_MS } from '../../../devices/registry/index.ts';
import { CLOCK_STEP_MS, isAboutDevices, type Rule, type SiteView } from '../core/index.ts';
import type { Overflow } from '../evaluation/overflow.ts';
import { Recipients } from '../no-data/recipients.ts';
import { reconnectMsOf } from '../no-data/reconnect-time.ts';
import { BrokerOutage } from '../outages/broker-outage.ts';
import type { Parts } from './engine-inputs.ts';

/** After a start, other gateways and the devices need this long to connect. */
const WARM_UP_MS = 15_000;
/** Nodes that are found down within this time of losing the KV store count as down since that loss. */
const BACKDATE_MS = 20_000;

type SiteViewsOptions = Parts & { overflow: Overflow };

/** Collects the state of the site's nodes and devices for a full round of evaluation. */
export class SiteViews {
  readonly #options: SiteViewsOptions;
  readonly #outage: BrokerOutage;
  #seenMs = new Map<string, number>();
  /** The end of the warm-up (monotonic time), during which conditions such as `silent` and `node down` are not evaluated. */
  #warmMs = 0;
  #caughtUpMs = Number.NEGATIVE_INFINITY;

  constructor(options: SiteViewsOptions) {
    this.#options = options;
    this.#outage = new BrokerOutage(options.keys);
  }

  get isWarm(): boolean {
    return this.#options.clock.monotonicMs() >= this.#warmMs;
  }

  /** Whether the last-seen times of other gateways' devices may be outdated, so that no device can be called silent yet. */
  get isCatchingUp(): boolean {
    return this.#options.clock.monotonicMs() < this.#caughtUpMs;
  }

  get deviceCount(): number {
    return this.#seenMs.size;
  }

  start(): void {
    this.#warmMs = this.#options.clock.monotonicMs() + WARM_UP_MS;
  }

  /**
   * Call regularly. Keeps `isCatchingUp` true while this gateway stands by with a failing disk, and for WARM_UP_MS afterwards. Such a
   * gateway misses the last-seen times from its peers, and needs a while to fetch them if it takes over.
   */
  noteRole(): void {
    const { clock, role } = this.#options;
    if (role.hasHandedOver() && !role.isActing) this.#caughtUpMs = clock.monotonicMs() + WARM_UP_MS;
  }

  onClockStep(): void {
    const { clock, settleMs } = this.#options;
    // Pauses conditions such as `silent` until the gateways have shifted their devices' last-seen times by the clock step.
    this.#warmMs = Math.max(this.#warmMs, clock.monotonicMs() + STEP_SPREAD_MS + settleMs());
    this.#seenMs.clear();
  }

  async read(isScan: boolean): Promise<SiteView> {
    const { site, devices, settleMs, clock, machines, mirror, role, fallback, overflow, directory } = this.#options;
    const { rules, states } = mirror;
    const isNeeded = [...rules.values()].some(
      ({ name, condition }) =>
        condition.kind === 'silent' || (isAboutDevices(condition) && (isScan || states.has(name))),
    );
    const startMs = clock.monotonicMs();
    const names: string[] = [];
    // Backfilled readings can lower a device's last-seen time. Keeps the later time, unless a clock step has left it in the future.
    for await (const slice of inSlices(isNeeded && startMs >= this.#warmMs ? devices.lastSeen(site) : [])) {
      const [seenMs, nowMs] = [this.#seenMs, clock.wallMs()];
      for (const [device, atMs] of slice) {
        names.push(device);
        const knownMs = this.#seenMs.get(device);
        // A time in the future is from a wrong clock: the device counts as seen when that is first noticed.
        if (atMs > nowMs + CLOCK_STEP_MS) seenMs.set(device, Math.min(knownMs ?? nowMs, nowMs));
        else seenMs.set(device, knownMs === undefined || knownMs > nowMs ? atMs : Math.max(atMs, knownMs));
      }
    }
    const [isWarm, nowMs] = [startMs >= this.#warmMs, clock.wallMs()];
    if (!isWarm) this.#seenMs.clear();
    else if (isNeeded && names.length !== this.#seenMs.size)
      this.#seenMs = new Map(names.map((name) => [name, this.#seenMs.get(name) ?? nowMs]));
    const reports = this.#options.reports.fresh();
    if (isWarm) this.#outage.note(reports, rules.values(), clock.wallMs());
    const { upMs = Infinity, lastRanMs = 0 } = reports.toSorted((a, b) => b.upMs - a.upMs)[0] ?? {};
    const isCovered = (rule: Rule): boolean =>
      rule.condition.kind === 'silent'
        ? this.isCatchingUp || this.#outage.covers(rule, nowMs)
        : this.#outage.coversStores(rule, { machines, reports }, [...rules.values()], nowMs);
    const lostForMs = clock.monotonicMs() - (fallback.failure?.sinceMs ?? Number.NEGATIVE_INFINITY);
    const downSinceMs = lostForMs < BACKDATE_MS ? nowMs - lostForMs : undefined;
    const alone = role.isAlone ? { ...role.cause(), downSinceMs } : undefined;
    const recipients = new Recipients(this.#options, nowMs);
    return {
      gateways: role.gateways,
      sites: this.#options.sites,
      toldOfSilence: (rule, name) => recipients.alreadyTold(rule, name, 'unknown', rule.forMs),
      machines,
      reports,
      seenMs: this.#seenMs,
      seenLagMs: settleMs() + Math.floor(clock.monotonicMs() - startMs),
      isUntracked: (rule, device) => mirror.isFull(rule) && overflow.rulesOf(device).includes(rule.name),
      isWarm,
      listenedUntilMs: upMs < reconnectMsOf(names.length) ? lastRanMs : undefined,
      isAway: (device) => mirror.away.has(device),
      isCovered,
      alone,
      directory: { ...directory, isLoaded: this.#options.labels.isLoaded },
    };
  }
}
