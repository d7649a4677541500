import { hostOf, isLoopback } from '../../../../core/net/index.ts';
import type { AlertDestination } from '../../../../core/protocol/index.ts';
import { serviceOf } from '../../../../core/protocol/webhooks/index.ts';
import { callUrl } from './http.ts';
import type { Worded } from './message.ts';
import { titleOf } from './title.ts';

type Webhook = Extract<AlertDestination, { channel: 'webhook' }>;

/** Rejects with a DeliveryError. */
export function sendWebhook(
  webhook: Webhook,
  notification: Worded,
  signal: AbortSignal,
  timeoutMs?: number,
): Promise<void> {
  const { request, hints, statusIn } = serviceOf(webhook);
  const { words, facts: _, isRoutine = notification.isPast, ...json } = notification;
  const { id, isPast, isUnwatched, url: link } = json;
  const text = (words?.text ?? json.summary) + (link === undefined || isLoopback(hostOf(link)) ? '' : `\n${link}`);
  // Styles two cases as firing, so that they do not look like a recovery: a problem that is reported only after it ended (`isPast`), and an
  // alert that ended because its rule stopped watching the device (`isUnwatched`).
  const state = isPast || isUnwatched ? 'firing' : notification.state;
  const severity = isUnwatched && json.severity !== 'info' ? 'warning' : json.severity;
  const message = {
    title: titleOf(notification),
    text,
    state,
    severity,
    link,
    json,
    emergencyId: emergencyIdOf(notification),
  };
  const { url = webhook.url, headers, body } = request({ ...message, isRoutine }, new URL(webhook.url));
  return callUrl(url, { headers: { ...headers, 'idempotency-key': id }, body, timeoutMs, hints, statusIn }, signal);
}

/** Returns a function that stops the service from repeating a notification; undefined if the service does not repeat it. */
export function cancellationOf(webhook: Webhook, sent: Worded, signal: AbortSignal): (() => Promise<void>) | undefined {
  const id = emergencyIdOf(sent);
  const call = id === undefined ? undefined : serviceOf(webhook).cancel?.(id, new URL(webhook.url));
  return call && (() => callUrl(call.url ?? webhook.url, call, signal));
}

/**
 * An id for the notification of a critical, firing alert, which a push service may repeat until it is acknowledged. A notification about
 * the whole site gets no id, since it names no device and nobody could acknowledge it.
 */
function emergencyIdOf({ id, state, severity = 'critical', devices }: Worded): string | undefined {
  return state === 'firing' && severity === 'critical' && devices.length > 0 ? id.replace(/\W/g, '') : undefined;
}
