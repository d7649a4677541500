import { decodeJson } from '../../../../core/base/bytes/index.ts';
import { codeOf } from '../../../../core/base/errors/index.ts';
import { type Cursor, cursorSchema, type Past } from '../../../../core/hub/records.ts';
import { SECTION } from '../../../../core/hub/sections.ts';
import { digestOf, hashOf } from '../../../../core/hub/state.ts';
import { StateSender } from '../../../../core/hub/state-sender.ts';
import type { Note } from '../../../../core/operations/notes.ts';
import { auditLogOf } from '../../../api/index.ts';
import type { Coordinator } from '../../../cluster/coordination/index.ts';
import type { Needs } from '../../../wiring/index.ts';
import { completeSinceMs } from '../../alerts/index.ts';
import { notesOf } from '../../notes/feature.ts';
import { readPrices } from '../../prices/prices.ts';
import type { Outgoing, Source } from '../source.ts';
import { actsAfter, itemsOf } from './items.ts';

/** Even if nothing changes, a checksum of the data is sent once in this many send intervals, so that the hub can verify its copy. */
const CHECK_INTERVALS = 16;
/** How many send intervals to pause at an exceeded quota. It is below `INTERVALS.failure`, so that the send loop keeps reporting the failure. */
const OVER_QUOTA_INTERVALS = 8;
const READ_TIMEOUT_MS = 2_000;

type Given = Needs<
  'admin' | 'alerts' | 'authenticator' | 'cluster' | 'collections' | 'devices' | 'fleet' | 'settings' | 'state'
>;

/** While this node leads the site, sends the rules, notes, prices and audit entries that the hub needs for monthly records and costs. */
export function recordsSource(site: Given): Source {
  const { clock, settings, config, cluster } = site;
  const { intervalMs } = config.uplink;
  const checkMs = CHECK_INTERVALS * intervalMs;
  let [sender, isLeader, pausedUntilMs, dueMs] = [new StateSender(), false, 0, 0];
  /** The last audit entry that the hub has. Undefined until the hub has reported it. */
  let cursor: Cursor | undefined;
  let notes = { version: '', all: [] as Note[] };
  let replayed: { version: string; past: Past } | undefined;
  const stop = cluster.agreement.onLeadership((token) => {
    [isLeader, cursor] = [token !== undefined, undefined];
  });

  /** Reads what there is to send. Undefined while any part has not loaded, since the hub would take a missing part for an empty one. */
  async function read(bytesMax: number) {
    const [log, service, prices] = [auditLogOf(site.admin), site.alerts(), await readPrices(settings)];
    if (!service?.state.revision || !prices || site.state.shared.isCatchingUp) return undefined;
    const range: Coordinator['range'] = (keys, options) =>
      log.group.range(keys, { ...options, timeoutMs: READ_TIMEOUT_MS });
    const audit = cursor && (await actsAfter({ range }, cursor, settings.current.timeZone, bytesMax));
    // Every change of a note adds an audit entry, so the notes are reread only when the audit log has advanced.
    if (!audit || notes.version !== String(audit.to))
      notes = { version: String(audit?.to), all: await notesOf(site).all() };
    const [{ state }, { edits, names }] = [service, site.fleet];
    const version = `${notes.version} ${state.rulesVersion} ${names.revision}`;
    if (replayed?.version !== version) replayed = { version, past: await service.past(edits.edits, { range }) };
    const items = itemsOf(site, state, { notes: notes.all, prices, checkMs, past: replayed.past });
    const digest = digestOf(Array.from(items, ([key, json]) => hashOf(key, json))).readUInt32BE();
    const sinceMs = completeSinceMs(state);
    return { items, audit, end: { digest, cursor: audit?.to[0], sequence: state.head.sequence, sinceMs } };
  }

  async function next(bytesMax: number): Promise<Outgoing | undefined> {
    const nowMs = clock.monotonicMs();
    if (!isLeader || nowMs < pausedUntilMs) return undefined;
    pausedUntilMs = nowMs + intervalMs / 2;
    const found = await read(bytesMax / 2).catch((error) => {
      // Ignores a lost quorum, so that it is not reported as a failure of the link to the hub.
      if (!codeOf(error).startsWith('COORDINATION_')) throw error;
    });
    if (!found) return undefined;
    const { items, audit, end } = found;
    // `audit` is undefined until the hub has responded once, and an empty message is sent instead of the items. The response shows whether
    // the hub already has them all, as is usual after this node restarts.
    if (!audit) sender = new StateSender();
    const piece = sender.next(items, audit ? bytesMax / 2 : Number.POSITIVE_INFINITY);
    const hasMore = !audit || audit.hasMore || piece?.hasMore === true;
    if (!hasMore && !piece && audit.acts.length === 0 && nowMs < dueMs) return undefined;
    const section = audit && {
      ...(piece && (decodeJson(piece.body) as object)),
      ...(audit.to !== cursor && { audit }),
      ...(!hasMore && { end }),
    };
    const outgoing: Outgoing = {
      body: Buffer.from(JSON.stringify(section ?? {})),
      onAck(ack) {
        cursor = cursorSchema.parse(decodeJson(ack.subarray(4)));
        const isEqual = (piece ?? sender.next(items, 0, {}))?.onAck(ack.subarray(0, 4));
        outgoing.hasMore = hasMore || !isEqual || cursor[0] !== end.cursor;
        if (outgoing.hasMore) [pausedUntilMs, dueMs] = [0, 0];
        else dueMs = nowMs + checkMs - intervalMs / 2;
      },
      onFailure(error) {
        const pauseMs = codeOf(error) === 'HUB_OVER_QUOTA' ? OVER_QUOTA_INTERVALS * intervalMs : 0;
        [pausedUntilMs, dueMs] = [clock.monotonicMs() + pauseMs, 0];
      },
    };
    return outgoing;
  }
  return { kind: SECTION.records, next, stop };
}
