import { asBuffer } from '../../core/bytes/index.ts';
import {
  createInputs,
  type DeclarationStore,
  forAddedRules,
  type InputRule,
  type InputsConfig,
  type UnreadList,
  UnreadTopics,
  unreadTest,
} from '../../core/inputs/index.ts';
import type { InputDecoder } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';

export interface InputParts {
  decode: InputDecoder;
  /** Lists the topics on which accounts that use discovery have published, but which no discovery message announced. */
  unread(sampled: string | undefined): UnreadList;
}

export function createInputParts(
  config: InputsConfig,
  store: DeclarationStore,
  clock: Clock,
  addedRules: () => readonly InputRule[],
): InputParts {
  const testFor = forAddedRules(config, unreadTest);
  const decode = createInputs(config, store, ({ topic, account, payload }) => {
    if (testFor(addedRules())(topic)) table.note(account, topic, asBuffer(payload));
  });
  // Decodes the sample again, since a state message may have arrived before its discovery message.
  const isAnnounced = (topic: string, account: string, sample: string): boolean => {
    try {
      const trial = { topic, account, payload: Buffer.from(sample), receivedMs: clock.wallMs(), isTrial: true };
      return Boolean(decode(trial)?.length);
    } catch {
      return true;
    }
  };
  const table: UnreadTopics = new UnreadTopics(clock, (topic) => testFor(addedRules())(topic), isAnnounced);
  return { decode, unread: (sampled) => table.list(true, sampled) };
}
