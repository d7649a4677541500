import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../core/base/time/units.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../core/operations/alerts.ts';
import { newNtfyTopic } from '../../core/protocol/webhooks/index.ts';
import { eventually } from '../support/eventually.ts';
import { TestSite } from '../support/in-process/index.ts';
import { siteCertificate } from '../support/tls-front.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { connect } from './served-node.ts';

/* Alarms reach someone, and end with a message, by default. The tests share one site, whose first contact is `owner`. */

let site: TestSite;
let hook: WebhookReceiver;
let client: Awaited<ReturnType<typeof connect>>;

const cli = (line: string, ...more: string[]) => site.node.cli(line, ...more);
const soon = (check: () => unknown) => eventually(() => site.clock.advance(1_000).then(check));
const send = (device: string, values: object) =>
  client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(values), { qos: 1 });
const url = (who: string): string => `${hook.url}/${who}`;
const view = () => callGateways(site.node.endpoints, ALERTS.view);
const alertsOf = async (rule: string) => (await view()).active.filter((each) => each.rule === rule);
const got = (who: string, rule: string) =>
  hook.requests
    .flatMap(({ path, body }) => (path.endsWith(`/${who}`) ? JSON.parse(body) : []))
    .filter((each) => each.rule === rule);
const texts = (who: string, rule: string) => got(who, rule).map(({ state, summary }) => `${state}: ${summary}`);
const like = (...patterns: RegExp[]) => patterns.map((each) => expect.stringMatching(each));
const hears = (who: string, rule: string, ...patterns: RegExp[]) =>
  soon(() => expect(texts(who, rule)).toEqual(like(...patterns)));

async function pass(ms: number, stepMs = 10 * MINUTE_MS): Promise<void> {
  await site.clock.advance(ms, { stepMs });
  await soon(async () => expect((await view()).deliveries.queued).toBe(0));
}

beforeAll(async () => {
  [hook, site] = [await WebhookReceiver.start(), await TestSite.start()];
  client = await connect(site.node, site.node.endpoints, { keepalive: 0 });
  for (const name of ['owner', 'neighbour']) await cli(`alert contact add ${name} --webhook ${url(name)}`);
  await pass(3 * MINUTE_MS, 10_000);
});
afterEach(async () => {
  for (const { name } of (await view()).rules) await cli(`alert remove ${name}`);
});
afterAll(() => client.endAsync(true).then(() => Promise.all([site.destroy(), hook.stop()])));

describe("the site's contact", () => {
  it('is the first one, and gets the alarms of a rule without recipients, unless the rule says nobody', async () => {
    expect((await site.node.json('site show')).settings.notify).toBe('owner');
    await callGateways(site.node.endpoints, ALERTS.add, { body: { name: 'bare', when: 'level > 5', device: 'tank' } });
    await cli('alert add mute --device tank --contact nobody --when', 'level > 5');
    await cli('alert add named --device tank --contact neighbour --when', 'level > 5');
    expect(await cli('alert list')).toContain("owner (the site's contact)");
    await send('tank', { level: 9 });
    await hears('owner', 'bare', /^firing/);
    await hears('neighbour', 'named', /^firing/);

    await cli('site set --notify nobody');
    await cli('alert add late --device tank --when', 'level > 6');
    await soon(async () => expect(await alertsOf('late')).toMatchObject([{ state: 'firing' }]));
    await send('tank', { level: 1 });
    await hears('owner', 'bare', /^firing/, /^resolved/);
    await pass(0);
    expect(['mute', 'named', 'late'].flatMap((rule) => got('owner', rule))).toEqual([]);
    expect((await site.node.json('site set --notify default')).settings.notify).toBe('owner');
    await expect(cli(`alert contact add nobody --webhook ${url('x')}`)).rejects.toThrow(/reserved/);
  });

  it('gets the open alarms when it becomes that, as does a recipient that a rule gains', async () => {
    await cli('site set --notify nobody');
    await cli('alert add damp --device loft --severity warning --when', 'humidity > 80');
    await send('loft', { humidity: 95 });
    await pass(40_000, 10_000);
    await cli('site set --notify default');
    await pass(40_000, 10_000);
    await hears('owner', 'damp', /^firing/);
    await cli(`alert edit damp --contact owner --contact neighbour --webhook ${url('own')}`);
    await send('loft', { humidity: 50 });
    for (const who of ['owner', 'neighbour', 'own']) await hears(who, 'damp', /^firing/, /^resolved/);
  });

  it("hears that a heater's sensor has died", async () => {
    await send('stall', { temperature: 2 });
    await cli(
      'automation add heater --device stall --stale 1m --on-enter',
      'publish barn/heat ON',
      '--on-leave',
      'publish barn/heat OFF',
      '--when',
      'temperature < 5',
    );
    onTestFinished(async () => void (await cli('automation remove heater')));
    await pass(6 * MINUTE_MS, 10_000);
    expect(texts('owner', 'site')).toEqual(like(/^firing.*heater/));
  });
});

