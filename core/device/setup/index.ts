export {
  type ChangeTarget,
  isSignedFor,
  newChangeKeys,
  openChange,
  type SignedChange,
  sealChange,
  signChange,
  signedChangeSchema,
  signedChangesIn,
} from './envelope.ts';
export { type ChangeOutcome, SETUP_REPORT, SETUP_SETTING, type SetupItem, type SetupReport } from './report.ts';
