export { changeAccount, listAccounts, listKeyUse, withBrokers } from './accounts.ts';
export { auditedGrants, changeAcl } from './acl.ts';
export { adminConfigSchema } from './config.ts';
export { describeSite } from './describe.ts';
export { type DeviceCertificate, issueDeviceCertificate } from './device-certificates.ts';
export { readDeviceFile } from './device-file.ts';
export { grantsOfRow, kindGrants, kindOfAccount } from './device-kinds.ts';
export {
  changeLabel,
  LABELS,
  LABELS_PREFIX,
  labelChange,
  readLabels,
  type WritesOfMove,
  withChange,
} from './device-labels.ts';
export { deviceSettings } from './device-settings.ts';
export { callThroughBroker, editDevices } from './devices.ts';
export { httpSettings } from './http-settings.ts';
export { summarizeKeys } from './key-status.ts';
export { changeLabels } from './label-batches.ts';
export { LabelMirror } from './label-mirror.ts';
export { tagOf, writeLabelPoints } from './label-points.ts';
export { accessOf, lockOutDevices, namesMatching, type Revocation, removeDevices } from './revocations.ts';
export { releaseFor } from './site-keys.ts';
export {
  type BackupSource,
  CLUSTER_KEYS,
  type SnapshotRecord,
  type SnapshotSources,
  snapshotRecordSchema,
  snapshotSite,
} from './snapshot.ts';
export { passwordHolder, removeUser, setPassword, userOf } from './users.ts';
