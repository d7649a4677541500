import type { Logger } from 'pino';
import type { AccountDirectory, SiteKeyRing } from '../../../../core/auth/index.ts';
import { messageOf } from '../../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../../core/base/time/index.ts';
import {
  accountOf,
  contactKey,
  DeliveryError,
  decryptDestinations,
  generalNotice,
  hasLeft,
  sendTo,
} from '../../notifications/index.ts';
import type { Notification } from '../core/index.ts';
import { ruleKey } from '../state/records.ts';
import type { SavedAlerts } from './fallback.ts';

const RETRY_MS = 60_000;

interface Options {
  keys: SiteKeyRing;
  /** Returns the user accounts. Called only for a contact that belongs to a user, to check what that user may see. */
  accounts: () => AccountDirectory;
  clock: Clock;
  log: Logger;
  signal: AbortSignal;
}

/** For a gateway that cannot start: notifies each destination of its saved rules and contacts once, retrying until the signal aborts. */
export async function notifySaved(
  saved: SavedAlerts | undefined,
  notification: Notification,
  { keys, accounts, clock, log, signal }: Options,
): Promise<void> {
  const warn = (error: unknown): void => log.warn({ reason: messageOf(error) }, 'failed to deliver an alert');
  const destinations = (saved?.records ?? []).flatMap(({ key, value }) => {
    try {
      if (!key.startsWith(ruleKey('')) && !key.startsWith(contactKey(''))) return [];
      const record = JSON.parse(value);
      const staff = record.isLimited && accountOf(record, { accounts });
      if ((record.isLimited && !staff) || (record.user && hasLeft(record, { accounts }))) return [];
      const sent = staff?.scope ? generalNotice(notification, 'firing') : notification;
      return record.secret
        ? decryptDestinations(record.secret, keys).map((destination) => ({ destination, sent }))
        : [];
    } catch (error) {
      warn(error);
      return [];
    }
  });
  const distinct = new Map(destinations.map((each) => [JSON.stringify(each), each]));
  const deliveries = [...distinct.values()].map(async ({ destination, sent }) => {
    while (!signal.aborted) {
      try {
        return await sendTo(destination, sent, signal);
      } catch (error) {
        warn(error);
        if (error instanceof DeliveryError && error.isFinal) return;
        await delay(clock, RETRY_MS, signal);
      }
    }
  });
  await Promise.all(deliveries);
}
