import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { cachedHealth, gapSchema, healthSchema, linkGapSchema, type MeshTopic } from '../../../core/protocol/index.ts';
import type { Readable } from '../buffer/index.ts';
import type { Arrival } from './decoder-types.ts';

/** The record of a gap or health report; undefined for messages that are not stored. */
export function reportOf({ site, device, kind }: MeshTopic, { payload, receivedMs }: Arrival): Readable | undefined {
  const own = <T extends { node: string }>(report: T, name: string): T => {
    if (report.node === device) return report;
    throw new LatticeError('READING_SCHEMA', `The ${name} report is for another node, ${report.node}.`);
  };
  if (kind === 'gap') return { type: 'gap', site, device, atMs: receivedMs, gap: parseWith(gapSchema, payload) };
  if (kind === 'linkgap') return { type: 'linkgap', site, gap: own(parseWith(linkGapSchema, payload), 'gap') };
  if (kind !== 'health' || payload.byteLength === 0) return undefined;
  return {
    type: 'health',
    site,
    health: own(
      cachedHealth(payload, () => parseWith(healthSchema, payload)),
      'health',
    ),
  };
}

/**
 * Converts a renamed device's `gap` record (a range of lost sequence numbers) to a `linkgap` record, which only counts the lost readings. A
 * `gap` record would make the gateway start tracking the device's sequence numbers under its new name.
 */
export function unnumbered(record: Readable, node: string): Readable {
  if (record.type !== 'gap') return record;
  const { site, atMs, gap } = record;
  const count = gap.count ?? gap.toSeq - gap.fromSeq + 1;
  return {
    type: 'linkgap',
    site,
    gap: { node, to: 'broker', cause: gap.cause || 'device', count, fromMs: atMs, toMs: atMs },
  };
}

export function parseWith<T>(schema: { parse: (value: unknown) => T }, payload: Uint8Array): T {
  let json: unknown;
  try {
    json = JSON.parse(Buffer.from(payload).toString('utf8'));
  } catch (cause) {
    throw new LatticeError('READING_NOT_JSON', `${messageOf(cause)}.`, { cause });
  }
  try {
    return schema.parse(json);
  } catch (cause) {
    throw new LatticeError('READING_SCHEMA', `${messageOf(cause)}`, { cause });
  }
}
