import { isDeepStrictEqual } from 'node:util';
import type { FastifyInstance } from 'fastify';
import { messageOf } from '../../../core/base/errors/index.ts';
import { OnDemandTimer, type Timer } from '../../../core/base/time/index.ts';
import { matchesPattern } from '../../../core/history/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { deviceKey, type MetricChange, meshTopic, SIMULATOR, shardOf } from '../../../core/protocol/index.ts';
import { type AccountEditor, removeDevice } from '../../../core/site/accounts/index.ts';
import { editDevices } from '../../admin/index.ts';
import { adminAccess } from '../../api/index.ts';
import type { FleetState } from '../../devices/live-state/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import {
  type AddMove,
  type Deletion,
  deletedBy,
  EditRunner,
  editedStores,
  type Move,
  replacements,
  SiteEdits,
  usesOf,
} from '../../edits/index.ts';
import { createStore, type TimeSeriesStore } from '../../outputs/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { fieldChanges } from '../alerts/core/index.ts';
import { editRoutes } from './routes.ts';

declare module '../../wiring/feature.ts' {
  interface Provided {
    edits: SiteEdits;
  }
}

const TICK_MS = 250;
/** The pause between the leader's rounds while an edit waits for something that is offline. */
const WAITING_MS = 2_000;
/**
 * After learning of an edit, a gateway waits this many fetch intervals before assuming that it has fetched all earlier readings from the
 * brokers.
 */
const FETCHED_INTERVALS = 1.25;
/** After this long, a renamed device's gateway copies its values again, in case another gateway's older copy has replaced them. */
const CARRY_AGAIN_MS = 3_000;

