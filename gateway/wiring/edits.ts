import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../core/errors/index.ts';
import { matchesPattern } from '../../core/history/index.ts';
import { deviceKey, type MetricChange, meshTopic, shardOf } from '../../core/protocol/index.ts';
import { OnDemandTimer } from '../../core/time/index.ts';
import { moveLabel } from '../admin/index.ts';
import type { GatewayConfig } from '../config.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import type { Shadows } from '../devices/shadows/index.ts';
import {
  type Deletion,
  type DeviceNames,
  EditRunner,
  editedStores,
  type Move,
  replacements,
  SiteEdits,
} from '../edits/index.ts';
import { createStore, type TimeSeriesStore } from '../outputs/index.ts';
import type { GatewayDeps } from './deps.ts';
import { decodeOptionsOf } from './device-notes.ts';
import type { FleetParts } from './fleet.ts';
import type { Readings } from './readings.ts';
import type { SiteParts } from './site.ts';

const TICK_MS = 250;
/** The pause between the leader's rounds while an edit waits for something that is offline. */
const WAITING_MS = 2_000;
/** How long after an edit the messages from before it have been fetched, for each `buffer.wear`. */
const FETCHED_MS = { normal: 750, low: 2_500 };

export interface EditPartsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  site: SiteParts;
  fleet: FleetParts;
  readings: Readings;
  /** The parts with rules or settings that name devices. Each hook must be idempotent. */
  moveHooks: ((move: Move) => Promise<unknown> | undefined)[];
  publish: (topic: string, payload: Buffer) => void;
  owns: (shard: number) => boolean;
}

/** A shadow stays under the name in the device's topics. */
export function renamedShadows(
  shadows: Shadows,
  ownSite: string,
  names: DeviceNames,
): Pick<Shadows, 'get' | 'desire' | 'settle'> {
  const own = (site: string, device: string): string => (site === ownSite ? names.ownName(device) : device);
  return {
    get: (site, device) => shadows.get(site, own(site, device)),
    desire: (site, device, ...rest) => shadows.desire(site, own(site, device), ...rest),
    settle: (site, device, ...rest) => shadows.settle(site, own(site, device), ...rest),
  };
}

/** Wires deletions, renames and merges. Each gateway corrects its live state and reports on its buffer; the leader edits the stores. */
export class EditParts {
  readonly service: SiteEdits;
  readonly #options: EditPartsOptions;
  readonly #state: FleetState;
  readonly #stores: ReturnType<typeof editedStores>;
  readonly #reader: TimeSeriesStore & { database: string };
  readonly #timer: OnDemandTimer;
  /** The unfinished edits as this gateway knows them: since when, the buffer's end soon after, and the passes that it has seen. */
  readonly #seen = new Map<string, { atMs: number; position?: number; passes: number }>();
  readonly #stops: (() => void)[] = [];
  #leading: { runner: EditRunner; ended: AbortController; dueMs: number } | undefined;
  #members: readonly string[];
  #round: Promise<unknown> | undefined;
  #tick: Promise<unknown> | undefined;
  #isStopped = false;

