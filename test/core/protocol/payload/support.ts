import {
  type DecodeOptions,
  type DeviceUpdate,
  decodeMessage,
  type NormalReading,
  ReadingPoint,
  storedMetrics,
} from '../../../../core/protocol/index.ts';

/** 2027-01-15T08:00:00Z */
export const NOW_MS = 1_800_000_000_000;
export const OPTIONS: DecodeOptions = { site: 'home', timeZone: 'Europe/Berlin' };

export function decode(payload: string | Uint8Array | object, suffix = 'd1/state'): DeviceUpdate[] {
  const bytes =
    payload instanceof Uint8Array
      ? payload
      : Buffer.from(typeof payload === 'string' ? payload : JSON.stringify(payload));
  return decodeMessage({ topic: `mesh/v1/home/${suffix}`, payload: bytes, receivedMs: NOW_MS, account: 'd1' }, OPTIONS);
}

export function readingOf(...args: Parameters<typeof decode>): NormalReading {
  return decode(...args)[0]?.reading as NormalReading;
}

export function pointOf(reading: NormalReading): ReadingPoint {
  return new ReadingPoint({
    ...reading,
    site: 'home',
    device: 'd1',
    tsMs: reading.tsMs ?? NOW_MS,
    metrics: storedMetrics(reading),
  });
}

/** The stored fields of each reading, without `tq`. */
export function fieldsOf(...args: Parameters<typeof decode>): Record<string, unknown>[] {
  return decode(...args).flatMap(({ reading }) =>
    reading === undefined ? [] : { ...pointOf(reading).fields, tq: undefined },
  );
}
