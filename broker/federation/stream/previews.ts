import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { isStreamTopic } from '../../../core/protocol/index.ts';
import type { InterestTable } from '../interest/index.ts';
import type { FederationPort, PreviewMessage } from '../port.ts';
import { DATAGRAM_BYTES_MAX } from '../wire/index.ts';
import type { Outflow } from './outflow.ts';

export const PREVIEW = 'preview';

export interface PreviewsOptions {
  port: FederationPort;
  interest: InterestTable;
  outflow: Outflow;
  /** Whether the broker is a neighbour, over a link without filters. */
  isOpenNeighbour: (node: string) => boolean;
  send: (to: string, body: Buffer) => void;
}

const previewSchema = z.object({
  incarnation: z.string(),
  /** The last journal position that the stream has brought to the receiver. */
  previous: z.int(),
  messages: z.array(z.tuple([z.string().refine(isStreamTopic), z.base64()])),
});

/**
 * Sends neighbours a copy of `$readings` messages while they are being synced here, since their readings have already waited for a sync.
 * A preview may be lost or ignored: the journal's stream still brings each message.
 */
export class Previews {
  readonly #options: PreviewsOptions;

  constructor(options: PreviewsOptions) {
    this.#options = options;
  }

  /** Call just before the messages are appended, and only if every earlier record has taken effect. */
  send(messages: readonly PreviewMessage[]): void {
    const { port, interest, outflow, isOpenNeighbour, send } = this.#options;
    for (const node of outflow.destinations()) {
      const wanted = messages.filter(({ topic }) => interest.routeOf(topic).nodes.has(node));
      const until = outflow.sentUntilIfCaughtUp(node);
      if (wanted.length === 0 || until === undefined || !isOpenNeighbour(node)) continue;
      const encoded = wanted.map(({ topic, payload }) => [topic, payload.toString('base64')]);
      const body = Buffer.from(
        JSON.stringify({ incarnation: port.incarnation, previous: until - 1, messages: encoded }),
      );
      if (body.length <= DATAGRAM_BYTES_MAX) send(node, body);
    }
  }

  receive(origin: string, body: Buffer): void {
    const { port, isOpenNeighbour } = this.#options;
    const preview = tryParseJson(body, previewSchema);
    if (preview === undefined || !isOpenNeighbour(origin)) return;
    const messages = preview.messages.map(([topic, payload]) => ({ topic, payload: Buffer.from(payload, 'base64') }));
    port.acceptPreview?.(messages, { peer: origin, incarnation: preview.incarnation, previous: preview.previous });
  }
}
