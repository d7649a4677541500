import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import { serial } from '../../../../core/base/structures/index.ts';
import type { Span } from '../../../../core/base/time/index.ts';
import { ALL_TIME } from '../../../../core/history/index.ts';
import { type AuditEntry, auditLogLines, lossesOf } from '../../../cluster/audit-log/index.ts';
import type { Coordinator } from '../../../cluster/coordination/index.ts';
import type { Edit } from '../../../edits/index.ts';
import { CLOCK_STEP_MS, dependsOnFacts, type Rule } from '../core/index.ts';
import { type Details, replay } from './replay.ts';

type Entry = { sequence: number; atMs: number; change: { act: string; details: Details } | false };
const REPLAYED = /^(?:alert\.(?:add|edit|remove|silence|unsilence)|device\.set)$/;
/** The audit log actions that a device's monthly report (docs/records.md) lists, besides calibrations that were sent to the device. */
const LISTED = /^(?:metric\.|device\.merge|data\.delete|alert\.ack|fleet\.desired\.set\.failed)/;

/** Caches the audit log entries that the devices' monthly reports need. Each call fetches only the entries added since the last one. */
export class RuleLog {
  readonly #inTurn = serial();
  #entries: Entry[] = [];
  #acts: AuditEntry[] = [];
  #hash: string | undefined;

  /** Rebuilds the rules' history. `lost` lists the periods that are missing from the audit log. Rejects with the KV store's error. */
  past(group: Pick<Coordinator, 'range'>, present: Rule[], edits: readonly Edit[], nowMs: number) {
    return this.#inTurn(async () => {
      await this.#catchUp(group);
      const [entries, losses, unknown, lost] = [this.#entries, await lossesOf(group), [] as Span[], [] as Span[]];
      const damagedMs: number[] = [];
      const trusted = inOrder(entries.filter(({ atMs }) => atMs < nowMs + CLOCK_STEP_MS));
      let next = 0;
      const changes = entries.flatMap((entry, at) => {
        const between: Span = [trusted[next - 1]?.atMs ?? ALL_TIME.fromMs, trusted[next]?.atMs ?? ALL_TIME.toMs];
        if (entry === trusted[next]) next++;
        const atMs = Math.min(Math.max(entry.atMs, between[0]), between[1], nowMs + CLOCK_STEP_MS);
        const isMistimed = entry.change && Math.abs(atMs - entry.atMs) > CLOCK_STEP_MS;
        if (isMistimed) unknown.push(between);
        if (entries[at - 1]?.sequence !== entry.sequence - 1) {
          lost.push(between);
          if (at > 0) damagedMs.push(between[0]);
        }
        const [untilMs, nextMs] = [losses.get(entry.sequence), trusted[next]?.atMs ?? ALL_TIME.toMs];
        if (untilMs !== undefined)
          lost.push([trusted[next - 1]?.atMs ?? 0, untilMs > atMs ? Math.min(untilMs, nextMs) : nextMs]);
        return entry.change ? { ...entry.change, atMs } : [];
      });
      if (entries.length === 0) lost.push([ALL_TIME.fromMs, ALL_TIME.toMs]);
      const moves = edits.filter((edit) => edit.kind !== 'delete');
      const past = replay(changes, moves, present, unknown);
      // A damaged audit entry may have changed any rule or location, so the rule versions in force at its time are unknown from then on.
      // The exception is a current version that depends on no locations or attributes, since `replay` has checked it against the stored rule.
      for (const atMs of damagedMs)
        for (const { fromMs, toMs, ...rule } of past.rules)
          if (fromMs <= atMs && atMs < toMs && (toMs < ALL_TIME.toMs || dependsOnFacts(rule)))
            unknown.push([atMs, toMs]);
      return { ...past, unknown: [...lost, ...unknown], lost, acts: this.#acts };
    });
  }

  async #catchUp(group: Pick<Coordinator, 'range'>): Promise<void> {
    let isAnchored = this.#entries.length === 0;
    for await (const line of auditLogLines(group, this.#entries.at(-1)?.sequence)) {
      const entry = tryParseJson<AuditEntry>(line);
      if (entry?.details === undefined) continue;
      const { sequence, atMs, act, details, hash } = entry;
      if (isAnchored) this.#entries.push({ sequence, atMs, change: REPLAYED.test(act) && { act, details } });
      else if (hash !== this.#hash) break;
      if (isAnchored && (LISTED.test(act) || /"calibration/i.test(line))) this.#acts.push(entry);
      [isAnchored, this.#hash] = [true, hash];
    }
    if (isAnchored) return;
    // The audit log no longer has the last cached entry, so the KV store was rolled back. Reads the log again from its start.
    [this.#entries, this.#acts] = [[], []];
    await this.#catchUp(group);
  }
}

/** The longest subsequence whose times never fall. The other entries were dated by a wrong clock. */
function inOrder(entries: Entry[]): Entry[] {
  const [tails, before] = [[] as Entry[], new Map<Entry, Entry | undefined>()];
  let last: Entry | undefined;
  for (const entry of entries) {
    const at = tails.findLastIndex(({ atMs }) => atMs <= entry.atMs) + 1;
    if (at === tails.length) last = entry;
    before.set(entry, tails[at - 1]);
    tails[at] = entry;
  }
  for (let at = tails.length; last; last = before.get(last)) tails[--at] = last;
  return tails;
}
