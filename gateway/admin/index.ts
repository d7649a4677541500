export { accountChangeSchema, accountListSchema, adminAccount, changeAccount, listAccounts } from './accounts.ts';
export { type AdminConfig, adminConfigSchema } from './config.ts';
export { describeSite } from './describe.ts';
export { certificateRequestSchema, issueDeviceCertificate } from './device-certificates.ts';
export {
  localSiteKeys,
  passwordRequestSchema,
  publicKeysSchema,
  type SiteKeys,
  unsignedReleaseSchema,
} from './site-keys.ts';
export { type SnapshotRecord, snapshotRecordSchema, snapshotSite } from './snapshot.ts';
