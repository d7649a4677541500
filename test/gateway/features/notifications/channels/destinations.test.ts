import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import {
  type AlertDestination,
  type AlertNotification,
  alertRuleRequestSchema,
} from '../../../../../core/protocol/index.ts';
import { serviceOf } from '../../../../../core/protocol/webhooks/index.ts';
import {
  decryptDestinations,
  encryptDestinations,
  sendTo,
} from '../../../../../gateway/features/notifications/channels/index.ts';
import { sendWebhook } from '../../../../../gateway/features/notifications/channels/webhook.ts';
import { certificateFolder, ownCertificate } from '../../../../support/certificates.ts';
import { WebhookReceiver } from '../../../../support/webhook.ts';

const { signal } = new AbortController();
const PAYLOAD: AlertNotification = {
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
const NOTIFICATION = { ...PAYLOAD, facts: { kind: 'values' } } as const;

describe('a webhook', () => {
  let webhook: WebhookReceiver;
  const send = (more: object = {}): Promise<void> =>
    sendTo({ channel: 'webhook', url: webhook.url, ...more }, NOTIFICATION, signal);

  beforeEach(async () => {
    webhook = await WebhookReceiver.start();
  });
  afterEach(() => webhook.stop());

  it('gets labels only in a format for people', async () => {
    const words = { rule: 'Zu warm ☀', device: 'Kühlraum', when: '', since: '', text: 'It is 49.1 °F' };
    for (const format of ['json', 'ntfy'] as const)
      await sendTo({ channel: 'webhook', url: webhook.url, format }, { ...NOTIFICATION, words }, signal);
    const title = `=?UTF-8?B?${Buffer.from('Alarm: Zu warm ☀ (Kühlraum)').toString('base64')}?=`;
    expect(webhook.requests).toMatchObject([
      { body: JSON.stringify(PAYLOAD) },
      { headers: { title }, body: words.text },
    ]);
  });

  it("gets JSON with the idempotency key, and the URL's login as Basic authentication", async () => {
    await send({ url: webhook.url.replace('//', '//ada:p%40ss@') });
    expect(webhook.notifications).toEqual([PAYLOAD]);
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
      headers: { title: 'Alarm: mode (freezer)', priority: '5' },
    });
    expect(JSON.parse(slack?.body ?? '')).toMatchObject({
      text: 'Alarm: mode (freezer)\nfreezer: mode is &lt;!channel&gt; &amp; *é*',
      mrkdwn: false,
    });
  });

  it('marks a past event, and does not style it as a recovery', async () => {
    const past = { ...NOTIFICATION, state: 'resolved', isPast: true } as const;
    await sendTo({ channel: 'webhook', url: webhook.url, format: 'ntfy' }, past, signal);
    expect(webhook.requests.at(-1)?.headers).toMatchObject({
      title: 'During an outage: mode (freezer)',
      priority: 'high',
    });
  });

  const sent = async (more: object, summary = NOTIFICATION.summary) => {
    await sendTo({ channel: 'webhook', url: webhook.url, ...more }, { ...NOTIFICATION, summary }, signal);
    const { path, body, headers } = webhook.requests.at(-1) ?? expect.unreachable();
    expect(headers['content-type']).toBe('application/json');
    return { path, ...JSON.parse(body) };
  };

  it('gives Discord plain text without mentions, and waits until it is saved', async () => {
    const summary = '# @everyone <@1> [a](b) *x* _y_ dew_point > -15';
    expect(await sent({ format: 'discord', url: `${webhook.url}?thread_id=7` }, summary)).toEqual({
      path: '/hook/s3cr3t?thread_id=7&wait=true',
      content: 'Alarm: mode (freezer)\n\\# @everyone \\<@1> [a]\\(b) \\*x\\* \\_y\\_ dew_point > -15',
      allowed_mentions: { parse: [] },
      flags: 4,
    });
    const { content } = await sent({ format: 'discord' }, `x${'🥶'.repeat(2_000)}`);
    expect([content.length <= 2_000, content.isWellFormed()]).toEqual([true, true]);
  });

  it.each(['', '/', '/sendMessage'])("gives Telegram the URL's chat and plain text (path %j)", async (suffix) => {
    const url = new URL(`/bot1:abc${suffix}?chat_id=-100&message_thread_id=4&parse_mode=HTML`, webhook.url).href;
    expect(await sent({ format: 'telegram', url })).toEqual({
      path: '/bot1:abc/sendMessage',
      chat_id: '-100',
      message_thread_id: 4,
      text: `Alarm: mode (freezer)\n${NOTIFICATION.summary}`,
      link_preview_options: { is_disabled: true },
    });
  });

  it('gives Teams an Adaptive Card, beside the JSON fields that other flows read', async () => {
    const { type, attachments, path, ...fields } = await sent({ format: 'teams' });
    expect([type, fields]).toEqual(['message', PAYLOAD]);
    const runs = ['Alarm: mode (freezer)', NOTIFICATION.summary].map((text) => ({ type: 'TextRun', text }));
    expect(attachments).toMatchObject([
      {
        contentType: 'application/vnd.microsoft.card.adaptive',
        content: { type: 'AdaptiveCard', body: runs.map((run) => ({ type: 'RichTextBlock', inlines: [run] })) },
      },
    ]);
  });

  it('retries when a Teams connector reports its rate limit with HTTP 200', async () => {
    webhook.respond = (response) =>
      void response.end('Microsoft Teams endpoint returned HTTP error 429 with ContextId');
    await expect(send({ format: 'teams' })).rejects.toMatchObject({ isFinal: false, message: 'HTTP 429' });
  });

  it.each([
    ['ntfy.sh/x', 'ntfy'],
    ['ntfy.sh.example/x', 'json'],
    ['example.com/a.webhook.office.com/x', 'json'],
    ['hooks.slack.com/services/x', 'slack'],
    ['discord.com/api/webhooks/1/x', 'discord'],
    ['ptb.discordapp.com/api/v10/webhooks/1/x', 'discord'],
    ['discord.com/api/webhooks/1/x/slack', 'slack'],
    ['api.telegram.org/bot1:x/sendMessage?chat_id=1', 'telegram'],
    ['prod-1.westeurope.logic.azure.com:443/workflows/x', 'teams'],
    ['default1.2.environment.api.powerplatform.com:443/powerautomate/x', 'teams'],
    ['farm.webhook.office.com/webhookb2/x', 'teams'],
  ])('at %s has the format %s', (address, format) => {
    expect(serviceOf({ url: `https://${address}` }).name).toBe(format);
  });

  it.each([
    ['https://api.telegram.org/bot1:x/sendMessage', 'chat_id'],
    ['https://t.me/farm_bot', "bot's token"],
    ['https://discord.com/channels/1/2', 'that of a webhook'],
    ['https://ntfy.sh', 'needs a topic'],
    ['ntfy.sh/x', 'must be a URL'],
  ])('is refused at %s', (url, reason) => {
    const rule = { name: 'a', when: 'silent', destinations: [{ channel: 'webhook', url }] };
    expect(alertRuleRequestSchema.safeParse(rule).error?.issues[0]?.message).toContain(reason);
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

  async function mailServer(options = {}) {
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
      ...options,
    });
    server.on('error', () => {});
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => new Promise((resolve) => server.close(resolve)));
    const { port } = server.server.address() as AddressInfo;
    const send = (to: string, password = 'p%40ss'): Promise<void> =>
      sendTo({ channel: 'email', to: [to], smtp: `smtp://ada:${password}@127.0.0.1:${port}` }, NOTIFICATION, signal);
    const sendVia = (login: string, more = {}) =>
      sendTo(
        { channel: 'email', to: ['ops@example.com'], smtp: `${login}127.0.0.1:${port}`, ...more },
        NOTIFICATION,
        signal,
      );
    return { mails, send, sendVia };
  }

  async function certificateFor(host: string) {
    const { ca, files } = await ownCertificate(certificateFolder(), [host]);
    return { ca, cert: readFileSync(files.certFile, 'utf8'), key: readFileSync(files.keyFile, 'utf8') };
  }

  it('uses STARTTLS on loopback if the server requires it, and is from the login', async () => {
    const { cert, key } = await certificateFor('mail.example');
    const { mails, sendVia } = await mailServer({ cert, key, allowInsecureAuth: false, disabledCommands: [] });
    await sendVia('smtp://farm%40example.org:p%40ss@');
    await sendVia('smtp://apikey:p%40ss@');
    expect(mails.map((mail) => /^From: (.*)/m.exec(mail)?.[1])).toEqual(['farm@example.org', 'ops@example.com']);
    await expect(sendVia('smtp://')).rejects.toThrow('requires a login or TLS (SMTP 530)');
    await expect(sendVia('smtps://')).rejects.toThrow('does not start with TLS');
  });

  it('names an untrusted certificate, and trusts the given CA or certificate only', async () => {
    const [own, other] = [await certificateFor('127.0.0.1'), await certificateFor('mail.example')];
    const login = 'smtps://ada:p%40ss@';
    const named = await mailServer({ cert: own.cert, key: own.key, secure: true });
    await expect(named.sendVia(login)).rejects.toThrow('not trusted; give it or its CA with --smtp-ca');
    await expect(named.sendVia(login, { ca: other.ca })).rejects.toThrow('not trusted');
    await named.sendVia(login, { ca: own.ca.replaceAll('\n', ' ') });
    const misnamed = await mailServer({ cert: other.cert, key: other.key, disabledCommands: [] });
    await expect(misnamed.sendVia('smtp://ada:p%40ss@', { ca: other.ca })).rejects.toThrow('for another host name');
    await misnamed.sendVia('smtp://ada:p%40ss@', { ca: other.cert });
    expect([named.mails.length, misnamed.mails.length]).toEqual([1, 1]);
  });

  it('is not sent in plain text when a certificate is given', async () => {
    const { ca } = await certificateFor('127.0.0.1');
    const { mails, sendVia } = await mailServer();
    await expect(sendVia('smtp://ada:p%40ss@', { ca })).rejects.toThrow('no usable STARTTLS');
    expect(mails).toEqual([]);
  });

  it('has the idempotency key as its Message-ID, and the summary in its body only', async () => {
    const { mails, send } = await mailServer();
    await send('ops@example.com');
    const [headers, body] = mails[0]?.split('\r\n\r\n') ?? [];
    expect(headers?.split('\r\n')).toEqual(
      expect.arrayContaining([
        'Subject: Alarm: mode (freezer) [FIRING]',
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

it('links to the alert in every webhook format, and lowers the priority with the severity', async () => {
  const receiver = await WebhookReceiver.start();
  const sent = { ...NOTIFICATION, severity: 'info', url: 'https://farm.example/alerts/freezer' } as const;
  for (const format of ['ntfy', 'json', 'slack', 'discord', 'telegram', 'teams'] as const)
    await sendTo({ channel: 'webhook', url: receiver.url, format }, sent, new AbortController().signal);
  await receiver.stop();
  expect(receiver.requests.filter(({ body }) => body.includes(sent.url))).toHaveLength(6);
  expect(receiver.requests[0]?.headers).toMatchObject({
    click: sent.url,
    priority: 'low',
    title: expect.stringContaining('Note: '),
  });
});
