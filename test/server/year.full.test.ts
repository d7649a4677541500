import { describe, expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../core/base/random/index.ts';
import { eventually } from '../support/eventually.ts';
import { startSite } from '../support/in-process/index.ts';
import { sweep } from '../support/tier.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { connect } from './served-node.ts';

/*
 * Simulates a shop's year on `lattice serve`. Its freezers report only once a day, since the run time grows with how often the test
 * advances the clock; test/gateway/features/alerts/year.full.test.ts covers faster sensors, with burst loss and shared outages.
 * CI runs the first weeks on one node. `test:full` runs the whole year, on one node and on three.
 */

const [MINUTE, DAY] = [60_000, 86_400_000];
/** The most simulated days to wait for an outcome. A dead sensor's alert is due after 3.5 days. */
const TURNS_MAX = 10;
const SEED = Number(process.env['LATTICE_TEST_SEED'] ?? 1);

async function startShop(size: number) {
  const random = seededRandom(`year-${size}-${SEED}`);
  const [phone, monitor] = [await WebhookReceiver.start(), await WebhookReceiver.start()];
  // Disable the repair job by scheduling it for 29 February. Comparing three stores' whole history daily would dominate the test time.
  const settings = { gateway: { jobs: { repair: '0 0 29 2 *' } } };
  const { node, nodes, clock } = await startSite({ nodes: size, at: '2031-01-01', settings });
  const freezers = ['a', 'b', 'c'].map((id) => ({ id, name: id, isWarm: false, offsetMs: 0, fault: '' }));
  const world = { turns: 0, isFailingOver: false, isOnline: true, hasBeaten: false, messages: [], log: [] as string[] };
  const pick = <T>(items: T[]): T => items[random.below(items.length)] as T;
  const cli = (...args: [string, ...string[]]) => eventually(() => node.cli(...args));
  let client = await connect(node, node.endpoints, { keepalive: 0 });
  onTestFinished(() => Promise.all([phone.stop(), monitor.stop(), client.endAsync(true)]).then());
  phone.respond = (response) => {
    if (world.isOnline) world.messages.push(JSON.parse(phone.requests.pop()!.body));
    response.writeHead(world.isOnline ? 200 : 503).end();
  };

  /**
   * Simulates a day: the clock jumps over most of it, as if the machines were paused, and they then run for `awakeMs`. Several nodes need
   * longer, since a node catches up with its peers only after a full long-poll request for their messages.
   */
  async function turn(awakeMs = size === 1 ? 5_000 : 12_500) {
    const calls = monitor.requests.length;
    if (!client.connected) client = await eventually(() => connect(node, node.endpoints, { keepalive: 0 }));
    const send = (id, values) => client.publish(`mesh/v1/home/${id}/state`, JSON.stringify(values), { qos: 1 });
    for (const { id, isWarm, offsetMs, fault } of freezers) {
      const temperature = fault === 'probe' ? null : (isWarm ? 4 : -20) + random.below(10) / 10;
      if (fault !== 'dead')
        send(id, { temperature: fault === 'code' ? -327.68 : temperature, rssi: -60, ts: Date.now() + offsetMs });
    }
    if (world.turns % 100 === 0) send('door', { open: false });
    if (random.below(10) === 0) send(`car-${world.turns}`, { temperature: 20 });
    await clock.advance(1_500);
    // Let a failover finish before the clock jumps to the next day. A jump during the failover would act as a network partition, in which
    // nodes on both sides may send the same notification.
    const failoverMs = world.isFailingOver ? 10_000 : 0;
    await clock.advance(failoverMs, { stepMs: 500 });
    world.isFailingOver = false;
    await clock.advance(DAY - 1_500 - failoverMs - awakeMs, { stepMs: DAY, shortMs: 0 });
    await clock.advance(awakeMs, { stepMs: awakeMs / 5 });
    world.hasBeaten = monitor.requests.length > calls;
    world.turns++;
  }

  /** Changes after which the freezers must still be monitored. */
  const edits = {
    rename: async (freezer) => {
      await cli(`device rename ${freezer.name} ${freezer.id}${world.turns} --yes`);
      freezer.name = `${freezer.id}${world.turns}`;
    },
    label: ({ name }) => cli(`device set ${name} --label`, `Freezer ${world.turns}`),
    limit: () => cli('alert edit thaw --when', `any temperature > ${-10 - random.below(5)}`),
    silence: () => cli('alert silence thaw --for 1h'),
    restart: async () => {
      const one = pick(nodes);
      await one.interrupt();
      await one.up();
    },
  };
  async function edit() {
    const [name, change] = pick(Object.entries(edits));
    world.log.push(name);
    await change(pick(freezers));
  }

  const setting = (key, bad, good) => (freezer) => {
    freezer[key] = bad;
    return () => Object.assign(freezer, { [key]: good });
  };
  const onDisk = (spoil) => () => {
    const { disk } = pick(nodes);
    spoil(disk);
    world.isFailingOver = size > 1;
    return () => disk.repair();
  };
  /** Each function injects a fault, and returns a function that repairs it. */
  const faults = {
    'dead sensor': setting('fault', 'dead', ''),
    'failed probe': setting('fault', 'probe', ''),
    'error value': setting('fault', 'code', ''),
    'slow clock': setting('offsetMs', -6 * MINUTE, 0),
    'fast clock': setting('offsetMs', 60 * MINUTE, 0),
    'no internet': () => setting('isOnline', false, true)(world),
    'retyped location': async ({ name }) => {
      await cli(`device set ${name} --location`, 'Shop 1');
      return () => cli(`device set ${name} --location Shop`);
    },
    'full disk': onDisk((disk) => disk.fill(pick([0, 50 * 2 ** 20]))),
    'read-only card': onDisk((disk) => disk.break('EROFS')),
    ...(size > 1 && {
      'lost node': async () => {
        const lost = pick(nodes.slice(1));
        await lost.interrupt();
        return () => lost.up();
      },
    }),
  };

  await turn();
  for (const { name } of freezers) await cli(`device set ${name} --location Shop`);
  await cli(`alert contact add owner --webhook ${phone.url}`);
  await cli('alert add thaw --location Shop --for 10m --contact owner --when', 'temperature > -15');
  await cli('alert add fire --contact owner --when', 'any temperature > 60');
  await cli('alert add door --contact owner --device door --when', 'open == true');
  await cli(`alert heartbeat set ${monitor.url} --idle 7d`);
  while (world.turns < 6) await turn();
  return { world, freezers, faults, random, pick, cli, turn, edit };
}

describe.each(sweep([1], [1, 3]))(`a shop with %i nodes (seed ${SEED})`, { timeout: sweep(5, 19) * MINUTE }, (size) => {
  it('reports each warm freezer, or that it has no data, or stops its heartbeat', async () => {
    const { world, freezers, faults, random, pick, turn, edit } = await startShop(size);
    let deck = [];
    while (world.turns < sweep(26, 365)) {
      if (deck.length === 0) deck = Object.entries(faults);
      const [[name, cause], freezer] = [deck.splice(random.below(deck.length), 1)[0]!, pick(freezers)];
      const until = async (what: string, holds: () => boolean) => {
        for (let turns = 0; turns < TURNS_MAX && !holds(); turns++) await turn();
        const heard = world.messages.map(({ rule, summary }) => `${rule}: ${summary}`);
        expect(holds(), `${what} in turn ${world.turns}, after ${world.log.slice(-6)}; heard ${heard}`).toBe(true);
      };
      // Checks each alert's last message, since a dropout that lasts for a day is announced twice and resolved once.
      const isClear = () => {
        const present = world.messages.filter(({ isPast }) => !isPast);
        const alerts = Map.groupBy(present, ({ rule, isMissing = false }) => `${rule} ${isMissing}`);
        return alerts.values().every((messages) => messages.at(-1).state === 'resolved');
      };
      const isTold = () =>
        world.messages.some(({ state, devices }) => state === 'firing' && devices.includes(freezer.name));
      await edit();
      world.log.push(name);
      const repair = await cause(freezer);
      freezer.isWarm = true;
      // A missed heartbeat at the external monitor counts as notifying the owner, but only while the phone cannot be reached.
      await until('told', () => isTold() || (!world.isOnline && !world.hasBeaten));
      await repair();
      await until('delivered', isTold);
      freezer.isWarm = false;
      await turn();
      await until('recovered', () => isClear() && world.hasBeaten);
      expect(world.messages.splice(0).filter(({ devices }) => devices.some((each) => each !== freezer.name))).toEqual(
        [],
      );
    }
  });

  it('sends no message while it is healthy', async () => {
    const { world, freezers, cli, turn, edit } = await startShop(size);
    const turns = sweep(21, 365);
    // Enable notifications about the site's own health only for a single node. With three, the daily clock jumps cause elections and clock
    // uncertainty, which the site would rightly report.
    if (size === 1) await cli('site set --notify owner');
    while (world.turns < turns) {
      const spare = freezers[0]!;
      const fault = world.turns > turns / 3 && world.turns < (2 * turns) / 3 ? 'dead' : '';
      if (fault && !spare.fault) await cli(`device set ${spare.name} --away`);
      spare.fault = fault;
      if (world.turns % sweep(6, 20) === 0) await edit();
      await turn(size === 1 ? 35_000 : undefined);
      expect(world.messages, `turn ${world.turns}, after ${world.log.slice(-6)}`).toEqual([]);
    }
    expect(world.hasBeaten).toBe(true);
  });
});
