import { ByteWriter } from '../../../core/base/bytes/index.ts';
import { readBytes } from './read-bytes.ts';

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