describe('an edited rule', () => {
  it('keeps an acknowledged alarm while the new condition holds, and then ends it with a message', async () => {
    await cli('alert add warm --device fridge --when', 'temperature > 5');
    await send('fridge', { temperature: 9 });
    await hears('owner', 'warm', /^firing/);
    await cli('alert ack warm');
    const [{ sinceMs, ack }] = await alertsOf('warm');
    for (const when of ['temperature > 7', 'any temperature > 6', 'temperature > 8 or humidity > 90']) {
      await cli('alert edit warm --when', when);
      await soon(async () => expect(await alertsOf('warm')).toMatchObject([{ state: 'firing', sinceMs, ack }]));
    }
    await send('fridge', { temperature: 3 });
    await hears('owner', 'warm', /^firing/, /^resolved/);
  });

  it.each([
    ['limit', ['edit limit --when', 'temperature > 12'], /the rule was changed/],
    ['removal', ['remove removal'], /the rule was removed/],
    ['device', ['edit device --device other'], /no longer watched/],
    ['recipient', ['edit recipient --contact owner --remove-destination', 'json 127.0.0.1'], /no longer notifies you/],
  ])('ends the alarm for a contact and a webhook: %s', async (name, [line, ...more], text) => {
    await cli(
      `alert add ${name} --device ${name} --contact neighbour --webhook ${url('own')} --when`,
      'temperature > 5',
    );
    await send(name, { temperature: 9 });
    for (const who of ['neighbour', 'own']) await hears(who, name, /^firing/);
    const { label } = (await view()).rules[0].destinations[0];
    await cli(`alert ${line}`, ...(name === 'recipient' ? [label] : more));
    for (const who of ['neighbour', 'own']) await hears(who, name, /^firing/, text);
    expect(got('own', name)[1].state).toBe('resolved');
  });
});

it('reminds of a critical alarm every 4 hours until it is acknowledged, unless told not to', async () => {
  for (const options of ['critical', 'never --repeat never', 'warning --severity warning'])
    await cli(`alert add ${options} --device door --ack-expires never --when`, 'open == true');
  await send('door', { open: true });
  await hears('owner', 'critical', /^firing/);
  await pass(4 * HOUR_MS, HOUR_MS);
  await hears('owner', 'critical', /^firing/, /Not acknowledged after 4 h/);
  await cli('alert ack critical');
  await pass(5 * HOUR_MS, HOUR_MS);
  expect(['critical', 'never', 'warning'].map((rule) => got('owner', rule).length)).toEqual([2, 1, 1]);
});

it('reports a device whose field has another name, until the rule reads it', async () => {
  await cli('alert add cases --device case-* --when', 'temperature > 5');
  await send('case-1', { temperature: 3, probe: { temperature: 3 } });
  await send('case-2', { temp: 3 });
  await send('case-3', { contact: true });
  await pass(2 * MINUTE_MS, 10_000);
  await hears('owner', 'cases', /^firing: case-2 is not watched.* temp\./);
  await cli('alert edit cases --when', 'any temperature > 5');
  await hears('owner', 'cases', /^firing/, /^resolved: case-2 is now watched/);
});

