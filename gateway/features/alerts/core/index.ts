export { isErrorValue, measuredBy } from '../../../devices/registry/error-values.ts';
export {
  isEvent,
  isHeldState,
  isInVolts,
  isOptional,
  own,
  quantityOf,
  sendsOnChange,
} from '../../../devices/registry/quantity.ts';
export type {
  Facts,
  NoDataCause,
  Notification,
  SiteFault,
  Value,
} from '../../notifications/facts.ts';
export { acknowledge } from './acknowledge.ts';
export { BATTERY_LOW, type Gauge, gaugeOf, isFlaggedGood, isLithiumIon, mayBeBars } from './battery.ts';
export { comparable, type Level, levelOf } from './comparison.ts';
export {
  type Condition,
  parseCondition,
  SYNTAX,
} from './condition.ts';
export { alertsAfterEdit, type EditSources } from './edited.ts';
export { hysteresisWarnings } from './hysteresis.ts';
export { ALERTS_PER_RULE_MAX, type Alert, type Alerts, detect, type Observation } from './machine.ts';
export { type Machines, machineOf, withParts } from './machines.ts';
export { conditionFor, readsAttributes, whenFor } from './own-limits.ts';
export { ProbeHealth, type ProbeOptions, type ProbeState } from './probe-health.ts';
export { breachesAfterEdit, fieldChanges, metricsLost, supplies } from './replacement.ts';
export {
  CLOCK_STEP_MS,
  dependsOnFacts,
  hysteresisOf,
  isAboutDevices,
  isAboutSites,
  movedWhen,
  type Rule,
  type RuleRecord,
  ruleOf,
  settingsOf,
  severityOf,
} from './rule.ts';
export { type DeviceRules, RuleIndex } from './rule-index.ts';
export {
  type FactSource,
  hasWildcard,
  isSelected,
  movedLocations,
  movedSelector,
  namesOnly,
  type Selector,
  selectedRefs,
  selectorOf,
  selectorText,
  selects,
} from './selector.ts';
export { sentenceOf, storedWords, valuesText, type Words } from './sentences.ts';
export { isInForce, isSilenced, isSilencedThroughout } from './silences.ts';
export {
  automationFaults,
  nodeLevels,
  type Report,
  reportSchema,
  type SiteView,
  siteLevels,
} from './site-levels.ts';
export { keyOf, NO_DEVICE, subjectOf } from './subject.ts';
export { bridgeOf, type Names, notificationOf, withFacts } from './summary.ts';
export { type Input, isBatteryLow, parseThreshold, refuse, type Threshold } from './threshold.ts';
export { endAll, isClosed, occurred, restate, step, type Transition, transition } from './transitions.ts';
export { checkThreshold, withUntil } from './until.ts';
export {
  alertVerdictOf,
  doubtedSamplesIn,
  idle,
  type Latest,
  type ReadWindow,
  readsField,
  type Sample,
  samplesIn,
  type Verdict,
  verdictOf,
  windowSample,
} from './verdict.ts';
export { amount, breachesOf, metricLabel, unitOf, valuesOf } from './wording.ts';
