import { truncated, type WebhookService } from '../descriptor.ts';

/* https://docs.ntfy.sh/publish/ */

/** Tags that name an emoji are shown as one. */
const STYLES = {
  critical: { priority: '5', tags: 'warning' },
  routine: { priority: 'high', tags: 'warning' },
  warning: { priority: 'default', tags: 'warning' },
  info: { priority: 'low', tags: 'bell' },
  resolved: { priority: 'default', tags: 'white_check_mark' },
  test: { priority: 'default', tags: 'bell' },
};
/** The query parameters that set a priority. ntfy prefers the header to them, and knows them only in lower case. */
const PRIORITY_KEY = /^(?:x-priority|priority|prio|p)$/i;
/** ntfy refuses a message with any other priority, so a mistyped one is ignored. */
const PRIORITY = /^ *(?:[1-5]|min|low|default|high|max|urgent) *$/i;
/** A message over 4,096 bytes becomes an attachment, and a UTF-16 unit takes up to 3. */
const LENGTH_MAX = 1_365;

/** Encodes a header value as in RFC 2047, unless it is printable ASCII without `=?`. ntfy decodes this from version 2.4.0. */
const encoded = (text: string): string =>
  /[^ -~]|=\?/.test(text) ? `=?UTF-8?B?${btoa(String.fromCharCode(...new TextEncoder().encode(text)))}?=` : text;

export const ntfy: WebhookService<'ntfy'> = {
  name: 'ntfy',
  title: 'ntfy',
  example: 'https://ntfy.sh/TOPIC',
  urls: /^ntfy\.sh\//,
  urlFault: ({ pathname }) => (pathname === '/' ? 'needs a topic' : undefined),
  request({ title, text, state, isRoutine, severity, link }, { searchParams }) {
    const { priority, tags } = STYLES[state === 'firing' ? (severity ?? (isRoutine ? 'routine' : 'critical')) : state];
    const given = [...searchParams].find(([key, value]) => PRIORITY_KEY.test(key) && PRIORITY.test(value))?.[1];
    const headers = { title: encoded(title), priority: given ?? priority, tags, ...(link && { click: link }) };
    return { headers, body: truncated(text, LENGTH_MAX) };
  },
  hasDailyQuota: true,
  hints: { 401: 'check the login or token', 403: 'the topic needs a login with write access' },
};
