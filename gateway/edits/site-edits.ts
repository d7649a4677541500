import { shellQuote } from '../../core/base/command/shell-quote.ts';
import { LatticeError, phrase } from '../../core/base/errors/index.ts';
import { outputOf, type StoreConfig, withoutLogin } from '../../core/clients/store-client/index.ts';
import { hasCondition, matchesPattern, nearNames, timeRangeOf } from '../../core/history/index.ts';
import type { DeleteRequest, DeleteResponse, MergeRequest, MoveResponse } from '../../core/operations/edits.ts';
import { convertBetween, metricOf, ROLLUP_BUCKET_MS } from '../../core/protocol/index.ts';
import { hearsPassersBy } from '../devices/registry/passers-by.ts';
import type { Deletion, EditLog, Move, Replacement } from './log.ts';
import type { DeviceNames } from './names.ts';
import { previewDeletion, storedPattern } from './preview.ts';
import { devicesIn, endMsOf, levelsIn, ofDevice, type Reader } from './queries.ts';
import { RESULT_DELETIONS_MAX, resultDeletions, type Use } from './results.ts';
import { limitOf } from './stores.ts';

/** Adds a device's rename or merge to the edit log, and resolves with the edit's id. */
export type AddMove = (atMs?: number, replacement?: Replacement) => Promise<string>;

export interface SiteEditsOptions {
  config: {
    id: string;
    site: string;
    store: StoreConfig;
    copies: readonly StoreConfig[];
    trustedAccounts: readonly string[];
  };
  log: EditLog;
  names: DeviceNames;
  store: Reader;
  timeZone: string;
  nowMs: () => number;
  liveDevices: () => string[];
  inputOf: (device: string) => string | undefined;
  /** Whether the device can log in without an account record, as a flashed Pi does. */
  isFlashed: (device: string) => boolean;
  /** By metric. */
  unitsOf: (device: string) => Record<string, string>;
  locationOf: (device: string) => Promise<string | undefined>;
  /** What the site's formulas read, now and in the past. */
  formulaUses: () => Use[];
  /** The offsets and scales of a device, as text. */
  calibrationsOf: (device: string) => string[];
  /** Gives `move.to` the metric settings and live state of a move. `add` must be called as the live state moves. */
  start: (move: Omit<Move, 'id'>, add: AddMove) => Promise<string>;
}

/** The requesting user. `audit` records the request, and runs it. */
export interface Requester {
  user: string;
  audit: (action: () => Promise<string>, more?: object) => Promise<string>;
  /** The role of the account with this name. */
  roleOf: (name: string) => string | undefined;
  /** The accounts that may publish for devices named `ACCOUNT.NAME`. */
  hubs: string[];
}

const namesOf = (results: readonly Omit<Deletion, 'id'>[]): string =>
  [...new Set(results.map(({ devices, metrics }) => `${metrics} of ${devices}`))].join(', ');

/** Checks and previews deletions, renames and merges, and adds them to the log. Methods throw USAGE, STORE_EXTERNAL, REFUSED_FOR_SAFETY. */
export class SiteEdits {
  readonly #options: SiteEditsOptions;

  constructor(options: SiteEditsOptions) {
    this.#options = options;
  }

