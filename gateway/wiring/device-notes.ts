import { ADMIN_USERNAME } from '../../core/auth/index.ts';
import {
  type DecodeOptions,
  type DeviceMeta,
  deviceMetaSchema,
  type NormalReading,
  type StampedReading,
  valuesOf,
} from '../../core/protocol/index.ts';
import type { Gatherer } from '../analytics/statistics/index.ts';
import type { GatewayConfig } from '../config.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import type { DecodedPublisher, DeviceRegistry, Discovery } from '../devices/registry/index.ts';
import type { IntakeOptions } from '../pipeline/ingest/index.ts';
import { FLAGS, type ReadingBatch, type Shape } from '../series/index.ts';

export interface DeviceNotes extends Pick<FleetState, 'noteReading' | 'noteAvailability' | 'noteMeta' | 'remove'> {
  readonly gatherer: Pick<Gatherer, 'noteBatch' | 'add' | 'forget'> | undefined;
  readonly state?: Pick<FleetState, 'admit' | 'noteFields' | 'noteInput' | 'devices'> | undefined;
}

interface Parts {
  registry: DeviceRegistry;
  discovery: Discovery;
  decoded: DecodedPublisher;
  devices: DeviceNotes;
  /** `receivedMs` is undefined for a backfill or a replayed dead letter. */
  onNewest?: (reading: StampedReading, receivedMs: number | undefined) => void;
}

export function decodeOptionsOf({
  site,
  timeZone,
  accounts,
  trustedAccounts,
}: Pick<GatewayConfig, 'site' | 'timeZone' | 'accounts' | 'trustedAccounts'>): DecodeOptions {
  const operators = accounts.filter(({ role }) => role === 'operator').map(({ username }) => username);
  return {
    site,
    timeZone: timeZone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC',
    trustedAccounts: [...operators, ADMIN_USERNAME, ...trustedAccounts],
  };
}

/** Passes the devices' live state to the registry, Home Assistant's discovery, live views and the CRDT state. */
export function liveStateSink(parts: Parts): IntakeOptions['registry'] {
  const { registry, discovery, decoded, devices } = parts;
  const describe = (site: string, device: string, defaults: { name: string }, part: Partial<DeviceMeta> = {}): void => {
    const known = devices.state?.devices.meta(site, device);
    if (known && Object.entries(part).every(([key, text]) => known[key as keyof DeviceMeta] === text)) return;
    sink.noteMeta(site, device, deviceMetaSchema.parse({ ...defaults, ...known, ...part }));
  };
  const sink: IntakeOptions['registry'] = {
    remove: (site, device) => {
      const entry = registry.get(site, device);
      if (entry !== undefined && entry.input === undefined) discovery.noteRemoved(entry);
      registry.remove(site, device);
      devices.remove(site, device);
    },
    noteUpdate: ({ site, device, input, label, meta, availability, reading }, { shard, receivedMs }) => {
      if (input !== undefined) {
        registry.noteInput(site, device, input, shard);
        devices.state?.noteInput(site, device, input);
      }
      if (meta ?? label) describe(site, device, { name: label ?? device }, meta);
      if (availability !== undefined) sink.noteAvailability(site, device, availability);
      if (meta !== undefined || availability !== undefined) decoded.note(site, device);
      if (reading === undefined) return;
      if (!registry.knowsNames(site, device, reading)) {
        const texts = valuesOf({ metrics: {}, unavailable: Object.keys(reading.texts ?? {}) });
        dropFields(reading, devices.state?.admit(site, device, { ...texts, ...valuesOf(reading) }, receivedMs));
      }
      if (reading.issues ?? reading.units ?? reading.labels)
        devices.state?.noteFields(site, device, reading, receivedMs);
    },
    noteBatch: (batch, from, to) => {
      for (let at = from; at < to; at++) {
        if (batch.has(at, FLAGS.removed)) continue;
        const { reading, seenMs, unavailable, units } = liveReading(batch, at);
        const { site, device, metrics } = reading;
        const isHistory = batch.has(at, FLAGS.history);
        discovery.noteReading(reading, unavailable);
        if (!registry.noteReading(reading, seenMs, unavailable, { isLive: batch.has(at, FLAGS.live) })) continue;
        devices.noteReading(site, device, valuesOf({ metrics, unavailable }), seenMs);
        parts.onNewest?.(reading, !isHistory && batch.has(at, FLAGS.live | FLAGS.fed) ? seenMs : undefined);
        if (isHistory || !batch.has(at, FLAGS.decoded)) continue;
        const tsMs = batch.has(at, FLAGS.receiveTimed) && reading.timeQuality === 'none' ? undefined : reading.tsMs;
        decoded.note(site, device, { tsMs, metrics, unavailable, units } as NormalReading);
      }
    },
    noteAvailability: (site, device, availability) => {
      registry.noteAvailability(site, device, availability);
      devices.noteAvailability(site, device, availability);
    },
    noteMeta: (site, device, meta) => {
      registry.noteMeta(site, device, meta);
      devices.noteMeta(site, device, meta);
    },
  };
  return sink;
}

/** One reading of a batch, as live state sees it. */
export function liveReading(
  batch: ReadingBatch,
  at: number,
): Pick<Shape, 'unavailable' | 'units'> & { reading: StampedReading; seenMs: number } {
  const { series, metricCount, unavailable, units } = batch.shapes[at] as Shape;
  const reading = batch.reading(at);
  const stored = reading.metrics;
  if (metricCount < series.length) {
    reading.metrics = {};
    for (const { name } of series.slice(0, metricCount)) {
      // Live state keeps the word: `off` may be one of several modes.
      const word = typeof stored[name] === 'boolean' ? stored[`"${name}`] : undefined;
      reading.metrics[name] = word ?? (stored[name] as number);
    }
  }
  const seenMs = batch.has(at, FLAGS.history) ? reading.tsMs : (batch.receivedMs[at] as number);
  return { reading, seenMs, unavailable, units };
}

function dropFields(reading: NormalReading, reasons: ReadonlyMap<string, string> | undefined): void {
  if (reasons === undefined || reasons.size === 0) return;
  reading.issues ??= [];
  for (const [field, reason] of reasons) {
    delete reading.metrics[field];
    delete reading.texts?.[field];
    reading.issues.push({ field, reason });
  }
  const unavailable = reading.unavailable?.filter((name) => !reasons.has(name));
  reading.unavailable = unavailable?.length === 0 ? undefined : unavailable;
}
