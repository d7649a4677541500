import {
  type AccountRecord,
  changedRecord,
  FACTS_ACCOUNT,
  hashPassword,
  type Scope,
  type ScopeFacts,
} from '../../../core/auth/index.ts';
import { accountWriter } from './accounts.ts';

export const STAFF = { username: 'sam', password: 'tomatoes and basil' };
export const GREENHOUSE: Scope = { locations: ['Greenhouse'], devices: ['hub.*', 'pump_*'] };
/** With these facts, the GREENHOUSE scope hides the device `vault`, and the metric `gain` of `mixed`, which is computed from `vault`. */
export const FACTS: ScopeFacts = {
  locations: [
    ['bench', 'Greenhouse'],
    ['mixed', 'Greenhouse'],
    ['vault', 'Office'],
  ],
  formulas: [['mixed', 'gain', [['vault', 'temperature']]]],
  renamed: [],
};
let passwordHash: Promise<string> | undefined;

/**
 * Returns functions that send a broker the scope of the user STAFF, and the `ScopeFacts` (such as device locations), as a gateway would.
 */
export async function scopeWriter(port: number) {
  const write = await accountWriter(port);
  passwordHash ??= hashPassword(STAFF.password);
  const login = { role: 'staff', passwordHash: await passwordHash, isRemoved: false, updatedMs: 0 } as const;
  let last: AccountRecord | undefined;
  return {
    setFacts: (facts: unknown) => write(FACTS_ACCOUNT, { role: 'client', isRemoved: true, facts }),
    setScope(scope: Scope | undefined) {
      // Each change builds on the last, or the broker would take them for concurrent ones and keep only what both allow.
      last = changedRecord(STAFF.username, last, { ...login, scope });
      const { updatedMs: _, ...record } = last;
      return write(STAFF.username, record);
    },
  };
}
