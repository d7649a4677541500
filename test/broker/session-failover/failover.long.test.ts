import { readdirSync, readFileSync } from 'node:fs';
import { appendFile, cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { IClientOptions } from 'mqtt';
import { describe, expect, it } from 'vitest';
import { acknowledgeDamage, damageProblems } from '../../../core/base/files/index.ts';
import { eventually as within } from '../../support/eventually.ts';
import { firstOf } from '../../support/tier.ts';
import { connect, credentials, type TestBroker } from '../support/harness.ts';
import { copyFolder, Site } from './site.ts';

const eventually = (check: () => void): Promise<void> => within(check, 30_000);

/** Waits until a broker's journal has the text. */
function journalled({ dataDir }: TestBroker, text: string): Promise<void> {
  const folder = join(dataDir, 'journal');
  const files = (): string[] => readdirSync(folder).filter((name) => name.endsWith('.log'));
  return eventually(() => expect(files().some((name) => readFileSync(join(folder, name)).includes(text))).toBe(true));
}

describe('with local acknowledgements, a lost session', () => {
  it.each([
    ['removed', 'b'],
    ['wiped', 'a'],
  ])('is reported once when its broker is %s', async (fate, reporter) => {
    const site = await Site.start(['a', 'b', 'c']);
    await connect(site.at('a').port, { ...credentials('gateway', 'gateway-1'), clientId: 'gateway-1', clean: false });
    await connect(site.at('a').port, { clientId: 'passing' });
    await connect(site.at('a').port, { clientId: 'logger', clean: false });
    await journalled(site.at('b'), 'logger"]');
    await site.kill();
    if (fate === 'removed') await site.remove();
    else await site.revive({ isWiped: true });
    const { dataDir, codes } = site.at(reporter);
    const reason = expect.stringMatching(/^Persistent .* data of a: "logger" of olga\. Their .* gap ack damage$/);
    const facts = { subject: { file: '', lost: expect.any(String) }, values: { aspect: 'loss' } };
    await eventually(() => expect(damageProblems(dataDir)).toEqual([{ code: 'SESSIONS_LOST', reason, ...facts }]));
    expect(codes()).toContain('SESSIONS_LOST');
    expect(damageProblems(site.at('c').dataDir)).toEqual([]);
    acknowledgeDamage(dataDir);
    expect(damageProblems(dataDir)).toEqual([]);
  });
});

const kept = (clientId: string): IClientOptions => ({ clientId, clean: false });
const willOf = (name: string): IClientOptions => ({
  clientId: name,
  will: { topic: `lwt/${name}`, payload: Buffer.from('offline'), qos: 1, retain: true },
});

async function publish(at: TestBroker, topic: string, ...payloads: string[]): Promise<void> {
  const { mqtt } = await connect(at.port);
  for (const payload of payloads) await mqtt.publishAsync(topic, payload, { qos: 2 });
  await mqtt.endAsync();
}

async function subscribeAndLeave(at: TestBroker, clientId: string): Promise<void> {
  const { mqtt } = await connect(at.port, kept(clientId));
  await mqtt.subscribeAsync('t/#', { qos: 2 });
  await mqtt.endAsync();
}

const logged = (site: Site, text: string): Promise<void> =>
  eventually(() =>
    expect([...site.brokers.values()].flatMap(({ log }) => log.map(({ msg }) => msg)).join()).toContain(text),
  );

it.each([1, 60])('a rolled-back broker keeps %i queued alone, also across a restart', async (count) => {
  const alone = Array.from({ length: count }, (_, nth) => `alone ${nth}`);
  const site = await Site.start(['a', 'b']);
  const { dataDir } = site.at('a');
  await subscribeAndLeave(site.at('a'), 'near');
  const far = await connect(site.at('b').port, kept('far'));
  await far.mqtt.subscribeAsync('t/#', { qos: 2 });
  await publish(site.at('a'), 't/a', 'old');
  await copyFolder(dataDir, `${dataDir}-backup`);
  await publish(site.at('a'), 't/a', ...'abcdefghijklmnopqrstuvwxyz');
  await eventually(() => expect(far.payloads()).toContain('z'));
  site.isolate();
  await site.at('a').stop();
  await rm(dataDir, { recursive: true });
  await copyFolder(`${dataDir}-backup`, dataDir);
  await site.boot('a');
  await publish(site.at('a'), 't/a', ...alone);
  await site.at('a').stop();
  await site.revive();
  await publish(site.at('a'), 't/a', 'end');
  await eventually(() => expect(far.payloads()).toContain('end'));
  expect(far.payloads().slice(-count - 2)).toEqual(['z', ...alone, 'end']);
  const near = await connect(site.at('a').port, kept('near'));
  await eventually(() => expect(near.payloads()).toEqual([...alone, 'end']));
});

it.each(
  firstOf([
    { name: 'a power cut keeps the queues', lost: 0, queued: ['ON'] },
    { name: 'a power cut that loses synced records keeps the queues', lost: 200, queued: ['ON'] },
    { name: 'an image of a running broker drops its old commands', lost: 10_200, queued: [] },
  ]),
)('$name', async ({ lost, queued }) => {
  const site = await Site.start(['a', 'b']);
  const { dataDir } = site.at('a');
  await subscribeAndLeave(site.at('a'), 'near');
  const far = await connect(site.at('b').port);
  await far.mqtt.subscribeAsync(['t/#', 'last'], { qos: 1 });
  await publish(site.at('a'), 't/a', 'ON');
  await copyFolder(dataDir, `${dataDir}-image`);
  const { mqtt } = await connect(site.at('a').port);
  for (let sent = 0; sent < lost; sent += 200)
    await Promise.all(Array.from({ length: 200 }, () => mqtt.publishAsync('other', 'x', { qos: 1, retain: true })));
  if (lost > 0) await publish(site.at('a'), 'last', 'last');
  await eventually(() => expect(far.payloads()).toContain(lost > 0 ? 'last' : 'ON'));
  site.isolate();
  await site.at('a').stop();
  await rm(dataDir, { recursive: true });
  await copyFolder(`${dataDir}-image`, dataDir);
  // Append a torn write, so that the broker assumes that its last records may be lost, as it does after a reboot with the journal open.
  const segment = readdirSync(join(dataDir, 'journal')).findLast((name) => name.endsWith('.log'));
  await appendFile(join(dataDir, 'journal', segment as string), 'torn');
  await site.boot('a');
  await publish(site.at('a'), 't/a', 'alone');
  await site.at('a').stop();
  await site.revive();
  await publish(site.at('a'), 't/a', 'end');
  await eventually(() => expect(far.payloads().slice(-2)).toEqual(['alone', 'end']));
  const near = await connect(site.at('a').port, kept('near'));
  await eventually(() => expect(near.payloads()).toContain('end'));
  expect(near.payloads()).toEqual([...queued, 'alone', 'end']);
  if (queued.length === 0) expect(far.payloads()).toEqual(['ON', 'last', 'alone', 'end']);
});

describe('with replicated acknowledgements', () => {
  it.each([[['a', 'b', 'c']], [['a', 'b']]])('sessions and wills survive a crash and a return: %j', async (ids) => {
    const site = await Site.start(ids, { ack: 'replicated' });
    const [b, last] = [site.at('b'), site.at(ids.at(-1) as string)];
    const watcher = await connect(last.port);
    await watcher.mqtt.subscribeAsync('lwt/#', { qos: 1 });
    for (const name of ['early', 'other', 'late', 'cleaned']) await subscribeAndLeave(site.at('a'), name);
    for (const name of ['gone', 'moved']) await connect(site.at('a').port, willOf(name));
    await publish(site.at('a'), 't/a', 'a1', 'a2');
    await site.kill();
    // Before the links time out.
    const [early, other] = await Promise.all([
      connect(b.port, kept('early')),
      connect(last.port, kept('other')),
      connect(last.port, willOf('moved')),
      connect(last.port, { clientId: 'cleaned' }).then(({ mqtt }) => mqtt.endAsync()),
      publish(last, 't/last', 'backlog'),
    ]);
    for (const client of [early, other]) {
      expect(client.sessionPresent).toBe(true);
      await eventually(() => expect(client.payloads().toSorted()).toEqual(['a1', 'a2', 'backlog']));
    }
    await eventually(() => expect(watcher.payloads('lwt/gone')).toEqual(['offline']));
    await other.mqtt.endAsync();
    await site.revive();
    await logged(site, 'another broker has adopted it');
    const [late, again] = [await connect(b.port, kept('late')), await connect(site.at('a').port, kept('other'))];
    expect((await connect(site.at('a').port, kept('cleaned'))).sessionPresent).toBe(false);
    await publish(site.at('a'), 'lwt/end', 'end');
    await publish(site.at('a'), 't/a', 'end');
    for (const client of [early, late])
      await eventually(() => expect(client.payloads().toSorted()).toEqual(['a1', 'a2', 'backlog', 'end']));
    await eventually(() => expect(again.payloads()).toEqual(['end']));
    await eventually(() => expect(watcher.received.map(({ topic }) => topic)).toEqual(['lwt/gone', 'lwt/end']));
  });

  it('a session is present although the holder of its copy has not answered the claim', async () => {
    const site = await Site.start(['a', 'b', 'c'], { ack: 'replicated' });
    site.isolate(['b']);
    await subscribeAndLeave(site.at('a'), 'early');
    await site.kill();
    site.loses = (to, kind) => to === 'c' && kind === 'claim';
    expect((await connect(site.at('b').port, kept('early'))).sessionPresent).toBe(true);
  });

  it('the sessions of both branches of a restored journal survive a wipe', async () => {
    const site = await Site.start(['a', 'b', 'c'], { ack: 'replicated' });
    const stop = (...ids: string[]) => Promise.all(ids.map((id) => site.at(id).stop()));
    const { dataDir } = site.at('a');
    await stop('a', 'b', 'c');
    await cp(dataDir, `${dataDir}-backup`, { recursive: true });
    const branches = { b: [...'0123456789'], c: ['short'] };
    for (const [holder, payloads] of Object.entries(branches)) {
      await cp(`${dataDir}-backup`, dataDir, { recursive: true });
      for (const id of [holder, 'a']) await site.boot(id);
      await subscribeAndLeave(site.at('a'), `via-${holder}`);
      await publish(site.at('a'), 't/a', ...payloads);
      await stop('a', holder);
      await rm(dataDir, { recursive: true });
    }
    for (const id of ['b', 'c', 'a']) await site.boot(id);
    for (const [holder, payloads] of Object.entries(branches)) {
      const { log, port } = site.at(holder);
      await eventually(() => expect(log.map(({ msg }) => msg).join()).toContain('adopted the persistent sessions'));
      const client = await connect(port, kept(`via-${holder}`));
      await eventually(() => expect(client.payloads()).toEqual(expect.arrayContaining(payloads)));
    }
  });

  it.each(['wiped', 'restored'])('an adopted session is kept when its broker returns %s', async (fate) => {
    const site = await Site.start(['a', 'b', 'c'], { ack: 'replicated' });
    const { dataDir } = site.at('a');
    await copyFolder(dataDir, `${dataDir}-backup`);
    await subscribeAndLeave(site.at('a'), 'logger');
    await publish(site.at('a'), 't/a', 'before');
    await site.kill();
    await logged(site, 'adopted the persistent sessions');
    await publish(site.at('b'), 't/b', 'meanwhile');
    await rm(dataDir, { recursive: true });
    if (fate === 'restored') await copyFolder(`${dataDir}-backup`, dataDir);
    await site.revive();
    await eventually(() => expect(JSON.stringify(site.at('a').log)).toContain('with two copies'));
    const logger = await connect(site.at('c').port, kept('logger'));
    expect(logger.sessionPresent).toBe(true);
    await eventually(() => expect(logger.payloads()).toEqual(['before', 'meanwhile']));
  });

  it("a restored broker's old commands do not reach its adopted sessions again", async () => {
    const site = await Site.start(['a', 'b'], { ack: 'replicated' });
    const { dataDir } = site.at('a');
    await publish(site.at('a'), 't/heater', 'on');
    await copyFolder(dataDir, `${dataDir}-backup`);
    await subscribeAndLeave(site.at('a'), 'heater');
    await publish(site.at('a'), 't/heater', 'off');
    for (const id of ['b', 'a']) await site.at(id).stop();
    await rm(dataDir, { recursive: true });
    await copyFolder(`${dataDir}-backup`, dataDir);
    for (const id of ['a', 'b']) await site.boot(id);
    await eventually(() => expect(JSON.stringify(site.at('b').log)).toContain('adopted the persistent sessions'));
    const heater = await connect(site.at('b').port, kept('heater'));
    await publish(site.at('a'), 't/heater', 'end');
    await eventually(() => expect(heater.payloads()).toContain('end'));
    expect(heater.payloads()).toEqual(['off', 'end']);
  });

  it('a wiped broker does not send its old commands to a device again', async () => {
    const site = await Site.start(['a', 'b', 'c'], { ack: 'replicated' });
    await publish(site.at('a'), 't/heater', 'on');
    await publish(site.at('b'), 't/heater', 'off');
    await site.kill();
    await site.revive({ isWiped: true });
    const heater = await connect(site.at('a').port);
    await heater.mqtt.subscribeAsync('t/#', { qos: 1 });
    await logged(site, 'adopted the persistent sessions');
    await publish(site.at('a'), 't/heater', 'end');
    await eventually(() => expect(heater.payloads()).toContain('end'));
    expect(heater.payloads()).not.toContain('on');
  });

  it('a session survives a wipe, with the messages that its broker had not streamed', async () => {
    const site = await Site.start(['a', 'b', 'c'], { ack: 'replicated' });
    await subscribeAndLeave(site.at('a'), 'logger');
    const subscriber = await connect(site.at('c').port);
    await subscriber.mqtt.subscribeAsync('t/#', { qos: 2 });
    await publish(site.at('a'), 't/a', 'streamed');
    await eventually(() => expect(subscriber.payloads()).toEqual(['streamed']));
    site.isolate(['c']);
    await publish(site.at('a'), 't/a', 'copied');
    await site.kill();
    await site.revive({ isWiped: true });
    const logger = await connect(site.at('a').port, kept('logger'));
    expect(logger.sessionPresent).toBe(true);
    for (const client of [logger, subscriber])
      await eventually(() => expect(client.payloads()).toEqual(['streamed', 'copied']));
  });
});
