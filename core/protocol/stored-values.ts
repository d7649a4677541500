import { removeMarkers } from './payload/markers.ts';
import { canonicalReading, normaliseSample } from './payload/normalise.ts';
import { decodeState } from './payload/own-topics.ts';
import { storedMetrics } from './points.ts';
import type { Values } from './reading.ts';

const SOURCE = { site: '', device: '' };

/** What a gateway stores for these values, if they arrive on the `state` topic or, with `isDecoded`, through an input decoder. */
export function storedValues(values: Values, nowMs: number, isDecoded: boolean): Values {
  const context = { timeZone: 'UTC', receivedMs: nowMs, nowMs };
  const payload = (): Uint8Array => new TextEncoder().encode(JSON.stringify(values));
  const reading = isDecoded
    ? normaliseSample({ values }, context)
    : (canonicalReading(values, nowMs) ??
      (Object.keys(values).length > 0 && decodeState(SOURCE, payload(), context)[0]?.reading));
  if (!reading) return {};
  removeMarkers(reading, () => false);
  return storedMetrics(reading);
}
