import { sampleOf, sampleText } from '../../core/inputs/index.ts';
import { DELIVERY, type DeadLetterView } from '../../core/operations/delivery.ts';
import { type DeliveryGap, MEASUREMENTS, sourceOfTopic } from '../../core/protocol/index.ts';
import { recordPoint, recordText } from '../pipeline/buffer/index.ts';
import type { Choice, ReplayResult, StoredDeadLetter } from '../pipeline/dead-letters/index.ts';
import type { Route } from './router.ts';

export interface DeliveryApi {
  letters: { list(fromId: number, most: number): Promise<StoredDeadLetter[]>; size: number };
  replayLetters(choice: Choice): Promise<ReplayResult>;
  discardLetters(choice: Choice): Promise<number>;
  gaps(): Promise<DeliveryGap[]>;
  /** Resolves with the ids of the gaps that were open. */
  acknowledgeGaps(ids: readonly string[] | 'all'): Promise<string[]>;
}

export function deliveryRoutes(route: Route, api: DeliveryApi): void {
  route(DELIVERY.deadLetters, async ({ query }) => {
    const letters = await api.letters.list(query.from, query.limit);
    return { total: api.letters.size, letters: letters.map(shown) };
  });
  route(DELIVERY.replay, ({ body }) => api.replayLetters(body.ids));
  route(DELIVERY.discard, async ({ body }) => ({ discarded: await api.discardLetters(body.ids) }));
  route(DELIVERY.gaps, async () => ({ gaps: await api.gaps() }));
  route(DELIVERY.acknowledgeGaps, async ({ body }) => ({ acknowledged: await api.acknowledgeGaps(body.ids) }));
}

function shown(letter: StoredDeadLetter): DeadLetterView {
  const { id, atMs, reason } = letter;
  if ('message' in letter) {
    const { code, topic, payloadBase64, payloadBytes } = letter.message;
    const point = { measurement: MEASUREMENTS.reading, tags: sourceOfTopic(topic) };
    const sample = sampleOf(Buffer.from(payloadBase64, 'base64'));
    const record = sample.sampleBase64 === undefined ? sample.sample : sampleText(sample);
    return { id, atMs, store: '', reason, ...point, record, code, topic, payloadBase64, payloadBytes };
  }
  const { store, record } = letter;
  const { measurement, tags } = recordPoint(record);
  return { id, atMs, store, reason, measurement, tags, record: JSON.parse(recordText(record)) };
}
