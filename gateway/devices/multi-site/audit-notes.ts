import type { Logger } from 'pino';
import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';
import { type AuditAuthor, auditedTransaction } from '../../cluster/audit-log/index.ts';
import type { Coordinator, KeyValue } from '../../cluster/coordination/index.ts';
import type { ChangeOperation } from '../../cluster/transactions/index.ts';
import { NOTES_PREFIX, SET_DESIRED, unchanged } from '../desired-config/index.ts';

/*
 * An outbox for auditing multi-site changes. Appending within the change would lock the audit log until all sites have voted. So
 * the change writes a note at each site, and that site's leader atomically replaces the note with an audit entry: exactly one for
 * each committed change.
 */

const noteSchema = z.object({
  /** The coordinating gateway. */
  from: z.object({ site: z.string(), gateway: z.string() }),
  by: z.string().exactOptional(),
  /** The changes at this site. */
  changes: z.array(z.record(z.string(), z.json())).min(1),
});
export type AuditNote = z.infer<typeof noteSchema>;

/** An audit entry is limited to 64 KiB. A larger note omits the settings, which the requesting site's audit log has. */
const NOTE_BYTES_MAX = 60 * 1024;
const POLL_MS = 1_000;
const NOTES_PER_LOOK = 50;
/** The timeout is short because shutdown waits for an append in progress. */
const APPEND_TIMEOUT_MS = 2_000;

export function leaveNote(id: string, note: AuditNote): ChangeOperation {
  const whole = JSON.stringify(note);
  const short = { ...note, changes: note.changes.map(({ settings: _, ...change }) => change) };
  const value = Buffer.byteLength(whole) <= NOTE_BYTES_MAX ? whole : JSON.stringify(short);
  return { op: 'put', key: `${NOTES_PREFIX}${id}`, value };
}

export interface AuditNotesOptions {
  group: Pick<Coordinator, 'get' | 'range' | 'transaction' | 'localRevision'>;
  author: AuditAuthor;
  clock: Clock;
  log: Logger;
}

/** Turns the outbox records of multi-site changes into audit entries. Runs on the leader; concurrent instances are safe. */
export class AuditNotes {
  readonly #options: AuditNotesOptions;
  #timer: Timer | undefined;
  #looking: Promise<void> = Promise.resolve();
  /** The last KV revision at which no change was waiting for its audit entry. Polls are skipped until the revision changes. */
  #emptyRevision = -1;
  #isStopped = false;

  constructor(options: AuditNotesOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer ??= repeat(this.#options.clock, POLL_MS, () => {
      if (this.#options.group.localRevision === this.#emptyRevision) return undefined;
      this.#looking = this.#look();
      return this.#looking;
    });
  }

  /** Idempotent. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#looking;
  }

  /** Never rejects; a failed note is retried in the next pass. */
  async #look(): Promise<void> {
    const { group, log } = this.#options;
    try {
      // Reads the local replica, which needs no network round trip. A stale read is harmless, since `#enter` commits only if the note is
      // still unchanged in the KV store.
      const options = { limit: NOTES_PER_LOOK, timeoutMs: APPEND_TIMEOUT_MS, consistency: 'serializable' } as const;
      const { keyValues, revision } = await group.range({ prefix: NOTES_PREFIX }, options);
      if (keyValues.length === 0) this.#emptyRevision = revision;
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
      { group, clock, author, appendTimeoutMs: APPEND_TIMEOUT_MS },
      { act: SET_DESIRED, details: note },
      // Requires the note to be unchanged, so that a deposed leader running concurrently cannot audit it twice.
      { compare: [unchanged(key, found)], operations: [removalOf(key)] },
    );
  }
}

const removalOf = (key: string) => ({ op: 'delete', range: { key } }) as const;

function noteIn({ value }: KeyValue): AuditNote | undefined {
  // Treats an oversized note as invalid, since it could never be appended and would block all later notes.
  if (Buffer.byteLength(value) > NOTE_BYTES_MAX) return undefined;
  return tryParseJson(value, noteSchema);
}
