import { randomBytes } from 'node:crypto';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { NOTES, type Note, noteSchema } from '../../../core/operations/notes.ts';
import { Collection, type CollectionDeps, type Declaration } from '../../collections/index.ts';

const NOTES_MAX = { device: 1_000, site: 5_000 };
const READ_TIMEOUT_MS = 2_000;

type Actor = Record<string, string>;

export const NOTE_RECORDS: Declaration<Note> = {
  name: 'note',
  prefix: 'lattice/notes/v1/devices/',
  head: 'lattice/notes/v1/head',
  schema: noteSchema,
  refs: (note) => [note],
  isKeyedByDevice: true,
  reused: (note) => ({ ...note, isFormer: true }),
  moveAct: 'note.move',
};

/** People's notes on the history of devices. */
export class Notes {
  readonly records: Collection<Note>;
  readonly #sinceMs: (device: string) => number;

  /** Notes written before `sinceMs` are about an earlier device of that name. */
  constructor(deps: CollectionDeps, sinceMs = (_device: string) => 0) {
    this.#sinceMs = sinceMs;
    this.records = new Collection(NOTE_RECORDS, deps);
  }

  /** Oldest first. Rejects without a quorum, so that a report never lacks a note silently. */
  async list(query: { device: string; fromMs?: number | undefined; toMs?: number | undefined }): Promise<Note[]> {
    const { device, fromMs = -Infinity, toMs = Infinity } = query;
    const notes = await this.all(`${device}/`);
    return notes.filter(({ atMs }) => atMs >= fromMs && atMs < toMs).sort((a, b) => a.atMs - b.atMs);
  }

  async all(under = ''): Promise<Note[]> {
    const { records } = await this.records.read({ timeoutMs: READ_TIMEOUT_MS }, under);
    return [...records].flatMap(([id, note]) => (id === `${note.device}/${note.id}` ? this.#marked(note) : []));
  }

  /** Throws USAGE at the limit. */
  add(given: Omit<Note, 'id' | 'by'>, actor: Actor): Promise<Note> {
    const note = { id: randomBytes(6).toString('hex'), ...given, by: actor['by'] ?? '' };
    const act = { act: NOTES.add.audit, details: { ...note, ...actor } };
    return this.records.change(`${note.device}/${note.id}`, act, async (_, draft) => {
      const all = [...(await draft.all()).values()];
      const own = all.filter((each) => each.device === note.device && !this.#marked(each).isFormer);
      if (all.length < NOTES_MAX.site && own.length < NOTES_MAX.device) return note;
      const limits = `A device can have ${NOTES_MAX.device} notes, and a site ${NOTES_MAX.site}.`;
      throw new LatticeError('USAGE', `${limits} Remove an old one first.`);
    });
  }

  /** Throws USAGE, alike for a note that does not exist and for one that is not allowed. */
  remove(id: string, isAllowed: (note: Note) => boolean, actor: Actor): Promise<Note> {
    return this.records.transact(async (draft) => {
      const [key, note] = [...(await draft.all())].find(([, each]) => each.id === id && isAllowed(each)) ?? [];
      if (!key || !note) throw new LatticeError('USAGE', 'This note does not exist, or is not yours to remove.');
      draft.act = { act: NOTES.remove.audit, details: { ...note, ...actor } };
      draft.set(key, undefined);
      return note;
    });
  }

  #marked(note: Note): Note {
    return note.createdAtMs < this.#sinceMs(note.device) ? { ...note, isFormer: true } : note;
  }
}
