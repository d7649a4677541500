import { randomBytes } from 'node:crypto';
import { tryParseJson } from '../../../core/bytes/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { NOTES, type Note, noteSchema } from '../../../core/operations/notes.ts';
import { type AuditLogOptions, auditedTransaction } from '../../cluster/audit-log/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';

const PREFIX = 'lattice/notes/v1/devices/';
/** Written with every change, so that a change that was checked against older notes fails and is tried again. */
const HEAD_KEY = 'lattice/notes/v1/head';
const NOTES_MAX = { device: 1_000, site: 5_000 };
const READ_TIMEOUT_MS = 2_000;
/** Keeps a transaction within etcd's limit of 128 operations. */
const BATCH_MAX = 40;

type Actor = Record<string, string>;
type Change = { removed?: Note[]; added?: Note[]; details: Record<string, string | number> };

const keyOf = ({ device, id }: Note): string => `${PREFIX}${device}/${id}`;

/** People's notes on the history of devices, in the KV store. Each change commits with its audit entry. */
export class Notes {
  readonly #log: AuditLogOptions & { group: Coordinator };

  constructor(log: AuditLogOptions & { group: Coordinator }) {
    this.#log = log;
  }

  /** Oldest first. Rejects without a quorum, so that a report never lacks a note silently. */
  async list(query: { device: string; fromMs?: number | undefined; toMs?: number | undefined }): Promise<Note[]> {
    const { device, fromMs = -Infinity, toMs = Infinity } = query;
    const notes = await this.#load(`${PREFIX}${device}/`);
    return notes.filter(({ atMs }) => atMs >= fromMs && atMs < toMs).sort((a, b) => a.atMs - b.atMs);
  }

  all(): Promise<Note[]> {
    return this.#load(PREFIX);
  }

  /** Throws USAGE at the limit. */
  async add(given: Omit<Note, 'id' | 'by'>, actor: Actor): Promise<Note> {
    const note = { id: randomBytes(6).toString('hex'), ...given, by: actor['by'] ?? '' };
    await this.#change(NOTES.add.audit, (all) => {
      if (all.length < NOTES_MAX.site && all.filter(({ device }) => device === note.device).length < NOTES_MAX.device)
        return { added: [note], details: { ...note, ...actor } };
      const limits = `A device can have ${NOTES_MAX.device} notes, and a site ${NOTES_MAX.site}.`;
      throw new LatticeError('USAGE', `${limits} Remove an old one first.`);
    });
    return note;
  }

  /** Throws USAGE, alike for a note that does not exist and for one that is not allowed. */
  async remove(id: string, isAllowed: (note: Note) => boolean, actor: Actor): Promise<Note> {
    const change = await this.#change(NOTES.remove.audit, (all) => {
      const note = all.find((each) => each.id === id && isAllowed(each));
      if (note === undefined) throw new LatticeError('USAGE', 'This note does not exist, or is not yours to remove.');
      return { removed: [note], details: { ...note, ...actor } };
    });
    return change?.removed?.[0] as Note;
  }

  /** Idempotent. */
  async moveDevice(from: string, to: string): Promise<void> {
    const batchOf = (all: Note[]): Change | undefined => {
      const removed = all.filter(({ device }) => device === from).slice(0, BATCH_MAX);
      const added = removed.map((note) => ({ ...note, device: to }));
      return removed[0] && { removed, added, details: { ids: removed.map(({ id }) => id).join() } };
    };
    while (from !== to && (await this.#change('note.move', batchOf)));
  }

  async #change(act: string, plan: (all: Note[]) => Change | undefined): Promise<Change | undefined> {
    for (;;) {
      const head = await this.#log.group.get(HEAD_KEY, { timeoutMs: READ_TIMEOUT_MS });
      const change = plan(await this.#load(PREFIX));
      if (change === undefined) return undefined;
      const { removed = [], added = [], details } = change;
      const compare = [{ key: HEAD_KEY, target: 'modRevision', op: '=', value: head?.modRevision ?? 0 } as const];
      const operations = [
        ...removed.map((note) => ({ op: 'delete', range: { key: keyOf(note) } }) as const),
        ...added.map((note) => ({ op: 'put', key: keyOf(note), value: JSON.stringify(note) }) as const),
        { op: 'put', key: HEAD_KEY, value: '' } as const,
      ];
      if ((await auditedTransaction(this.#log, { act, details }, { compare, operations })).succeeded) return change;
    }
  }

  async #load(prefix: string): Promise<Note[]> {
    const { keyValues } = await this.#log.group.range({ prefix }, { timeoutMs: READ_TIMEOUT_MS });
    return keyValues.flatMap(({ key, value }) => {
      const note = tryParseJson(value, noteSchema);
      return note && keyOf(note) === key ? note : [];
    });
  }
}
