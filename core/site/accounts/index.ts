export { type AuditNotice, auditNoticeMessage, auditNoticeSchema, auditNoticeTopic } from './audit-notices.ts';
export { AccountCacheWriter, cachesOfMesh, markAccountsPending } from './cache.ts';
export { ACCOUNTS_FILE, type CachedMessages, readAccountCache } from './cache-files.ts';
export { certificateExpiryMs, EXPIRY_WARNING_MS } from './certificates.ts';
export {
  type Audit,
  addDevice,
  additionOf,
  forgetDevices,
  publishRemovals,
  removeDevice,
  revokeDevices,
  rotateDevice,
  rotateDevices,
  untilIssue,
} from './devices.ts';
export { AccountEditor, assertName } from './editor.ts';
export { followAccounts } from './follower.ts';
export { keyUseFilter, keyUseTopic, readKeyUse } from './key-use.ts';
export { type AccountScope, accountFilters, applyAccountMessage, issuedSinceIn } from './messages.ts';
export { readAccounts, writeAccounts } from './records.ts';
export { readRetained, readRetainedOnce } from './retained.ts';
export { type AccountSelection, groupTopic, readSelected } from './selection.ts';
