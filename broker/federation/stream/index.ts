export { messagesAt } from './addressing.ts';
export { AgeMarks } from './age-marks.ts';
export { FollowedTopics } from './followed-topics.ts';
export { groupBy, partOf } from './frame.ts';
export { Inflow } from './inflow.ts';
export { Outflow } from './outflow.ts';
export { PREVIEW, Previews } from './previews.ts';
export { VolatileOutflow } from './volatile.ts';
