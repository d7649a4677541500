import type { z } from 'zod';
import { createInputs, type DeclarationStore, inputsSchema } from '../../../core/inputs/index.ts';
import { type DeviceUpdate, decodeMessage, type InputMessage, valuesOf } from '../../../core/protocol/index.ts';

export const NOW_MS = Date.UTC(2026, 0, 1);

export type Decode = (topic: string, payload: unknown, message?: Partial<InputMessage>) => DeviceUpdate[];

/** A gateway's decoder, which remembers declarations between calls. */
export function decoder(config: z.input<typeof inputsSchema> = {}, store?: DeclarationStore): Decode {
  const inputs = createInputs(inputsSchema.parse(config), store);
  return (topic, body, message) => {
    const payload =
      body instanceof Uint8Array ? body : Buffer.from(typeof body === 'string' ? body : JSON.stringify(body));
    return decodeMessage(
      { topic, payload, receivedMs: NOW_MS, account: '', ...message },
      { site: 'home', timeZone: 'America/New_York', inputs },
    );
  };
}

/** Each update's device, with its values or else its availability. */
export function summary(updates: DeviceUpdate[]): [string, unknown][] {
  return updates.map(({ device, reading, availability, error }) => [
    device,
    error ?? (reading ? valuesOf(reading) : availability),
  ]);
}