  /** Call it once the fleet's state is open. */
  constructor(options: EditPartsOptions) {
    const { config, deps, site, fleet, readings } = options;
    this.#options = options;
    this.#state = fleet.state as FleetState;
    this.#members = [config.id];
    this.#stores = editedStores(config, deps);
    const patient = { ...config.store, timeoutMs: Math.max(config.store.timeoutMs, 60_000) };
    this.#reader = Object.assign(createStore(patient, deps), { database: config.store.database });
    this.#timer = new OnDemandTimer(deps.clock, TICK_MS, () => {
      this.#tick ??= this.#guarded(this.#step(), () => (this.#tick = undefined));
    });
    this.service = new SiteEdits({
      config,
      log: fleet.edits,
      names: fleet.names,
      store: this.#reader,
      timeZone: decodeOptionsOf(config).timeZone,
      nowMs: () => site.meshClock.wallMs(),
      liveDevices: () =>
        fleet.devices(readings.registry.entries()).flatMap((one) => (one.site === config.site ? one.device : [])),
      calibrationsOf: (device) =>
        this.#settingsOf(device).flatMap(([metric, { offset = 0, scale = 1 }]) =>
          offset === 0 && scale === 1 ? [] : `${metric} has offset ${offset} and scale ${scale}`,
        ),
      start: (move, add) => this.#start(move, add),
    });
    fleet.edits.onChange = () => void (this.#isStopped || this.#timer.arm());
    if (site.agreement === undefined) this.#lead(true);
    else {
      this.#stops.push(site.agreement.onMembers((names) => (this.#members = names)));
      this.#stops.push(site.agreement.onLeadership((token) => this.#lead(token !== undefined)));
    }
    this.#wake();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const stop of this.#stops) stop();
    this.#lead(false);
    this.#timer.cancel();
    await Promise.all([this.#reader.close(), ...this.#stores.map((store) => store.close()), this.#tick, this.#round]);
  }

  #wake(): void {
    if (!this.#isStopped && this.#seen.size + this.#options.fleet.edits.unfinished.length > 0) this.#timer.arm();
  }

  #guarded(work: Promise<void>, onEnd: () => void): Promise<void> {
    const warn = (error: unknown): void =>
      this.#options.deps.log.warn({ reason: messageOf(error) }, 'edit step failed; retrying');
    return work.catch(warn).finally(() => {
      onEnd();
      this.#wake();
    });
  }

  #lead(isLeader: boolean): void {
    const { config, deps, site, fleet } = this.#options;
    this.#leading?.ended.abort();
    this.#leading = undefined;
    if (!isLeader) return;
    const runner = new EditRunner({
      site: config.site,
      log: fleet.edits,
      stores: this.#stores,
      gateways: () =>
        this.#members.map((name) => ({
          name,
          isUp: name === config.id || site.agreement?.transport.isUp(name) === true,
        })),
      follow: (move) => this.#follow(move),
      clock: deps.clock,
    });
    this.#leading = { runner, ended: new AbortController(), dueMs: 0 };
  }

  async #step(): Promise<void> {
    const { config, deps, fleet, readings } = this.#options;
    const { edits: log } = fleet;
    // A gateway that was down must first learn which edits have been finished.
    if (this.#state.shared.isCatchingUp) return;
    const nowMs = deps.clock.monotonicMs();
    const report: Record<string, number[]> = {};
    for (const edit of log.unfinished) {
      const seen = this.#seen.get(edit.id) ?? { atMs: nowMs, passes: 0 };
      if (!this.#seen.has(edit.id) && edit.kind !== 'delete') this.#moveLive(edit);
      this.#seen.set(edit.id, seen);
      if (nowMs - seen.atMs >= FETCHED_MS[config.buffer.wear]) seen.position ??= readings.buffer.end;
      if (seen.position !== undefined) report[edit.id] = readings.replicator.lacking(seen.position);
    }
    // Without a checkpoint, a restart would write the readings again after the edit has finished.
    if (!isDeepStrictEqual(report, log.reportOf(config.id))) await readings.saveProgress();
    log.setReport(config.id, report);
    const leading = this.#leading;
    if (leading !== undefined && this.#round === undefined && nowMs >= leading.dueMs) {
      this.#round = this.#guarded(leading.runner.round(leading.ended.signal), () => {
        const isWaiting = log.unfinished.some(({ id }) => log.statusOf(id).state === 'waiting');
        leading.dueMs = deps.clock.monotonicMs() + (isWaiting ? WAITING_MS : 0);
        this.#round = undefined;
      });
    }
    for (const [id, seen] of this.#seen) {
      const [edit, { passes, state }] = [log.edits.find((one) => one.id === id), log.statusOf(id)];
      if (edit?.kind === 'delete' && passes !== seen.passes) await this.#correctLatest(edit);
      seen.passes = passes;
      if (edit === undefined || state === 'done') this.#seen.delete(id);
    }
  }

  #settingsOf(device: string) {
    return [...(this.#state.settings.latest(deviceKey(this.#options.config.site, device))?.settings ?? [])];
  }

  /** Copies the metric settings before the name changes, so that no reading goes uncorrected. */
  async #start(move: Omit<Move, 'id'>, add: () => Promise<string>): Promise<string> {
    const { site } = this.#options.config;
    const [replaced, successor] = move.untilMs === undefined ? [move.to, move.from] : [move.from, move.to];
    const changes = new Map<string, MetricChange>();
    for (const [metric, setting] of this.#settingsOf(replaced))
      changes.set(metric, { ...setting, offset: null, scale: null });
    for (const [metric, setting] of this.#settingsOf(successor))
      changes.set(metric, { ...changes.get(metric), ...setting });
    if (successor === move.from)
      this.#state.settings.copyCalibrations(deviceKey(site, move.from), deviceKey(site, move.to));
    await this.#state.settings.change(
      [...changes].map(([metric, change]) => [deviceKey(site, move.to), metric, change]),
    );
    const added = add();
    if (successor === move.from && this.#options.fleet.edits.moving(move.from)?.to === move.to)
      this.#state.copyDevice(site, move.from, move.to);
    this.#moveLive(move);
    return added;
  }

  async #follow(move: Move): Promise<void> {
    const { config, site, moveHooks } = this.#options;
    const { from, to, by } = move;
    // The target has its settings already. Clearing these first keeps a replaced sensor's calibration from following.
    await this.#state.settings.removeDevice(config.site, from);
    await this.#state.settings.moveDevice(config.site, from, to);
    const { agreement, author, meshClock: clock } = site;
    if (agreement !== undefined && author !== undefined)
      await moveLabel({ group: agreement.coordinator, clock, author }, move, { site: config.site, by });
    for (const hook of moveHooks) await hook(move);
  }

  /** Takes the old name out of the device list and Home Assistant, and announces the new one. */
  #moveLive({ from, to, untilMs }: Omit<Move, 'id'>): void {
    const { config, readings } = this.#options;
    const { site } = config;
    const { registry, discovery } = readings;
    const known = this.#state.devices.get(site, from);
    if (known !== undefined) registry.restore(known);
    const old = registry.find(site, from);
    if (old !== undefined && (old.input ?? known?.input) === undefined) discovery.noteRemoved(old);
    registry.remove(site, from);
    this.#state.clearDevice(site, from);
    if (untilMs === undefined) registry.remove(site, to);
    this.#announce(to);
  }

  async #correctLatest(deletion: Deletion): Promise<void> {
    const { config, fleet, readings, publish } = this.#options;
    const { site } = config;
    const { registry } = readings;
    for (const entry of fleet.devices(registry.entries())) {
      const { device } = entry;
      if (entry.site !== site || !deletion.devices.some((pattern) => matchesPattern(pattern, device))) continue;
      const found = await replacements(this.#reader, deletion, entry);
      const present = fleet.device(site, device, registry.get(site, device))?.metrics;
      // Skips a metric whose next reading has arrived meanwhile.
      const values = Object.entries(found).filter(([metric]) => present?.[metric] === entry.metrics[metric]);
      for (const [metric, value] of values) {
        const live = registry.find(site, device);
        live?.forgetMetric(metric);
        live?.restore({ ...entry, metrics: { [metric]: value } });
        this.#state.correctValue(site, device, metric, value);
      }
      const message = JSON.stringify({ readings: 0, values: Object.fromEntries(values) });
      if (values.length > 0) publish(meshTopic(site, fleet.names.ownName(device), 'decoded'), Buffer.from(message));
      this.#announce(device);
    }
  }

  /** Publishes a device's discovery and state again, if this gateway ingests it. */
  #announce(device: string): void {
    const { config, fleet, readings, owns } = this.#options;
    const { site } = config;
    const [entry, shard] = [this.#state.devices.get(site, device), shardOf(site, fleet.names.ownName(device))];
    if (entry === undefined || entry.input !== undefined || !owns(shard)) return;
    readings.registry.restore(entry);
    readings.registry.noteInput(site, device, undefined, shard);
    const live = readings.registry.find(site, device);
    if (live !== undefined) readings.discovery.noteDescribed(live);
  }
}
