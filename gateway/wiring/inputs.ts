import { asBuffer } from '../../core/base/bytes/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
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

export interface InputParts {
  decode: InputDecoder;
  /**
   * Lists the topics whose messages are ignored, entirely or for some keys, because no discovery message has announced them. Covers only
   * accounts that use discovery.
   */
  unread(sampled: string | undefined): UnreadList;
}

export function createInputParts(
  config: InputsConfig,
  store: DeclarationStore,
  clock: Clock,
  addedRules: () => readonly InputRule[],
): InputParts {
  const testFor = forAddedRules(config, unreadTest);
  const isUnread = (topic: string): boolean => testFor(addedRules())(topic);
  let trialKeys: string[] | undefined;
  const decode = createInputs(config, store, ({ topic, account, payload, isTrial }, keys) => {
    if (isTrial) trialKeys = keys;
    if (isTrial || keys?.length === 0 || !isUnread(topic)) return;
    if (keys === undefined) table.note(account, topic, asBuffer(payload));
    else partial.noteKeys(account, topic, asBuffer(payload), keys);
  });
  // Decodes the sample again, since a state message may have arrived before its discovery message.
  const isAnnounced = (topic: string, account: string, sample: string): boolean => {
    trialKeys = undefined;
    try {
      const trial = { topic, account, payload: Buffer.from(sample), receivedMs: clock.wallMs(), isTrial: true };
      return Boolean(decode(trial)?.length || trialKeys);
    } catch {
      return true;
    }
  };
  const table: UnreadTopics = new UnreadTopics(clock, isUnread, isAnnounced);
  // Topics with only some ignored payload keys get a separate table, so that they cannot evict entirely ignored topics from `table`.
  const partial: UnreadTopics = new UnreadTopics(
    clock,
    isUnread,
    (...sample) => !isAnnounced(...sample) || trialKeys?.length === 0,
  );
  const unread = (sampled: string | undefined): UnreadList => {
    const { topics, omitted } = table.list(true, sampled);
    return { topics: [...topics, ...partial.list(true, sampled).topics], omitted };
  };
  return { decode, unread };
}
