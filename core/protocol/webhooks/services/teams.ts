import type { WebhookService } from '../descriptor.ts';

/* https://learn.microsoft.com/en-us/connectors/teams/#microsoft-teams-webhook */

const COLORS = { critical: 'Attention', warning: 'Warning', info: 'Default', resolved: 'Good', test: 'Default' };
const NOT_FOR_ANYONE = "the URL is incomplete, or the workflow's trigger is not open to anyone";

/** A TextRun shows its text as it is, whereas a TextBlock would read it as Markdown. */
const paragraph = (run: object): object => ({ type: 'RichTextBlock', inlines: [{ type: 'TextRun', ...run }] });

export const teams: WebhookService<'teams'> = {
  name: 'teams',
  title: 'Microsoft Teams',
  example: "the URL of a Teams workflow's webhook trigger",
  urls: /^[^/]+\.(?:logic\.azure\.(?:com|us)|api\.powerplatform\.com|webhook\.office\.com)\/|^outlook\.office(?:365)?\.com\/webhook/,
  request({ title, text, state, severity = 'critical', link, json }, { hostname }) {
    const color = COLORS[state === 'firing' ? severity : state];
    const content = {
      $schema: 'http://adaptivecards.io/schemas/adaptive-card.json',
      type: 'AdaptiveCard',
      version: '1.2',
      body: [paragraph({ text: title, weight: 'Bolder', color }), paragraph({ text })],
      ...(link && { actions: [{ type: 'Action.OpenUrl', title: 'Open the alert', url: link }] }),
    };
    const attachments = [{ contentType: 'application/vnd.microsoft.card.adaptive', contentUrl: null, content }];
    // Other Power Automate and Logic Apps flows have the same hosts as Teams workflows, and may read the JSON fields.
    const isConnector = /\.office(?:365)?\.com$/.test(hostname);
    return { body: { ...(isConnector ? {} : json), type: 'message', attachments } };
  },
  hints: { 401: NOT_FOR_ANYONE, 403: NOT_FOR_ANYONE, 410: 'the connector is retired; create a workflow' },
  statusIn: (body) => Number(/returned HTTP error (\d{3})/.exec(body)?.[1]) || undefined,
};
