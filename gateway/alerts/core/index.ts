export { type Level, levelOf, parseCondition } from './condition.ts';
export {
  ALERTS_PER_RULE_MAX,
  type Alert,
  type Alerts,
  endAll,
  type Observation,
  step,
  type Transition,
} from './machine.ts';
export {
  CLOCK_STEP_MS,
  isAboutDevices,
  isInForce,
  isSilenced,
  matches,
  type Rule,
  type RuleRecord,
  settingsOf,
} from './rule.ts';
export { type DeviceRules, RuleIndex } from './rule-index.ts';
export { nodeLevels, type Report, reportSchema, type SiteView, siteLevels } from './site-levels.ts';
export { notificationOf } from './summary.ts';
