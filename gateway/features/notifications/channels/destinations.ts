import { isIP } from 'node:net';
import { decryptSecret, encryptSecret, type SiteKeyRing } from '../../../../core/auth/index.ts';
import { hostOf } from '../../../../core/net/index.ts';
import type { AlertDestination, AlertRule } from '../../../../core/protocol/index.ts';
import { serviceOf } from '../../../../core/protocol/webhooks/index.ts';
import { sendEmail } from './email.ts';
import { DeliveryError, type Worded } from './message.ts';
import { sendWebhook } from './webhook.ts';

const PURPOSE = 'alert-destinations';

/** Rejects with a DeliveryError. */
export function sendTo(destination: AlertDestination, notification: Worded, signal: AbortSignal): Promise<void> {
  return destination.channel === 'webhook'
    ? sendWebhook(destination, notification, signal)
    : sendEmail(destination, notification);
}

/** Labels each destination. Duplicate labels get a number, so that a delivery error identifies one destination. */
export function describeDestinations(destinations: readonly AlertDestination[]): AlertRule['destinations'] {
  const described = destinations.map(describeDestination);
  return described.map((each, at) => {
    const earlier = described.slice(0, at).filter(({ label }) => label === each.label).length;
    return earlier === 0 ? each : { ...each, label: `${each.label} (${earlier + 1})` };
  });
}

/** A label that is safe to show to read-only users. It has only a URL's domain, since a subdomain may hold a token. */
function describeDestination(destination: AlertDestination): AlertRule['destinations'][number] {
  if (destination.channel === 'email') return { channel: 'email', label: destination.to.join(', ') };
  const host = hostOf(destination.url);
  return {
    channel: 'webhook',
    label: `${serviceOf(destination).name} ${isIP(host) ? host : host.split('.').slice(-2).join('.')}`,
  };
}

export function encryptDestinations(destinations: readonly AlertDestination[], keys: SiteKeyRing, saved = ''): string {
  // A record's revision covers the encrypted text, so that stays while the destinations and the site key do.
  const known = saved && decryptSecret(PURPOSE, saved, { siteKey: keys.siteKey });
  return JSON.stringify(known) === JSON.stringify(destinations) ? saved : encryptSecret(PURPOSE, destinations, keys);
}

/** Also tries previous site keys. Throws a DeliveryError. */
export function decryptDestinations(secret: string, keys: SiteKeyRing): AlertDestination[] {
  const destinations = decryptSecret(PURPOSE, secret, keys);
  if (destinations !== undefined) return destinations as AlertDestination[];
  throw new DeliveryError(
    'the destination was encrypted with an unknown site key; add the rule or contact again with --replace',
  );
}
