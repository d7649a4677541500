import type { Logger } from 'pino';
import { z } from 'zod';
import { tryParseJson } from '../../../core/bytes/index.ts';
import { codeOf, messageOf } from '../../../core/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import { type AuditAuthor, auditedTransaction } from '../../cluster/audit-log/index.ts';
import type { Coordinator, KeyValue } from '../../cluster/coordination/index.ts';
import type { ChangeOperation } from '../../cluster/transactions/index.ts';
import { NOTES_PREFIX, SET_DESIRED, unchanged } from '../desired-config/index.ts';

/*
 * How a change over several sites comes into the ledger of each. An entry as a part of the change would hold the ledger until all sites have
 * voted. So the change leaves a note at each site, in the same transaction as what it changes, and the site's leader makes an entry of the note
 * and takes it away, again in one: there is one entry for each change that was made, and none for one that was not.
 */

const noteSchema = z.object({
  /** Who has made the change. */
  from: z.object({ site: z.string(), gateway: z.string() }),
  /** Who has asked for it. */
  by: z.string().exactOptional(),
  /** At this site. */
  changes: z.array(z.record(z.string(), z.json())).min(1),
});
export type AuditNote = z.infer<typeof noteSchema>;

/** An entry takes 64 KiB. Beyond this the settings are left out: the ledger of the site that asked has them. */
const NOTE_BYTES_MAX = 60 * 1024;
const LOOK_MS = 1_000;
const NOTES_PER_LOOK = 50;
/** A gateway that stops waits for it. */
const ENTER_WITHIN_MS = 2_000;

export function leaveNote(id: string, note: AuditNote): ChangeOperation {
  const whole = JSON.stringify(note);
  const short = { ...note, changes: note.changes.map(({ settings: _, ...change }) => change) };
  const value = Buffer.byteLength(whole) <= NOTE_BYTES_MAX ? whole : JSON.stringify(short);
  return { op: 'put', key: `${NOTES_PREFIX}${id}`, value };
}

export interface AuditNotesOptions {
  group: Pick<Coordinator, 'get' | 'range' | 'transaction'>;
  author: AuditAuthor;
  clock: Clock;
  log: Logger;
}

/** Makes entries of the notes at a site. Its leader runs it; any number may at once. */
export class AuditNotes {
  readonly #options: AuditNotesOptions;
  #timer: Timer | undefined;
  #looking: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(options: AuditNotesOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer ??= repeat(this.#options.clock, LOOK_MS, () => {
      this.#looking = this.#look();
      return this.#looking;
    });
  }

  /** Safe twice. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#looking;
  }

  /** Never rejects: what cannot be entered now is looked at again. */
  async #look(): Promise<void> {
    const { group, log } = this.#options;
    try {
      const options = { limit: NOTES_PER_LOOK, timeoutMs: ENTER_WITHIN_MS };
      const { keyValues } = await group.range({ prefix: NOTES_PREFIX }, options);
      for (const found of keyValues) {
        if (this.#isStopped) return;
        await this.#enter(found);
      }
    } catch (error) {
      log.debug(
        { code: codeOf(error), reason: messageOf(error) },
        'cross-site change not yet recorded in the audit log',
      );
    }
  }

  async #enter(found: KeyValue): Promise<void> {
    const { group, author, clock, log } = this.#options;
    const { key } = found;
    const note = noteIn(found);
    if (note === undefined) {
      log.error({ key }, 'deleting an invalid audit note from another site');
      await group.transaction({ compare: [unchanged(key, found)], success: [removalOf(key)], failure: [] });
      return;
    }
    await auditedTransaction(
      { group, clock, author, appendTimeoutMs: ENTER_WITHIN_MS },
      { act: SET_DESIRED, details: note },
      // Another gateway that thinks it leads may have been first.
      { compare: [unchanged(key, found)], operations: [removalOf(key)] },
    );
  }
}

const removalOf = (key: string) => ({ op: 'delete', range: { key } }) as const;

function noteIn({ value }: KeyValue): AuditNote | undefined {
  // No entry takes it, and those behind it would wait for ever.
  if (Buffer.byteLength(value) > NOTE_BYTES_MAX) return undefined;
  return tryParseJson(value, noteSchema);
}
