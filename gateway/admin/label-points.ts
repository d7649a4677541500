import type { Logger } from 'pino';
import { oneLine } from '../../core/base/command/output.ts';
import { messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay, HOUR_MS } from '../../core/base/time/index.ts';
import { MEASUREMENTS, type Point } from '../../core/protocol/index.ts';
import { type Coordinator, type Followed, follow } from '../cluster/coordination/index.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import type { TimeSeriesStore } from '../outputs/index.ts';
import { LABELS_PREFIX, labelIn } from './device-labels.ts';

/** `settle` gathers a burst of changes, and gives each version of a label a second of its own. */
const INTERVAL_MS = { settle: 2_000, retry: 30_000, rewrite: HOUR_MS };
const BATCH_POINTS = 1_000;

export interface LabelPointsOptions {
  site: string;
  group: Pick<Coordinator, 'range' | 'watch'>;
  devices: Pick<FleetState['devices'], 'lastSeen' | 'meta'>;
  store: Pick<TimeSeriesStore, 'write'>;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  log: Logger;
}

/** Copies labels and locations to a store, for Grafana, until the signal aborts: all of them hourly, and each change. Never rejects. */
export async function writeLabelPoints(options: LabelPointsOptions, signal: AbortSignal): Promise<void> {
  const { site, devices, store, clock, log } = options;
  const written = new Map<string, string>();
  let rewriteMs = Number.NEGATIVE_INFINITY;
  let records: Followed['records'] | undefined;
  let changed = new AbortController();
  let unwritten = new Set<string>();
  const onLabels = (keys: Followed): void => {
    records = keys.records;
    for (const key of keys.changed) unwritten.add(key);
    changed.abort();
  };
  // Waits until the labels are up to date. Outdated labels would be written to the store with the newest timestamp, and so hide the correct
  // ones.
  void follow(options, { prefix: LABELS_PREFIX }, signal, { unloaded: 'wait', saved: 'wait', current: onLabels });
  while (!signal.aborted) {
    try {
      await delay(clock, INTERVAL_MS.settle, signal);
      if (records === undefined) continue;
      changed = new AbortController();
      const isFull = clock.monotonicMs() >= rewriteMs;
      const labelled = [...unwritten, ...(isFull ? records.keys() : [])].map((key) => key.slice(LABELS_PREFIX.length));
      unwritten = new Set();
      const others = isFull ? [...written.keys(), ...Array.from(devices.lastSeen(site), ([device]) => device)] : [];
      const due = new Set([...labelled, ...others]);
      const since = Math.floor(clock.wallMs() / 1_000);
      const timeNs = BigInt(since) * 1_000_000_000n;
      const points: Point[] = [];
      const current = new Map<string, string>();
      for (const device of due) {
        const [set, meta] = [labelIn(records.get(LABELS_PREFIX + device)?.value), devices.meta(site, device)];
        const label = tagOf(set?.label ?? meta?.name) || device;
        const location = tagOf(set?.location ?? meta?.area) || '-';
        if (label !== device || location !== '-') current.set(device, `${label}\n${location}`);
        // A removed label gets one last point with the defaults, which supersedes its earlier ones.
        if (current.get(device) === written.get(device) && !(isFull && current.has(device))) continue;
        const tags = { device, label, location, site };
        points.push({ measurement: MEASUREMENTS.label, tags, fields: { since }, timeNs });
      }
      for (let at = 0; at < points.length; at += BATCH_POINTS) {
        const { rejected } = await store.write(points.slice(at, at + BATCH_POINTS), signal);
        if (rejected.length > 0) log.warn({ count: rejected.length }, 'the store rejected device labels');
      }
      for (const device of due) written.delete(device);
      for (const entry of current) written.set(...entry);
      if (isFull) rewriteMs = clock.monotonicMs() + INTERVAL_MS.rewrite;
      await delay(clock, Math.max(0, rewriteMs - clock.monotonicMs()), AbortSignal.any([signal, changed.signal]));
    } catch (error) {
      log.debug({ reason: messageOf(error) }, 'failed to write device labels; retrying');
      rewriteMs = Number.NEGATIVE_INFINITY;
      await delay(clock, INTERVAL_MS.retry, signal);
    }
  }
}

/** In line protocol, a tag can neither hold a line break nor end in a backslash. */
export function tagOf(text = ''): string {
  return oneLine(text).replace(/\\$/, '\uff3c');
}
