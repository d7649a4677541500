export { FeedBacklog } from './backlog.ts';
export { FairIntake, type IntakeShare } from './fair-intake.ts';
export { InputRules } from './input-rules.ts';
export { IntakeMonitor } from './intake-monitor.ts';
export { FeedOrigin } from './origin.ts';
export { FeedRecorder } from './recorder.ts';
export { RefusedRecords } from './refused.ts';
export { FeedRelay } from './relay.ts';
export { erasTopic, StandIn } from './stand-in.ts';
