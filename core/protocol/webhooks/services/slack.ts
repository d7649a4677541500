import type { WebhookService } from '../descriptor.ts';

/* https://api.slack.com/reference/surfaces/formatting */

export const slack: WebhookService<'slack'> = {
  name: 'slack',
  title: 'Slack',
  example: 'https://hooks.slack.com/services/T0/B0/TOKEN',
  // Discord also takes Slack's format, under a suffix.
  urls: /^hooks\.slack(?:-gov)?\.com\/|^discord(?:app)?\.com\/api\/.*\/slack$/,
  request: ({ title, text }) => ({
    body: {
      // &, < and > start links and mentions.
      text: `${title}\n${text}`.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
      mrkdwn: false,
      unfurl_links: false,
      unfurl_media: false,
    },
  }),
  hints: { 404: 'the webhook was removed', 410: 'the channel is archived' },
};
