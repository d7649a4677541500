import type { DeviceUpdate, NormalReading } from '../../../core/protocol/index.ts';
import { FLAGS } from '../../series/index.ts';

const STATE_TOPIC = /^mesh\/v1\/[^/]*\/[^/]*\/state$/;

/** The flags that describe the message of a reading: its topic and format. */
export function sourceFlags(topic: string, { input }: DeviceUpdate, { isCanonical }: NormalReading): number {
  return (
    (!isCanonical || input ? FLAGS.decoded : 0) |
    (input === undefined || input === 'lattice' ? 0 : FLAGS.foreign) |
    (STATE_TOPIC.test(topic) ? 0 : FLAGS.offState)
  );
}
