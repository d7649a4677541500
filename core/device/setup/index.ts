export { isSignedFor, type SignedChange, sealChange, signedChangeSchema, signedChangesIn } from './envelope.ts';
export { CHANGES_MAX, isFailure, outcomeText, SETUP_REPORT, SETUP_SETTING } from './report.ts';
export type { ChangeOutcome, ChangeTarget, SetupItem, SetupReport } from './schemas.ts';
