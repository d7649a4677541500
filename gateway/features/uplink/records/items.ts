import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import { union } from '../../../../core/base/time/index.ts';
import { ALL_TIME, type Price, priceId } from '../../../../core/history/index.ts';
import { type Cursor, type Kind, keyOf, type Past, RECORDS, START, sentSilence } from '../../../../core/hub/records.ts';
import type { Note } from '../../../../core/operations/notes.ts';
import { type AuditEntry, auditLogLines } from '../../../cluster/audit-log/index.ts';
import type { Coordinator } from '../../../cluster/coordination/index.ts';
import type { Needs } from '../../../wiring/index.ts';
import { type Selector, selectorText } from '../../alerts/core/index.ts';
import { type AlertService, isRecorded } from '../../alerts/index.ts';
import { deletedRange } from '../../reports/index.ts';

/** The most audit entries to read for one request to the hub, so that a long audit log does not delay the request. */
const SCANNED_MAX = 1_000;
/** The most past versions of rules, locations and silences to send. The hub reports the period that older versions covered as unknown. */
const ENDED_MAX = 5_000;

/** Collects the rules, notes, prices, alert events and other items that the hub needs for monthly records and costs, as JSON by key. */
export function itemsOf(
  site: Needs<'fleet'>,
  { events }: AlertService['state'],
  more: { notes: Note[]; prices: Price[]; checkMs: number; past: Past },
) {
  const items = new Map<string, string>();
  const add = (kind: Kind, value: object, id?: string): void => {
    // An invalid item is sent as `{}`, so that the hub's monthly record can warn that something is missing.
    const json = JSON.stringify(RECORDS[kind].safeParse(value).data ?? {});
    items.set(keyOf(kind, id ?? json), json);
  };
  const { rules, places, silences, unknown } = more.past;
  const ends = [...rules, ...places, ...silences].flatMap(({ fromMs, toMs }) =>
    fromMs > 0 && toMs < ALL_TIME.toMs ? toMs : [],
  );
  const sinceMs = ends.sort((a, b) => b - a)[ENDED_MAX] ?? 0;
  add('about', { site: site.config.site, checkMs: more.checkMs, unknown: union(unknown, [[0, sinceMs]]) }, '');
  const sent = rules.map(({ selector, ...rule }) => ({
    ...rule,
    selector: typeof selector === 'object' && 'where' in selector ? selectorText(selector as Selector) : selector,
  }));
  for (const [kind, all] of Object.entries({ rule: sent, place: places, silence: silences.map(sentSilence) }))
    for (const each of all) if (each.toMs > sinceMs) add(kind as Kind, each);
  for (const note of more.notes) add('note', note, note.id);
  for (const price of more.prices) add('price', price, priceId(price));
  for (const edit of site.fleet.edits.edits) if (edit.kind !== 'delete') add('move', edit);
  for (const event of events.values())
    if (isRecorded(event)) add('event', event, event.notification.id + event.notification.atMs);
  return items;
}

/** Reads the audit entries after `cursor` that a monthly record can show. Starts over if the log no longer has the cursor's entry. */
export async function actsAfter(
  group: Pick<Coordinator, 'range'>,
  cursor: Cursor,
  timeZone: string,
  bytesMax: number,
): Promise<{ after: number; to: Cursor; acts: unknown[]; hasMore: boolean }> {
  const found = { after: cursor[0], to: cursor, acts: [] as unknown[], hasMore: false };
  let [isAnchored, bytes] = [cursor[0] === 0, 0];
  for await (const line of auditLogLines(group, cursor[0])) {
    const entry = tryParseJson<AuditEntry>(line);
    if (entry?.details === undefined) continue;
    if (!isAnchored) {
      isAnchored = entry.hash.startsWith(cursor[1]);
      if (isAnchored) continue;
      break;
    }
    const [last, , sinceMs] = found.to;
    if (bytes > bytesMax || last >= found.after + SCANNED_MAX) return { ...found, hasMore: true };
    found.to = [entry.sequence, entry.hash.slice(0, 8), last > 0 && entry.sequence === last + 1 ? sinceMs : entry.atMs];
    if (entry.act === 'data.delete') entry.details['range'] = { ...deletedRange(entry, timeZone) };
    const act = RECORDS.act.safeParse(entry).data;
    if (act === undefined) continue;
    found.acts.push(act);
    bytes += JSON.stringify(act).length;
  }
  return isAnchored ? found : actsAfter(group, START, timeZone, bytesMax);
}
