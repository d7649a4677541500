import { ByteWriter } from '../../../core/bytes/index.ts';
import { readBytes } from './read-bytes.ts';

/** Spans for change rankings, in minutes. The 30 and 60 minute spans may start up to five minutes early. */
export const CHANGE_SPANS_MIN = [1, 5, 10, 30, 60] as const;
/** Devices that a gateway reports per span. Each device has one owner, so the global top N is among the gateways' top N. */
export const CHANGES_MAX = 20;

export interface DeviceChange {
  device: string;
  from: number;
  to: number;
}

/** For one metric of a site and each span: the devices that changed most, largest change first. */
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

/** Undefined for invalid bytes. */
export function decodeChanges(bytes: unknown): Changes | undefined {
  return readBytes(bytes, (reader) =>
    reader.list((spans) =>
      spans.list((from) => ({ device: from.text(DEVICE_BYTES_MAX), from: from.finite(), to: from.finite() })),
    ),
  );
}

const writer = new ByteWriter();
