export {
  accountChangeSchema,
  accountListSchema,
  adminAccount,
  changeAccount,
  listAccounts,
  listKeyUse,
} from './accounts.ts';
export { type AdminConfig, adminConfigSchema } from './config.ts';
export { describeSite } from './describe.ts';
export { certificateRequestSchema, issueDeviceCertificate } from './device-certificates.ts';
export { kindGrants } from './device-kinds.ts';
export { changeLabel, readLabels } from './device-labels.ts';
export { deviceSettings } from './device-settings.ts';
export { callThroughBroker, editDevices } from './devices.ts';
export { keyStatusSchema, keySummarySchema, rotateRequestSchema, summarizeKeys } from './key-status.ts';
export {
  localSiteKeys,
  passwordRequestSchema,
  publicKeysSchema,
  releaseFor,
  type SiteKeys,
  unsignedReleaseSchema,
} from './site-keys.ts';
export { type SnapshotRecord, snapshotRecordSchema, snapshotSite } from './snapshot.ts';
