export {
  type ChangeTarget,
  isSignedFor,
  type SignedChange,
  sealChange,
  signedChangeSchema,
  signedChangesIn,
} from './envelope.ts';
export {
  CHANGES_MAX,
  type ChangeOutcome,
  isFailure,
  outcomeText,
  SETUP_REPORT,
  SETUP_SETTING,
  type SetupItem,
  type SetupReport,
} from './report.ts';