const NEEDS = [
  'admin',
  'broker',
  'cluster',
  'collections',
  'decoding',
  'deps',
  'devices',
  'features',
  'fleet',
  'owns',
  'readings',
  'requestAudit',
  'settings',
  'state',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/**
 * Deletions, renames and merges. The leader applies them to the stores. Each gateway corrects its live state, and reports which stores
 * still lack readings that it buffered before the edit.
 */
export const edits = defineFeature({ name: 'edits', needs: NEEDS, start: (site) => new Edits(site) });

class Edits implements Running {
  readonly provides: { edits: SiteEdits };
  readonly #site: Given;
  readonly #state: FleetState;
  readonly #stores: ReturnType<typeof editedStores>;
  readonly #reader: TimeSeriesStore & { database: string };
  readonly #timer: OnDemandTimer;
  /**
   * By id of an unfinished edit: when this gateway learned of it, the buffer's end position once the readings from before the edit had been
   * fetched, and how many times the leader had applied it to the stores when last checked.
   */
  readonly #seen = new Map<string, { atMs: number; position?: number; passes: number }>();
  readonly #carrying = new Set<Timer>();
  readonly #stops: (() => void)[] = [];
  #leading: { runner: EditRunner; ended: AbortController; dueMs: number } | undefined;
  #members: readonly string[];
  #round: Promise<unknown> | undefined;
  #tick: Promise<unknown> | undefined;
  #isStopped = false;

  constructor(site: Given) {
    const { config, deps, cluster, fleet } = site;
    this.#site = site;
    this.#state = site.state;
    this.#members = [config.id];
    this.#stores = editedStores(config, deps);
    const patient = { ...config.store, timeoutMs: Math.max(config.store.timeoutMs, 60_000) };
    this.#reader = Object.assign(createStore(patient, deps), { database: config.store.database });
    this.#timer = new OnDemandTimer(deps.clock, TICK_MS, () => {
      this.#tick ??= this.#guarded(this.#step(), () => (this.#tick = undefined));
    });
    const service = new SiteEdits({
      config,
      log: fleet.edits,
      names: fleet.names,
      store: this.#reader,
      get timeZone() {
        return site.decoding.timeZone;
      },
      nowMs: () => site.clock.wallMs(),
      inputOf: (device) => site.devices.entry(device)?.input,
      isFlashed(device) {
        const { meta, input } = site.devices.entry(device) ?? {};
        return meta !== undefined && meta.manufacturer !== SIMULATOR && input === undefined;
      },
      unitsOf: (device) => ({
        ...Object.fromEntries(this.#settingsOf(device).flatMap(([metric, { unit }]) => (unit ? [[metric, unit]] : []))),
        ...site.devices.entry(device)?.units,
      }),
      liveDevices: () => site.devices.entries().map(({ device }) => device),
      locationOf: (device) => site.devices.labels.load().then(() => site.devices.labels.locationOf(device)),
      formulaUses: () => usesOf(site.state, config.site, site.devices.names),
      calibrationsOf: (device) =>
        this.#settingsOf(device).flatMap(([metric, { offset = 0, scale = 1 }]) =>
          offset === 0 && scale === 1 ? [] : `${metric} has offset ${offset} and scale ${scale}`,
        ),
      start: (move, add) => this.#start(move, add),
    });
    this.provides = { edits: service };
    fleet.edits.onChange = () => void (this.#isStopped || this.#timer.arm());
    this.#stops.push(cluster.agreement.onMembers((names) => (this.#members = names)));
    this.#stops.push(cluster.agreement.onLeadership((token) => this.#lead(token !== undefined)));
    this.#wake();
  }

  routes(app: FastifyInstance): void {
    const { fleet, admin } = this.#site;
    editRoutes(app, { service: this.provides.edits, log: fleet.edits, names: fleet.names }, admin, this.#site);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const stop of this.#stops) stop();
    this.#lead(false);
    for (const timer of [this.#timer, ...this.#carrying]) timer.cancel();
    await Promise.all([this.#reader.close(), ...this.#stores.map((store) => store.close()), this.#tick, this.#round]);
  }

  #wake(): void {
    if (!this.#isStopped && this.#seen.size + this.#site.fleet.edits.unfinished.length > 0) this.#timer.arm();
  }

  #guarded(work: Promise<void>, onEnd: () => void): Promise<void> {
    const warn = (error: unknown): void =>
      this.#site.deps.log.warn({ reason: messageOf(error) }, 'edit step failed; retrying');
    return work.catch(warn).finally(() => {
      onEnd();
      this.#wake();
    });
  }

  #lead(isLeader: boolean): void {
    const { config, deps, cluster, fleet, features } = this.#site;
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
          isUp: name === config.id || cluster.agreement.transport.isUp(name),
        })),
      follow: async (move) => {
        const replacement = fleet.edits.replacementOf(move.id);
        if (replacement !== undefined) await features.emit({ kind: 'replace', move, replacement });
        fleet.edits.forgetReplacement(move.id);
        await features.emit({ kind: 'move', move });
        if (move.revokes !== undefined) await this.#revoke(move.revokes, move);
      },
      onStaleRollups: async (timesMs) => {
        const { recovered, checkpoints } = this.#site.readings;
        const before = recovered.touched.snapshot().join();
        for (const atMs of timesMs) recovered.touched.note(atMs);
        if (recovered.touched.snapshot().join() !== before) await checkpoints.save({ isForced: true });
      },
      clock: deps.clock,
    });
    this.#leading = { runner, ended: new AbortController(), dueMs: 0 };
  }

  /** Removes a replaced sensor's account. A repeat, as by the next leader, spares a login that was issued after the merge. */
  async #revoke(device: string, { atMs, by }: Move): Promise<void> {
    const { config, clock, features, requestAudit } = this.#site;
    await features.emit({ kind: 'retire', ownName: device });
    const revoke = async (editor: AccountEditor): Promise<void> => {
      const { removedIssue = 0, isRemoved } = editor.directory.records.get(device) ?? {};
      if (isRemoved || removedIssue * 1_000 > atMs) return;
      await requestAudit.record({ act: DEVICES.remove.audit, details: { site: config.site, device, by } });
      await removeDevice(editor, device);
    };
    await editDevices(adminAccess(config).accountSite(), clock, revoke, { names: [device] });
  }

  async #step(): Promise<void> {
    const { config, deps, features, fleet, readings } = this.#site;
    const { edits: log } = fleet;
    // A gateway that was down must first learn which edits have been finished.
    if (this.#state.shared.isCatchingUp) return;
    const nowMs = deps.clock.monotonicMs();
    const report: Record<string, number[]> = {};
    for (const edit of log.unfinished) {
      const seen = this.#seen.get(edit.id) ?? { atMs: nowMs, passes: 0 };
      if (!this.#seen.has(edit.id) && edit.kind !== 'delete') {
        this.#moveLive(edit);
        fleet.gatherer?.changes.move(config.site, edit.from, edit.to);
        await features.emit({ kind: 'moveSeen', move: edit });
      }
      this.#seen.set(edit.id, seen);
      if (seen.position === undefined && nowMs - seen.atMs >= FETCHED_INTERVALS * readings.fetchMs) {
        seen.position = readings.buffer.end;
        // Flushes deferred writes now. Otherwise the report would list the store as behind, and the leader would wait for it.
        await readings.outputs.flushDeferred();
      }
      if (seen.position !== undefined) report[edit.id] = readings.replicator.lacking(seen.position);
    }
    // Saves a checkpoint before reporting progress. Otherwise a restart would replay buffered readings into stores that are already edited.
    if (!isDeepStrictEqual(report, log.reportOf(config.id))) await readings.checkpoints.save();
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
      // In this merge, a new sensor (`from`) takes over an old one's name (`to`). Its calibration history is copied only after the stores
      // were edited, since the old sensor's backlog must first be ingested with the old calibration.
      if (leading && edit?.kind === 'merge' && edit.untilMs === undefined && passes !== seen.passes)
        this.#state.settings.copyCalibrations(
          deviceKey(config.site, edit.from),
          deviceKey(config.site, edit.to),
          edit.atMs,
        );
      if (edit !== undefined && passes !== seen.passes)
        await features.emit({ kind: 'history', devices: edit.kind === 'delete' ? edit.devices : [edit.from, edit.to] });
      seen.passes = passes;
      if (edit === undefined || state === 'done') this.#seen.delete(id);
    }
  }

  #settingsOf(device: string) {
    return [...(this.#state.settings.own(deviceKey(this.#site.config.site, device))?.settings ?? [])];
  }

  /** Starts a rename or merge. Copies the metric settings to the new name first, so that no reading misses its scale and offset. */
  async #start(move: Omit<Move, 'id'>, add: AddMove): Promise<string> {
    const { site } = this.#site.config;
    // Lets each collection clear the records that an earlier device left under the new name, so that the renamed device does not inherit
    // them. Skipped if an unfinished rename is about to move those records away.
    if (move.kind === 'rename' && move.from !== move.to && !this.#site.fleet.edits.moving(move.to))
      await this.#site.collections.release(move.to, 'reused');
    const [replaced, successor] = move.untilMs === undefined ? [move.to, move.from] : [move.from, move.to];
    const changes = new Map<string, MetricChange>();
    // A merge of one sensor's names at two receivers replaces nothing, so its calibration still applies.
    const isOneSensor =
      move.kind === 'merge' && move.names.length > 1 && move.names.every(([, name]) => name === move.to);
    const reset = !isOneSensor && { offset: null, scale: null };
    for (const [metric, setting] of this.#settingsOf(replaced)) changes.set(metric, { ...setting, ...reset });
    for (const [metric, setting] of this.#settingsOf(successor))
      changes.set(metric, { ...changes.get(metric), ...setting });
    if (move.kind === 'rename')
      this.#state.settings.copyCalibrations(deviceKey(site, move.from), deviceKey(site, move.to));
    const begin = async (atMs?: number): Promise<string> => {
      const { devices, fleet, features } = this.#site;
      const old = devices.entry(replaced);
      const fields = old && fieldChanges(old, devices.entry(successor));
      const replacement =
        move.kind === 'merge' ? { device: replaced, ownName: fleet.names.ownName(replaced), fields } : undefined;
      const added = add(atMs, replacement);
      const logged = fleet.edits.moving(move.from);
      const isLogged = logged?.to === move.to;
      // Notifies this gateway's features of the device replacement at once, in case the site has no leader. The leader emits the same event
      // later, so a failure here can be ignored.
      if (isLogged && replacement) features.emit({ kind: 'replace', move: logged, replacement }).catch(() => {});
      const isStale = isOneSensor && (devices.entry(successor)?.lastSeenMs ?? 0) < (old?.lastSeenMs ?? 0);
      if (isStale && old) this.#state.carryOver(old, move.to);
      else if (successor === move.from && isLogged) this.#state.copyDevice(site, move.from, move.to);
      this.#moveLive(move);
      return added;
    };
    let begun: Promise<string> | undefined;
    // When the new sensor takes over the old one's name, the name and the metric settings must switch at the same receive time.
    const handOver = (sinceMs: number): void => {
      begun ??= begin(sinceMs - 1);
      // The caller gets the rejection below.
      begun.catch(() => {});
    };
    await this.#state.settings.change(
      [...changes].map(([metric, change]) => [deviceKey(site, move.to), metric, change]),
      move.kind === 'merge' && successor === move.from ? handOver : undefined,
    );
    begun ??= begin();
    return begun;
  }

  /** Takes the old name out of the device list and Home Assistant, and announces the new one. */
  #moveLive({ kind, from, to, atMs, untilMs }: Omit<Move, 'id'>): void {
    const { config, readings } = this.#site;
    const { site } = config;
    const { registry, discovery } = readings.live;
    const known = this.#state.devices.get(site, from);
    // A restart repeats an unfinished rename, whose former name another device may have by now.
    if (kind === 'rename' && !this.#site.fleet.names.moveOnto(from, atMs))
      this.#carryOver(known, registry.get(site, from), to);
    if (known !== undefined) registry.restore(known);
    const old = registry.find(site, from);
    if (old !== undefined && (old.input ?? known?.input) === undefined) discovery.noteRemoved(old);
    registry.remove(site, from);
    this.#state.clearDevice(site, from);
    if (untilMs === undefined) registry.remove(site, to);
    // A decoded device's display name defaults to its id, so it must change with the id.
    const { meta, input } = this.#state.devices.get(site, to) ?? {};
    if (input !== undefined && meta?.name === from) this.#state.noteMeta(site, to, { ...meta, name: to });
    this.#announce(to);
  }

  /** Each gateway copies the values that it knows under the former name, since the one that received them may have crashed. */
  #carryOver(stored: DeviceEntry | undefined, own: DeviceEntry | undefined, to: string): void {
    const { config, deps, readings } = this.#site;
    for (const each of [stored, own]) if (each) this.#state.carryOver(each, to);
    if (own === undefined) return;
    const timer = deps.clock.setTimer(CARRY_AGAIN_MS, () => {
      this.#carrying.delete(timer);
      if (this.#state.devices.get(config.site, to))
        this.#state.carryOver(readings.live.registry.get(config.site, to) ?? own, to);
    });
    this.#carrying.add(timer);
  }

  async #correctLatest(deletion: Deletion): Promise<void> {
    const { config, devices, broker } = this.#site;
    const { site } = config;
    for (const entry of devices.entries()) {
      const { device } = entry;
      if (!deletion.devices.some((pattern) => matchesPattern(pattern, device))) continue;
      const found = await replacements(this.#reader, deletion, entry);
      const present = devices.entry(device)?.metrics;
      // Skips a metric whose next reading has arrived meanwhile.
      const values = Object.entries(found).filter(([metric]) => present?.[metric] === entry.metrics[metric]);
      for (const [metric, value] of values) {
        const live = devices.live(device);
        live?.forgetMetric(metric);
        live?.restore({ ...entry, metrics: { [metric]: value } });
        this.#state.correctValue(site, device, metric, value);
      }
      const message = JSON.stringify({ readings: 0, values: Object.fromEntries(values) });
      if (values.length > 0) broker.send(meshTopic(site, devices.ownName(device), 'decoded'), Buffer.from(message));
      this.#announce(device);
      const left = devices.entry(device) ?? entry;
      await this.#site.features.emit({ kind: 'delete', entry: left, isDeleted: deletedBy(deletion) });
    }
  }

  /** Publishes a device's discovery and state again, if this gateway ingests it. */
  #announce(device: string): void {
    const { config, fleet, readings, owns } = this.#site;
    const { site } = config;
    const [entry, shard] = [this.#state.devices.get(site, device), shardOf(site, fleet.names.ownName(device))];
    if (entry === undefined || entry.input !== undefined || !owns(shard)) return;
    readings.live.registry.restore(entry);
    readings.live.registry.noteInput(site, device, undefined, shard);
    const live = readings.live.registry.find(site, device);
    if (live !== undefined) readings.live.discovery.noteDescribed(live);
  }
}
