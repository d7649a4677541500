export { type Act, type AuditEntry, actSchema } from '../../../core/auth/audit/entry.ts';
export {
  type AuditLogOptions,
  addAuditAuthor,
  auditedTransaction,
  beginAuditLog,
  revokeAuditAuthor,
} from './append.ts';
export { type AuditAuthor, checkedAct } from './chain.ts';
export { checkedAppend } from './check-append.ts';
export { enrolAuthor, enrolInBackground, ROOT_AUTHOR, replaceAuditRoot, selfEnrolling } from './enrol.ts';
export { AUDIT_LOG_PREFIX, authorKey, HEAD_KEY } from './keys.ts';
export { lossesOf, lossMark, markRollback } from './losses.ts';
export { auditLogLines, entryAt } from './read.ts';
