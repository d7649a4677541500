export { type Claim, INCARNATION_MAX, MEMBER_STATES, type MemberState, precedence, type Update } from './claim.ts';
export { decodeMessage, encodeMessage, messageFault } from './codec.ts';
export type { StateChange, SwimEffect, SwimEvent, SwimNote } from './events.ts';
export type { Path, SwimMessage } from './messages.ts';
export { SWIM_DEFAULTS, type SwimOptions } from './options.ts';
export { Swim } from './swim.ts';
