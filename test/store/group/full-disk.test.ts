import { join } from 'node:path';
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { Placement } from '../../../core/clients/store-client/index.ts';
import type { Engine } from '../../../store/engine/index.ts';
import { OwnMember } from '../../../store/group/own-member.ts';
import { StoreGroup } from '../../../store/group/store-group.ts';
import { eventually } from '../../support/eventually.ts';
import { contentsOf, openHere } from '../engine/engine-support.ts';
import { tempFolder } from '../servers.ts';

test('points that the receiving store had no room for, but another accepted, are backfilled later', async () => {
  const folder = tempFolder();
  const engines = await Promise.all(['s1', 's2'].map((name) => openHere(join(folder.path, name))));
  const [first, second] = engines as [Engine, Engine];
  let isFull = true;
  const engine = {
    damage: first.damage,
    databases: () => first.databases(),
    database: (name: string) => first.database(name),
    createDatabase: (name: string) => first.createDatabase(name),
    write: (request) =>
      isFull ? Promise.reject(new LatticeError('DISK_FULL', 'No space is left.')) : first.write(request),
  } as Engine;
  const completeness = { rank: 2, uptimeMs: 0, behind: [] };
  const members = [
    new OwnMember('s1', engine, async () => {}, completeness),
    new OwnMember('s2', second, async () => {}, completeness),
  ];
  const placement = new Placement({ members: members.map(({ name }) => ({ name, url: `http://${name}` })), copies: 2 });
  const log = pino({ level: 'silent' });
  const group = new StoreGroup({
    members,
    placement,
    placedBy: 'device',
    engine,
    clock: systemClock,
    log,
    gatherBytesMax: 1e6,
  });
  try {
    await Promise.all(engines.map((one) => one.createDatabase('db')));
    const body = Buffer.from('m,device=a v=1 1\n');
    expect((await group.write({ database: 'db', body, stampUnitNs: 1n })).stored).toBe(1);
    expect(group.down).toEqual(['s1']);
    isFull = false;
    await eventually(async () => expect(group.down).toEqual([]));
    expect(contentsOf(first)).toEqual(contentsOf(second));
  } finally {
    group.close();
    await Promise.all(engines.map((one) => one.close()));
    folder.remove();
  }
});
