import { rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { codeOf } from '../../../../core/base/errors/index.ts';
import type { Consensus } from '../../../../gateway/cluster/bootstrap/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { useFastClock } from '../../../support/fast-clock.ts';
import { freePort } from '../../../support/free-port.ts';
import { open } from './open.ts';

useFastClock();

const NAMES = ['g1', 'g2', 'g3'] as const;
type Name = (typeof NAMES)[number];

let folder: string;
let ports: Record<Name, number>;
let gateways: Record<Name, Consensus>;

const openOne = (name: Name): Promise<Consensus> => {
  const members = NAMES.map((each) => ({ name: each, address: `127.0.0.1:${ports[each]}` }));
  return open(name, { driver: 'raft', listen: { port: ports[name] }, members }, NAMES, join(folder, name));
};

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-agreement-'));
  ports = { g1: await freePort(), g2: await freePort(), g3: await freePort() };
  const [g1, g2, g3] = await Promise.all(NAMES.map(openOne));
  gateways = { g1, g2, g3 } as Record<Name, Consensus>;
  for (const gateway of Object.values(gateways)) {
    await eventually(async () => expect((await gateway.status()).leader).toBeDefined());
  }
});
afterEach(async () => {
  await Promise.all(Object.values(gateways).map((gateway) => gateway.stop()));
  rmSync(folder, { recursive: true, force: true });
});

/** Adds a voter. Retries, because the request may reach a leader that was just removed. */
const add = (name: Name): Promise<unknown> => {
  const change = { change: 'add', name, address: `127.0.0.1:${ports[name]}`, role: 'voter' } as const;
  return eventually(() => gateways.g1.changeMembers([change], 1_000));
};

it('a gateway removed by another reports that it is waiting, and rejoins once added', async () => {
  const { g1, g3 } = gateways;
  const members: string[][] = [];
  g3.onMembers((names) => members.push(names));
  const remove = { change: 'remove', name: 'g3' } as const;
  expect(await g3.changeMembers([remove], 5_000).catch(codeOf)).toBe('COORDINATION_UNAVAILABLE');
  await g1.changeMembers([remove], 5_000);
  await eventually(async () => expect((await g3.status()).role).toBe('waiting'));
  expect(members.at(-1)).toEqual(['g1', 'g2']);
  await add('g3');
  await eventually(async () => expect(['follower', 'leader']).toContain((await g3.status()).role));
  await eventually(() => expect(members.at(-1)).toEqual(['g1', 'g2', 'g3']));
});

it('one with a wiped disk reports it, and rejoins once removed and re-added', async () => {
  const lost = async (): Promise<void> => {
    await gateways.g3.stop();
    rmSync(join(folder, 'g3'), { recursive: true });
    gateways.g3 = await openOne('g3');
    await eventually(async () => expect(await gateways.g3.status()).toMatchObject({ role: 'failed' }));
  };
  const replace = async (): Promise<void> => {
    // A change is proposed only once, so it must not go to a leader that is gone.
    await eventually(async () => expect(['g1', 'g2']).toContain((await gateways.g1.status()).leader));
    await gateways.g1.changeMembers([{ change: 'remove', name: 'g3' }], 5_000);
    await add('g3');
    await eventually(async () => expect(['follower', 'leader']).toContain((await gateways.g3.status()).role));
  };
  // Wait until every gateway has registered its disk id.
  await eventually(async () => {
    expect((await gateways.g1.coordinator.range({ prefix: 'lattice/disks/' })).keyValues).toHaveLength(3);
  });
  await lost();
  await replace();
  await eventually(async () => {
    expect((await gateways.g1.coordinator.range({ prefix: 'lattice/disks/' })).keyValues).toHaveLength(4);
  });
  await lost();
  await replace();
});
