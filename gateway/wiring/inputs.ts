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
  /** The topics that accounts with discovery have published on and not announced. */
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
  // A state may have come before its discovery message.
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
