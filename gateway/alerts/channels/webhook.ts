import type { AlertDestination, AlertNotification } from '../../../core/protocol/index.ts';
import { serviceOf } from '../../../core/webhooks/index.ts';
import { callUrl } from './http.ts';
import { titleOf } from './message.ts';

type Webhook = Extract<AlertDestination, { channel: 'webhook' }>;

/** Rejects with a DeliveryError. */
export function sendWebhook(
  webhook: Webhook,
  notification: AlertNotification,
  signal: AbortSignal,
  timeoutMs?: number,
): Promise<void> {
  const { request, hints, statusIn } = serviceOf(webhook);
  const { id, summary, severity, url: link } = notification;
  const text = link === undefined ? summary : `${summary}\n${link}`;
  // A past event is bad news, so it is not styled as a recovery.
  const state = notification.isPast ? 'firing' : notification.state;
  const message = { title: titleOf(notification), text, state, severity, link, json: notification };
  const { url = webhook.url, headers, body } = request(message, new URL(webhook.url));
  return callUrl(url, { headers: { ...headers, 'idempotency-key': id }, body, timeoutMs, hints, statusIn }, signal);
}
