import { once } from 'node:events';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { AlertDestination, AlertNotification } from '../../../../core/protocol/index.ts';
import { decryptDestinations, encryptDestinations, sendTo } from '../../../../gateway/alerts/channels/index.ts';
import { formatOf, sendWebhook } from '../../../../gateway/alerts/channels/webhook.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';

const { signal } = new AbortController();
const NOTIFICATION: AlertNotification = {
  id: 'abc-7',
  site: 'home',
  rule: 'mode',
  when: 'mode != eco',
  state: 'firing',
  device: 'freezer',
  devices: ['freezer'],
  count: 1,
  atMs: 1_700_000_000_000,
  sinceMs: 1_700_000_000_000,
  summary: 'freezer: mode is <!channel> & *é*',
};

describe('a webhook', () => {
  let webhook: WebhookReceiver;
  const send = (more: object = {}): Promise<void> =>
    sendTo({ channel: 'webhook', url: webhook.url, ...more }, NOTIFICATION, signal);

  beforeEach(async () => {
    webhook = await WebhookReceiver.start();
  });
  afterEach(() => webhook.stop());

  it("gets JSON with the idempotency key, and the URL's login as Basic authentication", async () => {
    await send({ url: webhook.url.replace('//', '//ada:p%40ss@') });
    expect(webhook.notifications).toEqual([NOTIFICATION]);
    expect(webhook.requests[0]?.headers).toMatchObject({
      'idempotency-key': 'abc-7',
      authorization: `Basic ${btoa('ada:p@ss')}`,
    });
  });

  it("keeps a device's text out of ntfy's headers and Slack's markup", async () => {
    await send({ format: 'ntfy' });
    await send({ format: 'slack' });
    const [ntfy, slack] = webhook.requests;
    expect(ntfy).toMatchObject({
      body: NOTIFICATION.summary,
      headers: { title: '[FIRING] mode: freezer', priority: 'high' },
    });
    expect(JSON.parse(slack?.body ?? '')).toMatchObject({
      text: '[FIRING] mode: freezer\nfreezer: mode is &lt;!channel&gt; &amp; *é*',
      mrkdwn: false,
    });
  });

  it('has a format by its host', () => {
    const hosts = ['ntfy.sh', 'hooks.slack.com', 'ntfy.sh.example'];
    expect(hosts.map((host) => formatOf({ channel: 'webhook', url: `https://${host}/x` }))).toEqual([
      'ntfy',
      'slack',
      'json',
    ]);
  });

  it.each([
    [307, true],
    [404, true],
    [429, false],
    [503, false],
  ])('fails on HTTP %i, permanently: %s', async (status, isFinal) => {
    webhook.respond = (response) => void response.writeHead(status, { location: webhook.url }).end();
    await expect(send()).rejects.toMatchObject({ isFinal, message: expect.stringContaining(`HTTP ${status}`) });
    expect(webhook.requests).toHaveLength(1);
  });

  it('times out', async () => {
    webhook.respond = () => {};
    const sent = sendWebhook({ channel: 'webhook', url: webhook.url }, NOTIFICATION, signal, 50);
    await expect(sent).rejects.toMatchObject({ isFinal: false, message: 'no response within 0.05 s' });
  });
});

describe('an e-mail', () => {
  type Done = (error?: Error | null, result?: object) => void;
  const refusal = (responseCode: number): Error => Object.assign(new Error('no'), { responseCode });

  async function mailServer(): Promise<{ mails: string[]; send: (to: string, password?: string) => Promise<void> }> {
    const { SMTPServer } = createRequire(import.meta.url)('smtp-server');
    const mails: string[] = [];
    const server = new SMTPServer({
      allowInsecureAuth: true,
      disabledCommands: ['STARTTLS'],
      disableReverseLookup: true,
      onAuth: ({ password }: { password: string }, _: unknown, done: Done) =>
        password === 'p@ss' ? done(null, { user: 'ada' }) : done(refusal(535)),
      onRcptTo: ({ address }: { address: string }, _: unknown, done: Done) =>
        done(address.startsWith('busy') ? refusal(451) : null),
      onData: async (stream: Readable, _: unknown, done: Done) => {
        mails.push(await text(stream));
        done();
      },
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => new Promise((resolve) => server.close(resolve)));
    const { port } = server.server.address() as AddressInfo;
    const send = (to: string, password = 'p%40ss'): Promise<void> =>
      sendTo({ channel: 'email', to: [to], smtp: `smtp://ada:${password}@127.0.0.1:${port}` }, NOTIFICATION, signal);
    return { mails, send };
  }

  it('has the idempotency key as its Message-ID, and the summary in its body only', async () => {
    const { mails, send } = await mailServer();
    await send('ops@example.com');
    const [headers, body] = mails[0]?.split('\r\n\r\n') ?? [];
    expect(headers?.split('\r\n')).toEqual(
      expect.arrayContaining([
        'Subject: [FIRING] mode: freezer',
        'To: ops@example.com',
        'Message-ID: <abc-7@example.com>',
      ]),
    );
    expect(body).toContain('mode is <!channel>');
  });

  it('is retried after a temporary refusal, but not after a wrong password', async () => {
    const { send } = await mailServer();
    await expect(send('busy@example.com')).rejects.toMatchObject({ isFinal: false });
    await expect(send('ops@example.com', 'wrong')).rejects.toMatchObject({
      isFinal: true,
      message: 'the mail server refused the login (SMTP 535)',
    });
  });
});

it('decrypts destinations after a key rotation, and not with another key', () => {
  const destinations: AlertDestination[] = [{ channel: 'webhook', url: 'https://hooks.example/x' }];
  const secret = encryptDestinations(destinations, { siteKey: 'old' });
  expect(
    decryptDestinations(secret, { siteKey: 'new', previousSiteKeys: [{ siteKey: 'old', replacedMs: 0 }] }),
  ).toEqual(destinations);
  expect(() => decryptDestinations(secret, { siteKey: 'new' })).toThrow('unknown site key');
});
