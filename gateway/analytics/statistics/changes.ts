import { ByteWriter } from '../../../core/bytes/index.ts';
import { readBytes } from './read-bytes.ts';

/** Spans over which changes are told, in minutes; those of half an hour and an hour may begin up to five minutes earlier. */
export const CHANGE_SPANS_MIN = [1, 5, 10, 30, 60] as const;
/** Devices that a gateway tells of for each span. Each device has one owner, so the greatest of all are among the greatest of each. */
export const CHANGES_MAX = 20;

/** How a device's value has changed. */
export interface DeviceChange {
  device: string;
  from: number;
  to: number;
}

/** Of one metric of a site, for each of the spans: the devices that changed most, the greatest change first. */
export type Changes = DeviceChange[][];

const DEVICE_BYTES_MAX = 64;

export function encodeChanges(changes: Changes): Uint8Array {
  writer.reset();
  writer.list(changes, (_, devices) =>
    writer.list(devices, (to, change) => {
      to.text(change.device);
      to.finite(change.from);
      to.finite(change.to);
    }),
  );
  return Uint8Array.from(writer.written());
}

/** Undefined for what is none. */
export function decodeChanges(bytes: unknown): Changes | undefined {
  return readBytes(bytes, (reader) =>
    reader.list((spans) =>
      spans.list((from) => ({ device: from.text(DEVICE_BYTES_MAX), from: from.finite(), to: from.finite() })),
    ),
  );
}

const writer = new ByteWriter();
