import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, describe, expect, it } from 'vitest';
import type { MeshStatus } from '../../cli/offline/status/status.ts';
import { FLOATING, FloatingSite, type SiteMachine } from '../support/floating-site.ts';
import { patiently } from '../support/patiently.ts';
import { sweep } from '../support/tier.ts';
import { describeOnLan, soon, TEST_TIMEOUT_MS } from './lan.ts';

/** Longer than a gateway waits before it takes over the shards of an unreachable one. */
const PARTITION_MS = sweep(10_000, 60_000);
const SLOW = { timeout: TEST_TIMEOUT_MS };

function missingFrom(found: number[], wanted: number[]): number[] {
  const present = new Set(found);
  return wanted.filter((number) => !present.has(number));
}

describeOnLan('a site with a floating address and replicated acknowledgements', () => {
  describe.concurrent.each(sweep([3], [2, 3]))('of %i nodes', (size) => {
    const site = new FloatingSite();
    /** Messages that the cut-off holder of two acknowledged with one copy. */
    const atRisk = new Set<number>();
    let hasFailed = false;
    afterAll(() => site.destroy());

    const acknowledged = (kind: 'reading' | 'order'): number[] => site.events(kind).map(({ number }) => number);
    const required = (kind: 'reading' | 'order'): number[] => acknowledged(kind).filter((each) => !atRisk.has(each));
    const subscriber = (): string[] =>
      `mosquitto_sub -h ${FLOATING} -u operator -P ${site.password} -i pump -c -q 1 -t orders`.split(' ');

    function step(name: string, body: () => Promise<void>): void {
      it(name, { ...SLOW, concurrent: false }, async ({ skip }) => {
        skip(hasFailed, 'an earlier step failed');
        await body().catch((error: unknown) => {
          hasFailed = true;
          process.stderr.write(site.logs());
          throw error;
        });
      });
    }

    /** Waits for new PUBACKs, which also queue new messages for the offline subscriber. */
    async function flowing(): Promise<void> {
      const counts = (['reading', 'order'] as const).map((kind) => ({ kind, before: acknowledged(kind).length }));
      for (const { kind, before } of counts)
        await soon(async () => expect(acknowledged(kind).length).toBeGreaterThan(before + 10));
    }

    /** The holder, once the other nodes know the idle subscriber's connection and so could reset it. */
    function settledHolder(): Promise<SiteMachine> {
      return soon(async () => {
        const holder = await site.holder();
        const connection = `1883 ${site.client.address} ${site.events('idle').at(-1)?.number}`;
        expect(await holder.namespace.run('ss', '-Htn')).toContain(connection.replace(/^1883 (\S+) /, '$1:'));
        for (const other of site.machines.filter((each) => each !== holder))
          expect(await other.shell(`curl -s --noproxy '*' 127.0.0.1:8282/${FLOATING}/connections`)).toContain(
            connection,
          );
        return holder;
      });
    }

    /** The clients have no keep-alive, so they recover only if their connections are reset. */
    async function failOver(from: SiteMachine, fault: () => unknown): Promise<void> {
      const subscriptions = site.events('idle').length;
      await fault();
      await site.holder(from);
      await soon(async () => expect(site.events('idle').length).toBeGreaterThan(subscriptions));
      await flowing();
    }

    /** Collects the persistent session's queue and leaves it offline again. */
    const received: number[] = [];
    async function expectNoLoss(): Promise<void> {
      const [readings, orders] = [required('reading'), required('order')];
      const pump = site.client.namespace.start(...subscriber());
      const levels = (): number[] => [...pump.stdout.matchAll(/(\d+)\}\n/g)].map(([, level]) => Number(level));
      await soon(async () => expect(missingFrom([...received, ...levels()], orders)).toEqual([]));
      await pump.stop();
      received.push(...levels());
      await soon(async () => expect(missingFrom(await site.stored(), readings)).toEqual([]));
    }

    const remove = ({ name }: SiteMachine) =>
      soon(() => site.lattice(`node remove ${name}${size === 2 ? ' --force' : ''}`));

    step('gives devices the floating address, and names its holder', async () => {
      await site.start(size, '--ack', 'replicated');
      await soon(() => site.client.namespace.run(...subscriber(), '-E'));
      site.startClients();
      expect(await site.lattice('device add plug', site.machines.at(-1))).toMatchObject({ host: FLOATING });
      await soon(async () => {
        const holder = await site.holder();
        expect((await site.lattice('node list')).nodes).toEqual(
          site.machines.map((each) =>
            expect.objectContaining({
              address: `${each.address}:7443`,
              ...(each === holder && { holdsFloatingAddress: true }),
            }),
          ),
        );
      });
      await flowing();
    });

    step('loses nothing when the holder is switched off and wiped', async () => {
      const holder = await settledHolder();
      await failOver(holder, () => site.wipe(holder));
      await expectNoLoss();
      await remove(holder);
      await site.join(holder.host);
    });

    step('loses nothing when the holder freezes and resumes', async () => {
      const holder = await settledHolder();
      await failOver(holder, () => holder.node?.signal('SIGSTOP'));
      holder.node?.signal('SIGCONT');
      await soon(async () => {
        const { brokers }: MeshStatus = JSON.parse(await holder.shell('lattice status --json || true'));
        expect(brokers.flatMap(({ links }) => links).filter(({ state }) => state === 'up')).toHaveLength(
          size * (size - 1),
        );
      });
      await expectNoLoss();
    });

    step('loses nothing outside the stated risk when the holder is cut off, then wiped', async () => {
      await flowing();
      const holder = await settledHolder();
      const earlier = [...acknowledged('reading'), ...acknowledged('order')];
      const cut = () => holder.partitionFrom(site.machines.filter((each) => each !== holder));
      await Promise.all([size === 3 ? failOver(holder, cut) : cut(), sleep(PARTITION_MS)]);
      await flowing();
      await site.wipe(holder);
      if (size === 2)
        for (const number of missingFrom(earlier, [...acknowledged('reading'), ...acknowledged('order')]))
          atRisk.add(number);
      await site.holder();
      await flowing();
      await expectNoLoss();
      await remove(holder);
    });

    step('has stored each reading once, and `status` agrees', async () => {
      await flowing();
      await site.clients?.stop();
      await patiently(
        async () => {
          const output = await site.machines[0]?.shell('lattice status --json || true');
          const { delivery, storePoints }: MeshStatus = JSON.parse(output ?? '');
          for (const { address } of site.machines) {
            const levels = await site.stored(address);
            expect(missingFrom(levels, required('reading'))).toEqual([]);
            expect([levels.length, new Set(levels).size]).toEqual([storePoints, storePoints]);
          }
          expect(delivery?.counts).toMatchObject({ stored: storePoints, queued: 0, rejected: 0 });
          const lost = missingFrom(await site.stored(), acknowledged('reading'));
          if (size === 3) expect([delivery?.counts.dropped, delivery?.gaps]).toEqual([0, []]);
          else if (lost.length > 0) expect(delivery?.gaps, 'a loss must be reported').not.toEqual([]);
        },
        60_000,
        400,
      );
    });

    step('fails `status` when two nodes hold the address, or none', async () => {
      const holder = await site.holder();
      const status = (): Promise<string> => holder.shell('lattice status || echo "exit $?"');
      const reports = (finding: string) =>
        soon(async () => expect(await status()).toMatch(new RegExp(`${finding} the floating address.*exit 1`, 's')));
      expect(await status()).not.toContain('floating address');
      for (const { namespace } of site.machines.filter((each) => each !== holder)) {
        namespace.ip(`address add ${FLOATING}/32 dev lo`);
        await reports('each hold');
        namespace.ip(`address delete ${FLOATING}/32 dev lo`);
      }
      await Promise.all(site.machines.map(({ keepalived }) => keepalived?.stop()));
      await reports('No reachable node holds');
    });
  });
}, ['keepalived']);
