import { truncated, type WebhookService } from '../descriptor.ts';

/* https://pushover.net/api and https://pushover.net/api/receipts */

const LENGTH_MAX = { title: 250, message: 1_024, url: 512 };
const PRIORITIES = { critical: 1, warning: 0, info: -1, resolved: -1 };
/** Makes Pushover repeat a message every `retry` seconds for `expire` seconds. It allows at most 50 repeats. */
const EMERGENCY = { priority: 2, retry: 60, expire: 3_000 };

export const pushover: WebhookService<'pushover'> = {
  name: 'pushover',
  title: 'Pushover',
  example: 'https://api.pushover.net/1/messages.json?token=TOKEN&user=KEY',
  urlFault: ({ searchParams }) =>
    searchParams.get('token') && searchParams.get('user') ? undefined : "needs an application's token and a user key",
  request({ title, text, state, severity = 'critical', link, emergencyId }, given) {
    const urgency =
      state === 'test'
        ? { ...EMERGENCY, expire: EMERGENCY.retry }
        : { priority: PRIORITIES[state === 'firing' ? severity : state] };
    const body = {
      ...Object.fromEntries(given.searchParams),
      title: truncated(title, LENGTH_MAX.title),
      message: truncated(text, LENGTH_MAX.message),
      ...(link && link.length <= LENGTH_MAX.url && { url: link }),
      ...(emergencyId ? { ...EMERGENCY, tags: emergencyId } : urgency),
    };
    return { url: new URL(given.pathname, given), body };
  },
  cancel: (emergencyId, given) => ({
    url: new URL(`receipts/cancel_by_tag/${emergencyId}.json`, given),
    body: { token: given.searchParams.get('token') },
  }),
  hints: { 400: "check the user key and the application's token", 429: "this month's messages are used up" },
};
