import { hash as digest } from 'node:crypto';
import { codeOf, LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { assertRoom, freeBytesOf, keepBytesFor } from '../../../../core/base/files/index.ts';
import { type Serial, serial } from '../../../../core/base/structures/index.ts';
import { DAY_MS, delay, HOUR_MS, inBuckets, type Span, union } from '../../../../core/base/time/index.ts';
import { outputOf } from '../../../../core/clients/store-client/index.ts';
import { msOf } from '../../../../core/history/index.ts';
import { byKey, hashOf, keyOf } from '../../../../core/hub/history.ts';
import { printable } from '../../../../core/hub/readings.ts';
import { QUOTA_DEFAULTS } from '../../../../core/operations/hub.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { auditLogOf } from '../../../api/index.ts';
import { auditedTransaction } from '../../../cluster/audit-log/index.ts';
import type { Finding, Needs } from '../../../wiring/index.ts';
import type { Guard } from '../readings/guard.ts';
import type { Sender } from '../receiver.ts';
import {
  conflicts,
  type Edit,
  extentOf,
  hourKey,
  hourOf,
  instantOf,
  named,
  pagesOfEdit,
  rollupPages,
  storedAt,
} from './pages.ts';
import { concerns, type Deletion, deviceOf, fewNames, includes, KEEP_MS, type Records } from './records.ts';
import { checksumOf, encodePage, type Page, type PageRef, type Vault } from './vault.ts';

/** Readings younger than this are written without first looking up and copying the values that they overwrite. */
const LIVE_MS = 600_000;
/** The room for copies of a site's deleted readings, in bytes for each value of its daily quota. */
const BYTES_PER_VALUE = 100;

/**
 * Before a connected site deletes or overwrites values on the hub, copies them for an undo, and records the change in the audit log. Also
 * stops the site from removing values again that an undo has restored.
 */
export class Keeper {
  /** By site: the error that prevented the last undo copy. The site's deletion or overwrite waits until the copy succeeds. */
  readonly faults = new Map<string, { finding: Finding; atMs: number }>();
  readonly #site: Needs<'admin' | 'store'>;
  readonly #records: Records;
  readonly #vault: Vault;
  readonly #signal: AbortSignal;
  readonly #queues = new Map<string, Serial>();

  constructor(site: Needs<'admin' | 'store'>, records: Records, vault: Vault, signal: AbortSignal) {
    [this.#site, this.#records, this.#vault, this.#signal] = [site, records, vault, signal];
  }

  readonly guardOf = (from: Sender): Guard => ({
    beforeEdit: (id, edit, signal) => this.#inTurn(from, () => this.#beforeEdit(from, hashOf(id), edit, signal)),
    expectList: (id, devices, range) => {
      const about = { kind: 'delete', edit: hashOf(id), devices: fewNames(devices) } as const;
      if (!this.#records.undone(from.site).some(({ edit }) => edit === about.edit))
        this.#records.update(this.#open(from, about.edit, about), { range });
    },
    beforeWrite: (points, onRead) => this.#beforeWrite(from, points, onRead),
    beforeRemove: async (points) => {
      const undone = this.#records.undone(from.site);
      const gone = points.filter((point) => !undone.some((one) => includes(one, point)));
      const sinceMs = this.#site.clock.wallMs() - DAY_MS;
      const listing = this.#records
        .of(from.site)
        .filter(({ state, range, atMs }) => state === 'kept' && range && atMs > sinceMs);
      const causeOf = (point: Point) =>
        listing.findLast((one) => includes({ ...one, spans: [one.range as Span] }, point));
      for (const [cause, own] of Map.groupBy(gone, causeOf)) await this.#keepCorrection(from, own, [], cause?.id);
      return gone;
    },
    shared: () =>
      inBuckets(
        this.#records.undone(from.site).flatMap(({ spans }) => spans),
        HOUR_MS,
      ),
  });

  /** Call before a site overwrites its prices, limits, notes or descriptions. Returns the deletion id to keep the old versions under. */
  readonly openForRecords = (from: Sender): string => {
    const deletion = this.#openHourly(from, 'records');
    if (!deletion.isKept) this.audit(deletion).catch(() => {});
    this.#records.update(deletion, { isKept: true, expiresMs: Math.floor(this.#site.clock.wallMs()) + KEEP_MS });
    return deletion.id;
  };

  /**
   * Writes a deletion's audit entry. If more readings may still be added to the deletion, the entry omits their number, and the hourly
   * sweep writes another entry with the total.
   */
  async audit(deletion: Deletion, isSweep = false): Promise<void> {
    const [log, { id, site: name, kind, devices, to, readings, range, audited }] = [
      auditLogOf(this.#site.admin),
      deletion,
    ];
    const total = isSweep || (kind !== 'correction' && !range) ? readings : 'open';
    if (audited === total) return;
    const details = {
      name,
      id,
      kind,
      devices: devices.join().slice(0, 500),
      ...(to && { to }),
      ...(total !== 'open' && { readings }),
    };
    if ((await auditedTransaction(log, { act: 'hub.deletion', details })).succeeded)
      this.#records.update(deletion, { audited: total });
  }

  async #beforeEdit(from: Sender, editHash: number, edit: Edit, signal: AbortSignal): Promise<boolean> {
    const [records, vault, { site }] = [this.#records, this.#vault, from];
    if (records.undone(site).some((one) => one.edit === editHash)) return false;
    const about = edit.kind === 'delete' ? { devices: fewNames(edit.devices) } : { devices: [edit.from], to: edit.to };
    // A retry must get the same deletion id. If the end (`atMs`) of a rename or merge is in the future, it differs on each attempt, so it
    // is left out of the id.
    const previous = records.of(site).findLast((one) => one.edit !== undefined && one.edit !== editHash);
    const identity = [previous?.id, editHash, edit.atMs > this.#site.clock.wallMs() ? { ...edit, atMs: 'now' } : edit];
    const deletion = this.#open(from, edit.kind === 'delete' ? editHash : identity, {
      kind: edit.kind,
      edit: editHash,
      ...about,
    });
    // A retry does not copy the rollups again, since the first attempt may already have changed them.
    const [{ parts = [] }, part] = [deletion, edit.fromMs ?? 0];
    const isRetry = parts.includes(part) && (await vault.list(deletion)).length > 0;
    const expiringMs = isRetry ? undefined : await vault.archive.floorMs(this.#site.clock.wallMs() + KEEP_MS);
    for (const one of records.of(site))
      if (edit.kind !== 'delete' && concerns(one, edit.from))
        records.update(one, { names: fewNames([...one.names, edit.to]) });
    await this.#keep(from, deletion, pagesOfEdit(vault, site, edit, expiringMs), signal);
    records.update(deletion, { parts: [...new Set([...parts, part])] });
    await records.saved();
    await this.audit(deletion);
    return true;
  }

  async #beforeWrite(from: Sender, points: Point[], onRead: (readings: number) => void): Promise<Point[]> {
    const [{ archive }, undone, nowMs] = [this.#vault, this.#records.undone(from.site), this.#site.clock.wallMs()];
    const undoneAt = (point: Point): Deletion[] => undone.filter((one) => includes(one, point));
    const late = points.filter((point) => msOf(point) < nowMs - LIVE_MS || undoneAt(point).length > 0);
    if (late.length === 0) return points;
    // Maps a point to its names before any undone rename or merge, to detect duplicates: the site still sends it under the new name.
    const originsOf = (point: Point): Point[] =>
      undoneAt(point).flatMap(({ to, devices: [name = ''] }) =>
        to && name !== deviceOf(point) ? named(point, name) : [],
      );
    const stored = await storedAt(archive, [...late, ...late.flatMap(originsOf)], { onRead });
    const isNumeric = Boolean(archive.victoria);
    const [held, byMs] = [byKey(stored, isNumeric), byKey(stored, true)];
    const expired = new Set((await this.#hoursExpiredAt(nowMs, late)).map(hourKey));
    const [dropped, before, added] = [new Set<Point>(), new Set<Point>(), [] as Point[]];
    for (const point of late) {
      const own = held.get(keyOf(point, isNumeric)) ?? [];
      // A write into an hour whose raw readings have expired also counts as an overwrite, since it may replace that hour's rollup.
      const replaces = own.length > 0 ? conflicts(own, [point], isNumeric) : expired.has(hourKey(point));
      const isDouble = originsOf(point).some((one) => byMs.has(keyOf(one, true)));
      if (isDouble || (replaces && undoneAt(point).length > 0)) dropped.add(point);
      else if (replaces && own.length === 0) added.push({ ...point, fields: {} });
      else if (replaces) for (const one of own) before.add(one);
    }
    await this.#keepCorrection(from, [...before], added);
    return points.filter((point) => !dropped.has(point));
  }

  /** The points' hourly rollups whose readings have begun to expire by `atMs`. */
  async #hoursExpiredAt(atMs: number, points: Point[]): Promise<Point[]> {
    const floorMs = await this.#vault.archive.floorMs(atMs);
    const old = points.filter((point) => hourOf(point)[0] < floorMs);
    return old.length > 0 && (await this.#vault.levels()).length > 0
      ? storedAt(this.#vault.archive, old, { spanOf: hourOf, policy: '1h' })
      : [];
  }

  /**
   * Saves an undo copy for single readings that a site overwrites or removes. The copy joins the deletion with the id `cause`, if the
   * removal is part of one, and otherwise the site's current hourly record of corrections.
   */
  async #keepCorrection(from: Sender, before: Point[], added: Point[], cause?: string): Promise<void> {
    const [points, { archive }, nowMs] = [[...before, ...added], this.#vault, this.#site.clock.wallMs()];
    if (points.length === 0) return;
    const [hours, replaced] = [await this.#hoursExpiredAt(nowMs + KEEP_MS, points), new Set(added.map(hourKey))];
    async function* pages(): AsyncGenerator<Page> {
      yield { before, added };
      for (const [isBacked, own] of Map.groupBy(hours, (hour) => !replaced.has(hourKey(hour))))
        yield* rollupPages(archive, own, isBacked);
      yield { policy: '1h', before: [], added: hours.filter((hour) => replaced.has(hourKey(hour))) };
    }
    await this.#inTurn(from, async () => {
      const deletion =
        this.#records.of(from.site).find(({ id }) => id === cause) ?? this.#openHourly(from, 'correction');
      const [devices, isFirst] = [fewNames([...deletion.devices, ...points.map(deviceOf)]), !deletion.isKept];
      if (deletion.kind === 'correction') this.#records.update(deletion, { devices, names: devices });
      await this.#keep(from, deletion, pages(), this.#signal);
      // Not awaited, since the audit log needs a quorum and readings must not wait for one. The hourly sweep retries a failure.
      if (isFirst) this.audit(deletion).catch(() => {});
    });
  }

  /**
   * Returns the deletion record that collects a site's changes of this kind for up to an hour, opening one if needed. A delete, rename or
   * merge closes a `correction` record early, so that the changes before and after it can be undone in order.
   */
  #openHourly(from: Sender, kind: 'correction' | 'records'): Deletion {
    const nowMs = this.#site.clock.wallMs();
    const last = this.#records.of(from.site).findLast((one) => (one.kind === 'records') === (kind === 'records'));
    const isOpen = last?.kind === kind && last.state === 'kept' && last.atMs > nowMs - HOUR_MS;
    return isOpen ? last : this.#open(from, [kind, nowMs, last?.id], { kind, devices: [] });
  }

  #open(
    { site, quota }: Sender,
    identity: unknown,
    about: Pick<Deletion, 'kind' | 'devices' | 'to' | 'edit'>,
  ): Deletion {
    const id = digest('sha256', JSON.stringify([site, identity])).slice(0, 16);
    const all = this.#records.of(site).filter(({ isExpired }) => !isExpired);
    const known = all.find((one) => one.id === id);
    if (known) return known;
    // Limits the number of undoable changes kept per site. The kind `records` (changes to prices, limits, notes or descriptions) is exempt:
    // refusing it would hold up the site's alerts, and all such changes within an hour share one entry.
    if (about.kind !== 'records' && all.length >= Math.max(QUOTA_DEFAULTS.seriesMax, quota.seriesMax ?? 0))
      throw new LatticeError(
        'HUB_OVER_QUOTA',
        `The hub keeps ${all.length} deletions of ${site}, the limit for its --series-max.`,
      );
    const atMs = Math.max(Math.floor(this.#site.clock.wallMs()), (all.at(-1)?.atMs ?? 0) + 1);
    const empty = { readings: 0, rollups: 0, bytes: 0, spans: [], expiresMs: atMs + KEEP_MS };
    const deletion: Deletion = { ...about, ...empty, id, site, atMs, names: about.devices, state: 'kept' };
    this.#records.update(deletion, deletion);
    return deletion;
  }

  /** Saves `pages`, the batches of points needed to undo `deletion`. Resolves once they are durable and have been read back. */
  async #keep(from: Sender, deletion: Deletion, pages: AsyncIterable<Page>, signal: AbortSignal): Promise<void> {
    const [{ clock, store }, vault] = [this.#site, this.#vault];
    const [known, volatile] = [await vault.list(deletion), await store.volatility?.check(signal)];
    const refs: PageRef[] = [];
    for await (const page of pages) {
      signal.throwIfAborted();
      const { policy, before, added = [] } = page;
      if (before.length + added.length === 0) continue;
      const text = await encodePage(page, this.#site.config);
      const hash = checksumOf(text);
      const same = known.find((ref) => ref.hash === hash);
      const ref = same ?? {
        policy,
        hash,
        atMs: Math.max(Math.floor(clock.wallMs()), ((refs.at(-1) ?? known[0])?.atMs ?? 0) + 1),
      };
      refs.push(ref);
      const extent = extentOf([...before, ...added].map(policy ? hourOf : instantOf));
      this.#records.update(deletion, {
        spans: union(deletion.spans, [extent], 16),
        expiresMs: Math.floor(clock.wallMs()) + KEEP_MS,
      });
      if (same && (await vault.get(deletion, same))) continue;
      await this.#assertRoom(from, text.length);
      await vault.put(deletion, ref, text);
      const counter = policy ? 'rollups' : 'readings';
      if (!same)
        this.#records.update(deletion, {
          bytes: deletion.bytes + text.length,
          [counter]: deletion[counter] + before.length,
        });
    }
    if (volatile && refs.length > 0) await delay(clock, volatile.flushMs, signal);
    let isKept = (await store.volatility?.check(signal))?.generation === volatile?.generation;
    for (const ref of refs) isKept &&= (await vault.get(deletion, ref)) !== undefined;
    if (!isKept) throw new LatticeError('STORE_REJECTED', 'The store did not keep the copy.');
    this.#records.update(deletion, { isKept });
    await this.#records.saved();
    signal.throwIfAborted();
  }

  async #assertRoom({ site, quota }: Sender, bytes: number): Promise<void> {
    const { store, dataDir, buffer } = this.#site.config;
    const max = BYTES_PER_VALUE * (quota.valuesPerDayMax ?? QUOTA_DEFAULTS.valuesPerDayMax);
    if (this.#records.of(site).reduce((sum, one) => sum + one.bytes, bytes) > max)
      throw new LatticeError(
        'HUB_OVER_QUOTA',
        `The deletions of ${site} exceed ${max} bytes, the limit for its --values-per-day-max.`,
      );
    if (outputOf(store).isEmbedded)
      assertRoom('the hub', await freeBytesOf(dataDir), bytes, keepBytesFor(buffer.freeBytesMin));
  }

  #inTurn<T>({ site }: Sender, work: () => Promise<T>): Promise<T> {
    const done = this.#queues.getOrInsertComputed(site, serial)(work);
    const note = (error: unknown) => {
      const finding = findingOf(
        codeOf(error),
        { aspect: 'hub-deletion', site },
        { cause: printable(messageOf(error)) },
      );
      this.faults.set(site, { finding, atMs: this.#site.clock.monotonicMs() });
    };
    done.then(() => this.faults.delete(site), note);
    return done;
  }
}
