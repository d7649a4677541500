import { truncated, type WebhookService } from '../descriptor.ts';

/* https://discord.com/developers/docs/resources/webhook#execute-webhook */

const LENGTH_MAX = 2_000;
const SUPPRESS_EMBEDS = 4;
/** The characters that start formatting, a masked link or a mention. An underscore within a word does not. */
const MARKDOWN = /[\\*~|`]|_(?![a-z\d])|(?<![a-z\d])_|(?<=\])\(|<(?=\S)|(?<=^ *)[>#-]/gim;

export const discord: WebhookService<'discord'> = {
  name: 'discord',
  title: 'Discord',
  example: 'https://discord.com/api/webhooks/ID/TOKEN',
  urls: /^(?:\w+\.)?discord(?:app)?\.com\//,
  urlFault: ({ pathname }) => (/^\/(?:channels|invite)\//.test(pathname) ? 'must be that of a webhook' : undefined),
  request({ title, text }, given) {
    const url = new URL(given);
    // Without this, Discord reports success for a message that it does not save.
    url.searchParams.set('wait', 'true');
    const content = truncated(`${title}\n${text}`.replace(MARKDOWN, '\\$&'), LENGTH_MAX);
    return { url, body: { content, allowed_mentions: { parse: [] }, flags: SUPPRESS_EMBEDS } };
  },
  hints: { 400: 'a forum channel needs ?thread_id=ID', 401: "check the URL's token", 404: 'the webhook was removed' },
};
