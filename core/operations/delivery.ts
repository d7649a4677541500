import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { storeCountSchema, storeProbesSchema } from '../clients/store-client/answers.ts';
import { anyJson, deliveryGapSchema } from '../protocol/index.ts';

const PAGE_MAX = 1_000;
const choice = <Id extends z.ZodType>(id: Id) =>
  z.strictObject({ ids: z.union([z.array(id).min(1).max(PAGE_MAX), z.literal('all')]) });
const ofLetters = { console: true, body: choice(z.int().min(0)) } as const;
const letter = z.object({
  id: z.number(),
  atMs: z.number(),
  store: z.string(),
  reason: z.string(),
  measurement: z.string(),
  tags: z.record(z.string(), z.string()),
  record: anyJson.describe("A message's payload as text, or the record as the buffer holds it."),
  /** Only for a message that the gateway rejected. */
  code: z.string().optional(),
  topic: z.string().optional(),
  payloadBase64: z.string().optional(),
  payloadBytes: z.int().optional().describe('The whole size, since `payloadBase64` may be cut.'),
});
export type DeadLetterView = z.output<typeof letter>;

/** The request header with the number of the audit entry that the caller has written for the request, as `gap ack` does. */
export const ENTRY_HEADER = 'lattice-entry';

export const DELIVERY = {
  deadLetters: operation('GET /dead-letters', 'List invalid messages and records that stores rejected, oldest first.', {
    console: true,
    query: z.object({
      from: z.coerce.number().int().min(0).default(0),
      limit: z.coerce.number().int().min(1).max(PAGE_MAX).default(100),
    }),
    response: z.object({ total: z.number(), letters: z.array(letter) }),
  }),
  replay: operation('POST /dead-letters/replay', 'Retry dead letters.', {
    ...ofLetters,
    audit: 'dead-letter.replay',
    response: z.object({
      stored: z.number(),
      refused: z.array(z.object({ id: z.number(), reason: z.string() })),
      withoutStore: z.number(),
    }),
  }),
  discard: operation('POST /dead-letters/discard', 'Delete dead letters.', {
    ...ofLetters,
    audit: 'dead-letter.discard',
    response: z.object({ discarded: z.int() }),
  }),
  gaps: operation('GET /gaps', 'List losses of readings.', {
    console: true,
    response: z.object({ gaps: z.array(deliveryGapSchema) }),
  }),
  acknowledgeGaps: operation(
    'POST /gaps/acknowledge',
    'Acknowledge losses on this gateway. `all` also counts missing sequence numbers as dropped.',
    {
      console: true,
      audit: 'gap.ack',
      body: choice(z.string()),
      response: z.object({ acknowledged: z.array(z.string()) }),
    },
  ),
  storeCount: operation('GET /v1/store/count', "The store's own count of readings, for `lattice status`.", {
    response: storeCountSchema,
  }),
  storeProbes: operation('GET /v1/store/probes', "A device's recent probes in the store, for `lattice doctor`.", {
    query: z.strictObject({ device: z.string().min(1).max(128) }),
    response: storeProbesSchema,
  }),
};