  async delete({ dryRun, ...request }: DeleteRequest, { audit }: Requester): Promise<DeleteResponse> {
    const { config, log, store, timeZone, nowMs } = this.#options;
    const { device: devices = ['*'], metric: metrics, value, above, below } = request;
    const given = Object.entries(request).filter(([, each]) => each !== undefined);
    if (given.length === 0)
      throw new LatticeError(
        'USAGE',
        "Select what to delete: a device, metric, time range or value. For everything, give the device '*'.",
      );
    if (metrics === undefined && (above ?? below) !== undefined)
      throw new LatticeError('USAGE', 'A limit above or below which to delete needs a metric.');
    if (above !== undefined && below !== undefined && above < below)
      throw new LatticeError(
        'USAGE',
        `Every value is above ${above} or below ${below}. Together they select what is outside a range.`,
      );
    const atMs = Math.floor(nowMs());
    const range = timeRangeOf(request, timeZone, atMs);
    // A deletion may be applied again days later, and must not take the readings that have arrived by then.
    if (request.to === undefined || range.fromMs <= atMs)
      range.toMs = Math.min(range.toMs, Math.max(range.fromMs, atMs) + 1);
    const summary = `delete ${given.map(([name, each]) => `${name} ${each}`).join(', ')}`.slice(0, 200);
    const deletion: Omit<Deletion, 'id'> = {
      kind: 'delete',
      atMs,
      summary,
      devices,
      metrics,
      value,
      above,
      below,
      ...range,
    };
    const notes = this.#limits(deletion);
    deletion.metrics =
      metrics && (await Promise.all(metrics.map((typed) => storedPattern(store, config.site, deletion, typed))));
    const { matches, known } = await previewDeletion(store, config.site, deletion);
    for (const [kind, patterns = [], names] of [
      ['device', request.device, known.devices],
      ['metric', deletion.metrics, known.metrics],
    ] as const) {
      const unknown = patterns.filter(
        (pattern) => !names.some((name) => matchesPattern(pattern, name) || name === `${pattern}_text`),
      );
      for (const pattern of unknown.slice(0, 5))
        notes.push(`No stored ${kind} matches ${JSON.stringify(pattern)}.${nearNames(pattern, names)}`);
    }
    if (matches.some(({ expiredHours }) => expiredHours > 0)) {
      const lost = hasCondition(deletion)
        ? 'whose minimum or maximum matches is deleted with its other values'
        : 'is deleted whole';
      notes.push(`Where raw readings have expired, a rollup ${lost}. One that the time range only cuts stays.`);
    }
    if (outputOf(config.store).deletes === 'readings' && (request.from ?? request.to) !== undefined)
      notes.push(
        'Afterwards, run `lattice jobs run rollups`: InfluxDB does not correct the rollups that the range cuts.',
      );
    const results = matches.length === 0 ? [] : await this.#results(deletion, notes);
    const details = { range, metric: deletion.metrics, ...(results.length > 0 && { results: namesOf(results) }) };
    // Edits finish in order, so the requested one comes last.
    const add = async () =>
      (await Promise.all([...results, deletion].map((each) => log.add(each, config.id)))).at(-1) as string;
    const id = dryRun || matches.length === 0 ? undefined : await audit(add, details);
    return { id, notes, timeZone, matches };
  }