it("gives a temperature of any name the default hysteresis, and a named sensor's silence its own limit", async () => {
  expect(await site.node.json('alert add air --when', 'air.temperature > 5')).toMatchObject({ hysteresis: 0.5 });
  await send('hourly', { pressure: 1_000 });
  await cli('device set hourly --silent-after 2h');
  await soon(async () => {
    const rule = await site.node.json('alert add quiet --replace --when silent --device hourly');
    expect(rule.forMs).toBe(2 * HOUR_MS);
  });
});

it("reports a slow sensor's lasting breach within 15 minutes while it flaps", async () => {
  await cli('alert add slow --device cellar --when', 'temperature > 8');
  for (const temperature of [7, 7.1, 7, 7.1, 7, 8.5, 7, 8.5, 7, 7.1, 8.5, 8.6]) {
    await send('cellar', { temperature });
    await site.clock.advance(2_000);
    await pass(9 * MINUTE_MS, 3 * MINUTE_MS);
  }
  await hears('owner', 'slow', /above/, /back at/, /is flapping/, /stopped flapping and is still firing/);
});

it('mutes only the short outages of a sensor that keeps dropping out', async () => {
  await cli('alert add frost --device orchard --when', 'temperature < -5');
  const outage = async (ms: number, stepMs: number) => {
    for (let count = 0; count < 5; count++) {
      await send('orchard', { temperature: 4 + count / 10 });
      await pass(MINUTE_MS, 20_000);
    }
    await pass(ms, stepMs);
  };
  for (let count = 0; count < 3; count++) await outage(10 * MINUTE_MS, MINUTE_MS);
  const short = [/no data/, /reporting again/, /keeps dropping out/];
  await hears('owner', 'frost', ...short);
  await outage(4 * HOUR_MS - 5 * MINUTE_MS, 20 * MINUTE_MS);
  expect(texts('owner', 'frost')).toEqual(like(...short, /no data for [34] h/));
  await outage(4 * HOUR_MS - 5 * MINUTE_MS, 20 * MINUTE_MS);
  expect(texts('owner', 'frost')).toEqual(like(...short, /no data for [34] h/, /no data for [34] h/));
});

it('notifies and polls at once over HTTPS, although each used connection dies silently', async () => {
  const [{ key, cert, ca }, trusted] = [await siteCertificate({ hosts: ['127.0.0.1'] }), getCACertificates()];
  setDefaultCACertificates([ca]);
  const [used, answered] = [new Set<number>(), [] as string[]];
  const server = createSecureServer({ key, cert, allowHTTP1: true }, (request, response) => {
    if (used.size === used.add(request.socket.remotePort).size) return;
    answered.push(request.method);
    response.end('{"level":1}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(async () => {
    await cli('device remove meter --yes');
    setDefaultCACertificates(trusted);
    server.close();
  });
  const [address, { deliveries }] = [`https://127.0.0.1:${server.address().port}/`, await view()];
  const count = (method: string): number => answered.filter((each) => each === method).length;
  await cli(`alert add secure --device well --webhook ${address} --when`, 'level > 5');
  for (const [at, level] of [9, 1].entries()) {
    await send('well', { level });
    await soon(() => expect(count('POST')).toBe(at + 1));
  }
  await cli(`device add meter --poll ${address} --every 10s`);
  await soon(() => expect(count('GET')).toBeGreaterThanOrEqual(3));
  expect((await view()).deliveries.retried).toBe(deliveries.retried);
});

it("makes the first contact's ntfy server the site's, and reports when that contact's user is gone", async () => {
  for (const name of ['owner', 'neighbour']) await cli(`alert contact remove ${name}`);
  await cli('user add olga --role operator --password a-long-enough-password');
  const { origin: server } = new URL(hook.url);
  const body = { name: 'phone', user: 'olga', address: { service: 'ntfy', topic: newNtfyTopic(), server } };
  await soon(() => callGateways(site.node.endpoints, ALERTS.addContact, { body }));
  expect(await site.node.json('alert contact services')).toMatchObject({ ntfy: server });
  await pass(40_000, 10_000);
  await cli('user remove olga --yes');
  await soon(async () => expect((await view()).contacts).toMatchObject([{ hasLeft: true, isDefault: true }]));
});
