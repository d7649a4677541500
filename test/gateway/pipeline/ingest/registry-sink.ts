import type { DeviceRegistry } from '../../../../gateway/devices/registry/index.ts';
import type { IntakeOptions } from '../../../../gateway/pipeline/ingest/index.ts';
import { FLAGS } from '../../../../gateway/series/index.ts';
import { liveReading } from '../../../../gateway/wiring/device-notes.ts';

/** Live state that consists of a registry alone. */
export function registrySink(registry: DeviceRegistry): IntakeOptions['registry'] {
  return {
    noteAvailability: (...args) => registry.noteAvailability(...args),
    noteMeta: (...args) => registry.noteMeta(...args),
    remove: (...args) => registry.remove(...args),
    noteBatch: (batch, from, to) => {
      for (let at = from; at < to; at++) {
        const { reading, seenMs, unavailable } = liveReading(batch, at);
        registry.noteReading(reading, seenMs, unavailable, { isLive: batch.has(at, FLAGS.live) });
      }
    },
  };
}
