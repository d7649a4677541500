import type { AlertDestination } from '../../../../core/protocol/index.ts';
import { serviceOf } from '../../../../core/webhooks/index.ts';
import { callUrl } from './http.ts';
import { titleOf, type Worded } from './message.ts';

type Webhook = Extract<AlertDestination, { channel: 'webhook' }>;

/** Rejects with a DeliveryError. */
export function sendWebhook(
  webhook: Webhook,
  notification: Worded,
  signal: AbortSignal,
  timeoutMs?: number,
): Promise<void> {
  const { request, hints, statusIn } = serviceOf(webhook);
  const { words, ...json } = notification;
  const { id, isPast, isUnwatched, url: link } = json;
  const text = (words?.text ?? json.summary) + (link === undefined ? '' : `\n${link}`);
  // Neither is good news, so they are not styled as a recovery.
  const state = isPast || isUnwatched ? 'firing' : notification.state;
  const severity = isUnwatched && json.severity !== 'info' ? 'warning' : json.severity;
  const message = { title: titleOf(notification), text, state, severity, link, json };
  const { url = webhook.url, headers, body } = request(message, new URL(webhook.url));
  return callUrl(url, { headers: { ...headers, 'idempotency-key': id }, body, timeoutMs, hints, statusIn }, signal);
}
