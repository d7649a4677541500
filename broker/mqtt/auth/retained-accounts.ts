import { type AccountScope, accountFilters, applyAccountMessage } from '../../../core/accounts/index.ts';
import type { RetainedStore } from '../../persistence/state/index.ts';

/** Keeps the directory in sync with this broker's own retained messages, so that logins need no other process. */
export function followRetainedAccounts(
  retained: Pick<RetainedStore, 'matching' | 'onChange'>,
  scope: AccountScope,
): void {
  for (const filter of accountFilters(scope.site)) {
    for (const { topic, payload } of retained.matching(filter)) applyAccountMessage(scope, topic, payload);
  }
  retained.onChange((_, added) => added && applyAccountMessage(scope, added.topic, added.payload));
}
