import type { z } from 'zod';
import { LatticeError } from '../../core/base/errors/index.ts';
import { serial } from '../../core/base/structures/serial.ts';
import { ALL_TIME, matchesPattern } from '../../core/history/index.ts';
import type { deletionSchema, moveSchema } from '../../core/operations/edits.ts';
import type { Retiming } from '../../core/operations/readings-back.ts';
import type { Place, SharedState, StateValue } from '../cluster/crdt/index.ts';
import type { EraTimes } from '../pipeline/edit-filter.ts';

/*
 * The site's deletions, renames and merges, in one CRDT document: every gateway has them at startup, even without a quorum. A leaf
 * holds an edit, the leader's status of it, a gateway's report, a merge's Replacement, or a Retiming. See docs/design/edits.md.
 */
const COLLECTION = 'edit';
const [EDIT, STATUS, REPORT, REPLACEMENT, RETIMINGS] = ['=e.', '=s.', '=g.', '=r.', '=t.'];
/** Finished deletions beyond this number are forgotten. Moves are kept, since they decide the devices' names. */
const DELETIONS_KEPT = 500;
const RETIMINGS_KEPT = 400;
const EDITS_MAX = 5_000;
const TIMEOUT_MS = { disk: 10_000, peers: 5_000 };

export type Deletion = z.output<typeof deletionSchema>;
export type Move = z.output<typeof moveSchema>;

export interface FieldChanges {
  /** The old sensor's fields for which its successor has no value, except those marked optional. */
  lost: string[];
  /** The quantities, such as temperature, that those fields measured and no field of the successor does. */
  lostQuantities: string[];
  /** The successor's fields that have a value. */
  present: string[];
}

/**
 * Describes a sensor that was replaced by merging it with a new one. The merge overwrites the old sensor's latest values, so this record is
 * kept until alerts and automations have handled the replacement.
 */
export interface Replacement {
  /** Its name before the merge. */
  device: string;
  /** The name in the old sensor's MQTT topics, which a rename does not change. */
  ownName: string;
  /** How the new sensor's fields differ from the old one's. Absent if the old sensor had already been removed, or had never reported. */
  fields?: FieldChanges | undefined;
}

export type Edit = Deletion | Move;

export interface EditStatus {
  state: 'running' | 'waiting' | 'done';
  /** How often the edit has been applied to one or more stores. */
  passes: number;
  /** Whether a move's label, settings and rules have followed. */
  isFollowed?: boolean;
  /** The stores, by index, in which a move has begun. */
  startedIn?: number[];
  /** The driver of the site's store when the edit finished. */
  driver?: string | undefined;
  progress?: string;
  waitingFor: string[];
}

/** By edit: the stores, by index, that still lack readings which a gateway had buffered when it learned of the edit. */
export type Report = Record<string, number[]>;

/** The ids of the edits that had finished when these CRDT entries were saved. */
export function finishedEdits(site: string, entries: readonly (Place & { value: unknown })[]): Set<string> {
  const own = entries.filter(
    ({ collection, key, leaf }) => collection === COLLECTION && key === site && leaf.startsWith(STATUS),
  );
  return new Set(
    own.flatMap(({ leaf, value }) => ((value as EditStatus)?.state === 'done' ? leaf.slice(STATUS.length) : [])),
  );
}

export class EditLog {
  /** Must not read the log at once. */
  onChange: () => void = () => {};
  eraTimes: ((atMs: number) => EraTimes) | undefined;
  /**
   * Runs edits of stored readings and rollup queries one at a time. Otherwise a rollup computed before an edit could be written after it,
   * and bring the old data back.
   */
  readonly inTurn = serial();
  readonly #site: string;
  #shared: SharedState | undefined;
  #edits: Edit[] | undefined;

  constructor(site: string) {
    this.#site = site;
  }

  /** Opens a site's edit log from the CRDT state. Undefined if the site has no edit log. */
  static find(site: string, shared: SharedState): EditLog | undefined {
    const log = shared.state.doc(COLLECTION, site) && new EditLog(site);
    log?.open(shared);
    return log;
  }

