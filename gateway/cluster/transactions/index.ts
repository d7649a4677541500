export {
  type ChangeOperation,
  decisionKey,
  doneKey,
  lockKey,
  type Outcome,
  outcomeRecordSchema,
  type Prepared,
  preparedKey,
  preparedSchema,
  TRANSACTIONS_PREFIX,
} from './core/index.ts';
export { readCommitted, unlocked } from './guard.ts';
export { Recovery } from './recovery.ts';
export type { SiteGroup } from './run.ts';
export { KEYS_PER_SITE_MAX, randomId, type SiteChange, Transactor, type TransactorLimits } from './transactor.ts';
