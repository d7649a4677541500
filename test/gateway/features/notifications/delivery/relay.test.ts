import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { createRequire } from 'node:module';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { systemClock as clock } from '../../../../../core/base/time/index.ts';
import { defineMethod, Rpc } from '../../../../../gateway/cluster/transport/rpc/index.ts';
import { Relay } from '../../../../../gateway/features/notifications/delivery/relay.ts';
import { WebhookReceiver } from '../../../../support/webhook.ts';

const EVENT = { id: 'e1', site: 'home', rule: 'warm', when: 'v > 1', state: 'firing', summary: 'Warm' } as const;
const PAYLOAD = { ...EVENT, atMs: 0, sinceMs: 0, device: 'probe', devices: ['probe'], count: 1 };
const NOTIFICATION = { ...PAYLOAD, facts: { kind: 'values' } } as const;
const { signal } = new AbortController();

/** Returns the first of three gateways' relays. `asked` collects the others as it turns to them. With `reply`, they only send that. */
function relayOfThree(asked = new Set<string>(), reply?: object): Relay {
  const listeners = new Map();
  const relays = ['a', 'b', 'c'].map((name) => {
    const transport = {
      onFrame(_: string, listener: unknown) {
        listeners.set(name, listener);
        return () => void listeners.delete(name);
      },
      onPeerUp: () => () => {},
      send(peer: string, _: string, bytes: Uint8Array) {
        if (name === 'a') asked.add(peer);
        queueMicrotask(() => listeners.get(peer)?.(name, bytes));
        return true;
      },
    };
    const options = { transport, clock, random: seededRandom(name), log: pino({ level: 'silent' }) };
    if (!reply || name === 'a') return new Relay(options, () => ['b', 'c']);
    const rpc = new Rpc({ ...options, channel: 'notifications' });
    rpc.handle(defineMethod({ name: 'notification.deliver', request: z.unknown(), reply: z.unknown() }), () => reply);
    return rpc;
  });
  for (const relay of relays) onTestFinished(() => relay.stop());
  return relays[0] as Relay;
}

it.for([
  { responses: [200] },
  { responses: ['reset', 200] },
  { responses: ['reset', 403, 200] },
  { responses: [403], error: { isFinal: true } },
  { responses: [500], error: { isFinal: false } },
  { responses: ['reset', 403, 403], error: { isFinal: false } },
  { responses: ['reset', 429], error: { retryAfterMs: 7_000 } },
  { responses: ['reset', 500], retryAfter: 500, error: { httpStatus: 500, retryAfterMs: 7_000 } },
  { responses: ['reset', 500, 'reset'], error: { httpStatus: 500, isFinal: false } },
  { responses: ['reset', 500, 200] },
  { responses: ['reset'], isRoutine: true, error: { mayHaveArrived: true } },
])('stops after the responses $responses', async ({ responses, isRoutine = false, retryAfter = 429, error }) => {
  const webhook = await WebhookReceiver.start();
  onTestFinished(() => webhook.stop());
  webhook.respond = (response: ServerResponse) => {
    const status = responses[webhook.requests.length - 1];
    if (typeof status !== 'number') response.destroy();
    else response.writeHead(status, status === retryAfter ? { 'retry-after': 7 } : {}).end();
  };
  const sent = relayOfThree().send({ channel: 'webhook', url: webhook.url }, { ...NOTIFICATION, isRoutine }, signal);
  await (error ? expect(sent).rejects.toMatchObject(error) : sent);
  expect(webhook.notifications).toEqual(responses.map(() => PAYLOAD));
});

it.for([
  { channel: 'webhook' as const, url: 'http://127.0.0.1:2' },
  { channel: 'email' as const, smtp: 'smtp://127.0.0.1:2', to: ['owner@example.com'] },
])("passes on an automation's $channel that got no connection", async (destination) => {
  const asked = new Set<string>();
  const sent = relayOfThree(asked).send(destination, { ...NOTIFICATION, isRoutine: true }, signal);
  await expect(sent).rejects.toThrow('ECONNREFUSED');
  expect([...asked]).toEqual(['b', 'c']);
});

it('passes on the HTTP status that another gateway got', async () => {
  const webhook = await WebhookReceiver.start();
  onTestFinished(() => webhook.stop());
  webhook.respond = (response) => void response.destroy();
  const reply = { reason: 'HTTP 500', isPartial: false, mayHaveArrived: true, retryAfterMs: 7_000, httpStatus: 500 };
  const sent = relayOfThree(new Set(), reply).send({ channel: 'webhook', url: webhook.url }, NOTIFICATION, signal);
  await expect(sent).rejects.toMatchObject({ message: 'HTTP 500', httpStatus: 500, retryAfterMs: 7_000 });
});

it('delivers an e-mail through another gateway', async () => {
  const [mails, asked] = [[] as string[], new Set<string>()];
  const { SMTPServer } = createRequire(import.meta.url)('smtp-server');
  const smtp = new SMTPServer({
    disabledCommands: ['STARTTLS', 'AUTH'],
    disableReverseLookup: true,
    async onData(stream: Readable, _: unknown, done: () => void) {
      mails.push(await text(stream));
      done();
    },
  });
  smtp.on('error', () => {}).server.once('connection', (socket: Socket) => socket.resetAndDestroy());
  await once(smtp.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void smtp.server.close());
  const email = { smtp: `smtp://127.0.0.1:${smtp.server.address().port}`, to: ['owner@example.com'] };
  await relayOfThree(asked).send({ channel: 'email', ...email }, NOTIFICATION, signal);
  expect([...asked]).toEqual(['b']);
  expect(mails).toEqual([expect.stringContaining('Rule: warm (v > 1)')]);
});

it("cancels Pushover's repeats through another gateway", async () => {
  const webhook = await WebhookReceiver.start();
  onTestFinished(() => webhook.stop());
  webhook.respond = (response) => void (webhook.requests.length === 1 ? response.destroy() : response.end());
  const url = `${webhook.url}?token=T&user=U`;
  await relayOfThree().cancel({ channel: 'webhook', format: 'pushover', url }, NOTIFICATION, signal);
  expect(webhook.requests[1]).toMatchObject({ path: '/hook/receipts/cancel_by_tag/e1.json', body: '{"token":"T"}' });
});