  /** Calls back when an edit is added or forgotten. The listener must not read the log at once. */
  onEdit(listener: () => void): void {
    this.#shared?.state.onChange(({ collection, key, leaf }) => {
      if (collection === COLLECTION && key === this.#site && leaf.startsWith(EDIT)) listener();
    });
  }

  /** The log is empty until this call. */
  open(shared: SharedState): void {
    this.#shared = shared;
    this.#edits = undefined;
    shared.state.onChange(({ collection, key, leaf }) => {
      if (collection !== COLLECTION || key !== this.#site) return;
      if (leaf.startsWith(EDIT)) this.#edits = undefined;
      this.onChange();
    });
  }

  /** Oldest first. The array is replaced when an edit is added. */
  get edits(): readonly Edit[] {
    this.#edits ??= [...(this.#shared?.state.doc(COLLECTION, this.#site)?.leaves() ?? [])]
      .flatMap(({ leaf, value }) => (leaf.startsWith(EDIT) && value ? [value as unknown as Edit] : []))
      .sort((one, other) => (one.id < other.id ? -1 : 1));
    return this.#edits;
  }

  get unfinished(): Edit[] {
    return this.edits.filter(({ id }) => this.statusOf(id).state !== 'done');
  }

  /** The unfinished edit that may still delete or move points under a name. */
  removing(device: string): Edit | undefined {
    const isSource = (edit: Edit): boolean =>
      edit.kind === 'delete' ? edit.devices.some((pattern) => matchesPattern(pattern, device)) : edit.from === device;
    return this.unfinished.find(isSource);
  }

  /** The unfinished move that takes a name's history away, unless a later one has given the name to another device. */
  moving(device: string): Move | undefined {
    const last = this.unfinished.findLast((edit) => edit.kind !== 'delete' && [edit.from, edit.to].includes(device));
    return last?.kind !== 'delete' && last?.from === device ? last : undefined;
  }

  /** The time from which a name's points in a store belong to a later move, so that the edit must leave them alone. */
  limitMsOf(edit: Edit, device: string, store: number): number {
    const limits = this.edits.map((move) => {
      if (move.kind === 'delete' || move.id <= edit.id || move.to !== device) return ALL_TIME.toMs;
      if (this.statusOf(move.id).startedIn?.includes(store)) return Math.min(move.firstMs, move.atMs);
      return move.atMs;
    });
    return Math.min(ALL_TIME.toMs, ...limits);
  }

  /** Resolves once a new leader would know it too. */
  async markStarted(id: string, stores: readonly number[]): Promise<void> {
    const { startedIn = [] } = this.statusOf(id);
    if (stores.every((store) => startedIn.includes(store))) return;
    this.setStatus(id, { startedIn: [...new Set([...startedIn, ...stores])] });
    await this.#durable();
  }

  statusOf(id: string): EditStatus {
    return this.#get<EditStatus>(STATUS + id) ?? { state: 'running', passes: 0, waitingFor: [] };
  }

  setStatus(id: string, change: Partial<EditStatus>): void {
    this.#set(STATUS + id, { ...this.statusOf(id), ...change });
  }

  replacementOf(id: string): Replacement | undefined {
    return this.#get(REPLACEMENT + id);
  }

  forgetReplacement(id: string): void {
    this.#set(REPLACEMENT + id);
  }

  reportOf(gateway: string): Report {
    return this.#get<Report>(REPORT + gateway) ?? {};
  }

  setReport(gateway: string, report: Report): void {
    this.#set(REPORT + gateway, Object.keys(report).length === 0 ? undefined : report);
  }

  /** The clock corrections. One that was not noted is known only from the edits that followed it. */
  get retimings(): Retiming[] {
    const noted = this.#retimings().map(([, one]) => one);
    const offsets = new Map(
      this.edits.flatMap(({ eras = {}, atMs }) => Object.values(eras).map(([, ms]) => [ms, atMs] as const)),
    );
    for (const { offsetMs } of noted) offsets.delete(offsetMs);
    return [...noted, ...[...offsets].flatMap(([offsetMs, toMs]) => (offsetMs ? { ...ALL_TIME, offsetMs, toMs } : []))];
  }

  noteRetiming(gateway: string, next: Retiming): void {
    const leaf = `${RETIMINGS}${gateway}.${next.offsetMs}`;
    const { fromMs, toMs } = this.#get<Retiming>(leaf) ?? next;
    for (const [old] of this.#retimings().slice(RETIMINGS_KEPT)) this.#set(old);
    this.#set(leaf, { ...next, fromMs: Math.min(fromMs, next.fromMs), toMs: Math.max(toMs, next.toMs) });
  }

  #retimings(): (readonly [leaf: string, Retiming])[] {
    return [...(this.#shared?.state.doc(COLLECTION, this.#site)?.leaves() ?? [])]
      .flatMap(({ leaf, value }) =>
        leaf.startsWith(RETIMINGS) && value ? [[leaf, value as unknown as Retiming] as const] : [],
      )
      .sort(([, one], [, other]) => other.toMs - one.toMs);
  }

  /** Adds an edit at once, and resolves with its id when it is durable. Throws STATE_FULL, STATE_BEHIND. */
  async add(
    edit: Omit<Deletion, 'id'> | Omit<Move, 'id'>,
    gateway: string,
    replacement?: Replacement,
  ): Promise<string> {
    const finished = this.edits.filter(({ kind, id }) => kind === 'delete' && this.statusOf(id).state === 'done');
    for (const { id } of finished.slice(0, -DELETIONS_KEPT)) for (const leaf of [EDIT, STATUS]) this.#set(leaf + id);
    if (this.edits.length >= EDITS_MAX)
      throw new LatticeError('STATE_FULL', `A site keeps at most ${EDITS_MAX} edits.`);
    // Ids order the edits, also after the clock was set back.
    const number = Math.max(edit.atMs, Number.parseInt(this.edits.at(-1)?.id ?? '0', 10) + 1);
    const id = `${String(number).padStart(14, '0')}-${gateway}`;
    this.#set(REPLACEMENT + id, replacement);
    this.#set(EDIT + id, { ...edit, id, eras: this.eraTimes?.(edit.atMs) });
    await this.#durable();
    return id;
  }

  async #durable(): Promise<void> {
    await this.#shared?.flushed(TIMEOUT_MS.disk);
    await this.#shared?.replicated(TIMEOUT_MS.peers).catch(() => {});
  }

  #get<T>(leaf: string): T | undefined {
    return this.#shared?.state.leaf({ collection: COLLECTION, key: this.#site, leaf })?.value as T | undefined;
  }

  #set(leaf: string, value?: object): void {
    const text = JSON.stringify(value);
    if (text === JSON.stringify(this.#get(leaf))) return;
    this.#shared?.write({ collection: COLLECTION, key: this.#site, leaf }, text && (JSON.parse(text) as StateValue));
  }
}
