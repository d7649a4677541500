import type { WebhookService } from '../descriptor.ts';

export const json: WebhookService<'json'> = {
  name: 'json',
  title: 'JSON',
  example: 'https://example.com/hook',
  request: (message) => ({ body: message.json }),
};
