import type { Logger } from 'pino';
import type { SiteKeyRing } from '../../../core/auth/index.ts';
import { messageOf } from '../../../core/errors/index.ts';
import type { AlertNotification } from '../../../core/protocol/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import { DeliveryError, decryptDestinations, sendTo } from './channels/index.ts';
import type { SavedAlerts } from './fallback.ts';
import { contactKey, ruleKey } from './records.ts';

const RETRY_MS = 60_000;

/** For a gateway that cannot start: notifies each destination of its saved rules and contacts once, retrying until the signal aborts. */
export async function notifySaved(
  saved: SavedAlerts | undefined,
  notification: AlertNotification,
  { keys, clock, log, signal }: { keys: SiteKeyRing; clock: Clock; log: Logger; signal: AbortSignal },
): Promise<void> {
  const warn = (error: unknown): void => log.warn({ reason: messageOf(error) }, 'failed to deliver an alert');
  const destinations = (saved?.records ?? []).flatMap(({ key, value }) => {
    try {
      const hasSecret = key.startsWith(ruleKey('')) || key.startsWith(contactKey(''));
      const secret = hasSecret && JSON.parse(value).secret;
      return secret ? decryptDestinations(secret, keys) : [];
    } catch (error) {
      warn(error);
      return [];
    }
  });
  const distinct = new Map(destinations.map((each) => [JSON.stringify(each), each]));
  const deliveries = [...distinct.values()].map(async (destination) => {
    while (!signal.aborted) {
      try {
        return await sendTo(destination, notification, signal);
      } catch (error) {
        warn(error);
        if (error instanceof DeliveryError && error.isFinal) return;
        await delay(clock, RETRY_MS, signal);
      }
    }
  });
  await Promise.all(deliveries);
}
