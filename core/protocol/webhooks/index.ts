import type { WebhookService } from './descriptor.ts';
import { discord } from './services/discord.ts';
import { json } from './services/json.ts';
import { ntfy } from './services/ntfy.ts';
import { pushover } from './services/pushover.ts';
import { slack } from './services/slack.ts';
import { teams } from './services/teams.ts';
import { telegram } from './services/telegram.ts';

export { NTFY_SERVER, NTFY_TOPIC, newNtfyTopic, ntfyAppLink, shownServer } from './ntfy-topics.ts';

/* The console's browser bundle includes this folder, so it imports nothing else. */

/** The first service whose `urls` match is a URL's default. */
export const WEBHOOK_SERVICES = [json, ntfy, slack, discord, telegram, teams, pushover] as const;

export type WebhookFormat = (typeof WEBHOOK_SERVICES)[number]['name'];
export const WEBHOOK_FORMATS: readonly WebhookFormat[] = WEBHOOK_SERVICES.map(({ name }) => name);

export function serviceOf(webhook: { url: string; format?: string | undefined }): WebhookService {
  const { hostname, pathname } = new URL(webhook.url);
  const named = WEBHOOK_SERVICES.find(({ name }) => name === webhook.format);
  return named ?? WEBHOOK_SERVICES.find(({ urls }) => urls?.test(hostname + pathname)) ?? json;
}
