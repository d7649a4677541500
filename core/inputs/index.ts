export {
  ADDED_RULES_MAX,
  type AddedRule,
  addedRuleSchema,
  bySpecificity,
  filterOf,
  forAddedRules,
  NO_RULES,
  type RuledMessage,
  RuleHistory,
  type RuleSpan,
  ruleSpansSchema,
  withRules,
} from './added-rules.ts';
export { BINARY_FORMATS, type InputRule, type InputsConfig, inputsSchema, ruleSchema } from './config.ts';
export { DEVICE_SCOPE, type DeclarationStore, HISTORY_PREFIX } from './declarations.ts';
export { isExpired, OFF_TIMERS, type OffTimer } from './decoders/homeassistant/off-delay.ts';
export { CONVENTIONS, type Convention, DECODERS, descriptorOf } from './decoders/index.ts';
export { parseInfluxTopic } from './decoders/influxdb/topic.ts';
export type { Login, Switching, SwitchMessage } from './descriptor.ts';
export { discoveryFilters, isAnnounceable } from './discovery.ts';
export { type DraftContext, draftRule } from './draft-rule.ts';
export {
  type DecodeFault,
  type ExplainedDevice,
  type Explanation,
  explainMessage,
  explanationSchema,
  inputNameOf,
} from './explain.ts';
export { HTTP_KIND_NAMES, HTTP_KINDS, type HttpKind, type HttpKindName, isHttpKind } from './http/kinds.ts';
export type { Upload } from './http/messages.ts';
export { createInputs, PAYLOAD_RULES } from './inputs.ts';
export { liveTarget } from './recorded-fields.ts';
export { createInputRouter, type InputRouter } from './router.ts';
export { ruleOptions } from './rule-text.ts';
export { sourceOf, withoutSource } from './sources.ts';
export {
  isChatter,
  sampleOf,
  sampleText,
  UNREAD_LIMITS,
  type UnreadList,
  type UnreadTopic,
  UnreadTopics,
  unreadListSchema,
  unreadTest,
  unreadTopicSchema,
} from './unread-topics.ts';