  /** The deletions of what formulas computed from the deleted values. Adds a note that names them. */
  async #results(deletion: Omit<Deletion, 'id'>, notes: string[]): Promise<Omit<Deletion, 'id'>[]> {
    const { config, store, formulaUses } = this.#options;
    const results = await resultDeletions(store, config.site, deletion, formulaUses());
    const limit = results[0] && limitOf(config.store, results[0]);
    if (results.length > RESULT_DELETIONS_MAX && !limit)
      throw new LatticeError(
        'USAGE',
        `Formulas used these values in over ${RESULT_DELETIONS_MAX} separate periods. Delete a shorter time range at once.`,
      );
    if (results.length > 0)
      notes.push(
        `Results that formulas computed from these values ${limit ? `stay, since ${limit}` : 'are deleted too'}: ${namesOf(results)}.`,
      );
    return limit ? [] : results;
  }

  async rename(from: string, { to, dryRun }: { to: string; dryRun: boolean }, who: Requester): Promise<MoveResponse> {
    const { names, locationOf } = this.#options;
    const resumed = this.#unfinished(from, to);
    if (resumed !== undefined) return resumed;
    const notes = this.#limits({ kind: 'rename' });
    const inherited = !(await locationOf(from)) && (await locationOf(to));
    const devices = await this.#devices([from], who);
    const own = names.ownName(from);
    if (devices.includes(to) || (to !== own && who.roleOf(to) === 'device' && (names.nameOf(to) ?? to) === to)) {
      const advice = `If it replaces ${from}, join their histories with \`lattice device merge ${from} ${to}\`.`;
      throw new LatticeError('ACCOUNT_EXISTS', `There is already a device named ${to}. ${advice}`);
    }
    if (who.roleOf(to) === 'user') throw new LatticeError('ACCOUNT_EXISTS', `There is a user named ${to}.`);
    const hub = who.hubs.find((name) => to.startsWith(`${name}.`) && !`${own}.`.startsWith(`${name}.`));
    if (hub !== undefined)
      throw new LatticeError('USAGE', `Names that begin with "${hub}." belong to the devices of ${hub}.`);
    if (own !== to) notes.push(`The device needs no change: it keeps its login and its topics as ${own}.`);
    if (inherited) notes.push(`It gets the location that ${to} had: ${inherited}.`);
    const move = { kind: 'rename' as const, from, to, summary: `rename ${from} to ${to}` };
    const renamed = this.#naming(from, to);
    // A merged or removed device may still be mapped to the new name. It is renamed to `NAME-replaced`, so that the two devices' readings
    // do not mix if it reports again.
    if (names.ownName(to) !== to && from !== to) renamed.push(...this.#naming(to, this.#retiredName(to, devices)));
    return this.#start({ ...move, names: renamed }, dryRun, notes, who);
  }

  /** Gives `to` to each own name of the device `name`. */
  #naming(name: string, to: string): Move['names'] {
    return this.#options.names.ownNames(name).map((own) => [own, to]);
  }

  /** Whether two devices are one radio sensor as two receivers report it: their own names differ only in an account's prefix. */
  #isOneSensor(devices: string[], { hubs }: Requester): boolean {
    const { names, inputOf } = this.#options;
    const [one = [], other = []] = devices
      .map((device) => names.ownName(device))
      .map((own) => [own, ...hubs.flatMap((hub) => (own.startsWith(`${hub}.`) ? own.slice(hub.length + 1) : []))]);
    const isSame =
      one.some((id) => other.includes(id)) || one[0]?.endsWith(`.${other[0]}`) || other[0]?.endsWith(`.${one[0]}`);
    return isSame === true && devices.every((device) => hearsPassersBy(inputOf(device)));
  }

  #retiredName(name: string, devices: readonly string[]): string {
    for (let nth = 1; ; nth++) {
      const retired = `${name.slice(0, 50)}-replaced${nth > 1 ? `-${nth}` : ''}`;
      if (!devices.includes(retired) && !this.#options.names.isRenamed(retired)) return retired;
    }
  }

  async merge(
    old: string,
    { to: successor, keep, interleave, dryRun }: MergeRequest,
    who: Requester,
  ): Promise<MoveResponse> {
    const { config, names, calibrationsOf, isFlashed, liveDevices, nowMs } = this.#options;
    if (old === successor) throw new LatticeError('USAGE', 'Give two different devices.');
    const [from, to] = keep === 'new' ? [old, successor] : [successor, old];
    const resumed = this.#unfinished(from, to);
    if (resumed !== undefined) return resumed;
    const notes = this.#limits({ kind: 'merge' });
    const devices = await this.#devices([old, successor], who);
    this.#checkUnits(old, successor);
    const overlap = await this.#overlap(old, successor);
    if (overlap !== undefined) {
      const [start, end] = overlap.map((ms) => new Date(ms).toISOString());
      const both = `Both devices have history from ${start} to ${end}.`;
      const advice = `, or delete one's first with \`lattice data delete --device ${old} --from ${start}\``;
      if (!interleave)
        throw new LatticeError(
          'REFUSED_FOR_SAFETY',
          phrase`${both} Keep the readings of both with --interleave${{ advice }}.`,
        );
      notes.push(
        `${both} Their readings are mixed there. Where those have expired, the rollup with more readings is kept.`,
      );
    }
    const move = { kind: 'merge' as const, from, to, summary: `merge ${old} and ${successor} as ${to}` };
    if (this.#isOneSensor([old, successor], who)) {
      notes.push(`Both are one sensor, so the readings of each receiver continue under ${to}.`);
      const joined = [from, to].flatMap((name) => this.#naming(name, to));
      return this.#start({ ...move, names: joined }, dryRun, notes, who);
    }
    const dropped = calibrationsOf(old);
    if (dropped.length > 0)
      notes.push(`The calibration of ${old} does not apply to ${successor}: ${dropped.join('; ')}.`);
    const retired = keep === 'old' ? this.#retiredName(old, devices) : old;
    const own = names.ownName(old);
    const hasLogin = who.roleOf(own) === 'device' || (who.roleOf(own) === undefined && isFlashed(old));
    const isBehind = (device: string): boolean => names.ownName(device).startsWith(`${own}.`);
    // The devices of a trusted account have no prefix, so any of them may need its login.
    const sharer = config.trustedAccounts.includes(own)
      ? 'any device may report'
      : liveDevices().find(isBehind)?.concat(' reports');
    if (hasLogin && sharer === undefined) {
      Object.assign(move, { revokes: own });
      notes.push(`The login of the replaced sensor ${old} is revoked.`);
    } else {
      const kept = hasLogin ? ` Its login stays, because ${sharer} through it.` : '';
      notes.push(`If the replaced sensor reports again, it appears as ${retired}.${kept}`);
    }
    if (keep === 'new')
      return this.#start({ ...move, names: [], untilMs: Math.floor(nowMs()) + 1 }, dryRun, notes, who);
    const renamed = [...this.#naming(successor, old), ...this.#naming(old, retired)];
    return this.#start({ ...move, names: renamed }, dryRun, notes, who);
  }

  /** A merge converts nothing, so it would give one device's history the other's unit. */
  #checkUnits(old: string, successor: string): void {
    const units = new Map(Object.entries(this.#options.unitsOf(successor)));
    for (const [metric, unit] of Object.entries(this.#options.unitsOf(old))) {
      const other = units.get(metric) ?? unit;
      const scale = other === unit ? 1 : convertBetween(1, other, unit);
      if (scale === 1 || metricOf(metric)) continue;
      const offset = convertBetween(0, other, unit) ?? 0;
      const [name, set] = [shellQuote(metric), `--unit ${shellQuote(unit)}`];
      const factor =
        scale && `--scale ${Number((scale - offset).toPrecision(10))}${offset ? ` --offset ${offset}` : ''}`;
      const advice = factor
        ? `Convert its new readings with \`lattice metric set ${successor} ${name} ${factor} ${set}\`, delete its earlier ones with \`lattice data delete --device ${successor} --metric ${name}\`, and merge again.`
        : `If ${other} is wrong, correct it with \`lattice metric set ${successor} ${name} ${set}\`. Otherwise keep the devices apart.`;
      throw new LatticeError(
        'REFUSED_FOR_SAFETY',
        `${metric} is in ${unit} on ${old}, but in ${other} on ${successor}, and a merge converts nothing. ${advice}`,
      );
    }
  }

  async #start(
    given: Omit<Move, 'id' | 'atMs' | 'firstMs' | 'by'>,
    dryRun: boolean,
    notes: string[],
    who: Requester,
  ): Promise<MoveResponse> {
    const { config, log, nowMs, start } = this.#options;
    const firstMs = dryRun ? 0 : await this.#firstMsOf(given.from);
    const move = { ...given, firstMs, atMs: Math.floor(nowMs()), by: who.user };
    const add: AddMove = (atMs, replacement) =>
      log.add({ ...move, atMs: atMs ?? Math.floor(nowMs()) }, config.id, replacement);
    return { id: dryRun ? undefined : await who.audit(() => start(move, add)), notes, device: move.to };
  }

  /** The time of a device's first reading, or of an earlier rollup whose readings have expired. */
  async #firstMsOf(device: string): Promise<number> {
    const { config, store, nowMs } = this.#options;
    const where = ofDevice(config.site, device);
    let firstMs = (await endMsOf(store, where, 'ASC')) ?? Math.floor(nowMs());
    for (const level of await levelsIn(store, new AbortController().signal)) {
      const startMs = (await endMsOf(store, where, 'ASC', level)) ?? firstMs;
      if (startMs + ROLLUP_BUCKET_MS[level] <= firstMs) firstMs = startMs;
    }
    return firstMs;
  }

  /** A repeated request follows the move that is already in progress. */
  #unfinished(from: string, to: string): MoveResponse | undefined {
    const edit = this.#options.log.moving(from);
    return edit?.to === to ? { id: edit.id, notes: [], device: to } : undefined;
  }

  /** The devices that are live or have history. Throws ACCOUNT_NOT_FOUND unless the required ones exist. */
  async #devices(required: readonly string[], { roleOf }: Requester): Promise<string[]> {
    const { config, store, names, liveDevices, log } = this.#options;
    const devices = [...new Set([...liveDevices(), ...(await devicesIn(store, config.site))])];
    for (const name of required) {
      const [own, moving] = [names.ownName(name), log.moving(name)];
      const isRegistered = roleOf(own) === 'device' && (names.nameOf(own) ?? own) === name;
      if (moving !== undefined && moving.untilMs === undefined)
        throw new LatticeError('ACCOUNT_NOT_FOUND', `${name} is being moved to ${moving.to}.`);
      if (!devices.includes(name) && !isRegistered)
        throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no device named ${name}.${nearNames(name, devices)}`);
    }
    return devices;
  }

  /** The time in which both devices have history. It is compared by the finest kind of history that each end has. */
  async #overlap(old: string, successor: string): Promise<[number, number] | undefined> {
    const { config, store, inputOf } = this.#options;
    // After a rename, zigbee2mqtt repeats the last report, with its time, under the new name. That reading is no overlap.
    const isZigbee = inputOf(successor) === 'zigbee2mqtt';
    const since = isZigbee ? ` AND time >= ${(await this.#firstMsOf(successor)) + 1}ms` : '';
    const devices = [ofDevice(config.site, old), ofDevice(config.site, successor) + since];
    for (const policy of [undefined, ...(await levelsIn(store, new AbortController().signal))]) {
      const ends = (order: 'ASC' | 'DESC') =>
        Promise.all(devices.map(async (where) => (await endMsOf(store, where, order, policy)) ?? Number.NaN));
      const [startMs, endMs] = [Math.max(...(await ends('ASC'))), Math.min(...(await ends('DESC')))];
      // Rollups share the bucket in which one sensor replaced the other.
      if (policy === undefined ? startMs <= endMs : startMs < endMs) return [startMs, endMs];
    }
    return undefined;
  }

  /** Throws if the store cannot apply the edit, and returns a note for each copy that cannot. */
  #limits(edit: Parameters<typeof limitOf>[1]): string[] {
    const { store, copies } = this.#options.config;
    const limit = limitOf(store, edit);
    const advice = edit.kind === 'delete' ? '' : ' `lattice device set --label` changes the name that is shown.';
    if (limit !== undefined) throw new LatticeError('STORE_EXTERNAL', `${limit}. Nothing was changed.${advice}`);
    return copies.flatMap((copy) => {
      const [ofCopy, { editsItself }] = [limitOf(copy, edit), outputOf(copy)];
      const note = ofCopy ? `keeps its history as it is: ${ofCopy}` : editsItself && `follows ${editsItself}`;
      return note === undefined ? [] : `The copy at ${withoutLogin(copy.url)} ${note}.`;
    });
  }
}
