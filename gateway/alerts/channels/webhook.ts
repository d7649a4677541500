import { basicAuthHeader } from '../../../core/auth/index.ts';
import { errnoOf } from '../../../core/errors/index.ts';
import type { AlertDestination, AlertNotification, WebhookFormat } from '../../../core/protocol/index.ts';
import { DeliveryError, loginOf, TIMEOUT_MS, titleOf } from './message.ts';

type Webhook = Extract<AlertDestination, { channel: 'webhook' }>;

const FORMAT_BY_HOST = new Map<string, WebhookFormat>([
  ['hooks.slack.com', 'slack'],
  ['ntfy.sh', 'ntfy'],
]);
/** The 4xx statuses that are retried. Other 4xx statuses and redirects are permanent failures. */
const RETRIED_STATUSES = [408, 425, 429];
/** https://docs.ntfy.sh/publish/: tags that name an emoji are shown as one. */
const NTFY = {
  firing: { priority: 'high', tags: 'warning' },
  resolved: { priority: 'default', tags: 'white_check_mark' },
  test: { priority: 'default', tags: 'bell' },
};

export function formatOf({ url, format }: Webhook): WebhookFormat {
  return format ?? FORMAT_BY_HOST.get(new URL(url).hostname) ?? 'json';
}

/** Rejects with a DeliveryError. */
export async function sendWebhook(
  webhook: Webhook,
  notification: AlertNotification,
  signal: AbortSignal,
  timeoutMs = TIMEOUT_MS,
): Promise<void> {
  const url = new URL(webhook.url);
  const login = loginOf(url);
  [url.username, url.password] = ['', ''];
  const { headers, body } = requestOf(formatOf(webhook), notification);
  headers['idempotency-key'] = notification.id;
  if (login !== undefined) headers['authorization'] = basicAuthHeader(login.user, login.pass);
  const timeout = AbortSignal.timeout(timeoutMs);
  let status: number;
  try {
    const init = { method: 'POST', headers, body, redirect: 'manual' } as const;
    const response = await fetch(url, { ...init, signal: AbortSignal.any([signal, timeout]) });
    status = response.status;
    await response.body?.cancel().catch(() => {});
  } catch (error) {
    if (timeout.aborted) throw new DeliveryError(`no response within ${timeoutMs / 1_000} s`);
    throw new DeliveryError(`connection failed (${errnoOf((error as Error).cause) ?? 'no code'})`);
  }
  if (status < 300) return;
  const hint = status < 400 ? '; redirects are not followed' : '';
  throw new DeliveryError(`HTTP ${status}${hint}`, status < 500 && !RETRIED_STATUSES.includes(status));
}

function requestOf(
  format: WebhookFormat,
  notification: AlertNotification,
): { headers: Record<string, string>; body: string } {
  const json = { 'content-type': 'application/json' };
  const title = titleOf(notification);
  switch (format) {
    case 'json':
      return { headers: json, body: JSON.stringify(notification) };
    case 'ntfy':
      return {
        headers: { 'content-type': 'text/plain; charset=utf-8', title, ...NTFY[notification.state] },
        body: notification.summary,
      };
    case 'slack': {
      // Escapes &, < and >, which start Slack links and mentions: https://api.slack.com/reference/surfaces/formatting
      const text = `${title}\n${notification.summary}`
        .replaceAll('&', '&amp;')
        .replaceAll('<', '&lt;')
        .replaceAll('>', '&gt;');
      return { headers: json, body: JSON.stringify({ text, mrkdwn: false, unfurl_links: false, unfurl_media: false }) };
    }
  }
}
