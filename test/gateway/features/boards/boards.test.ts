import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { AccountDirectory, createSigningKey } from '../../../../core/auth/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { BOARDS } from '../../../../core/operations/boards.ts';
import { BOARD_LIMITS, type BoardItem } from '../../../../core/protocol/boards.ts';
import { beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import type { Move } from '../../../../gateway/edits/log.ts';
import { DeviceNames } from '../../../../gateway/edits/names.ts';
import { Boards } from '../../../../gateway/features/boards/boards.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';
import { moveDevice } from '../../collections/move.ts';

const ADA = { by: 'ada' };
const tile = (device: string): BoardItem => ({ kind: 'tile', device });

async function open(...pinned: string[]) {
  const clock = new VirtualClock();
  const group = new MemoryCoordinator(new MemoryStore(clock));
  const log = { group, clock, author: { name: 'gateway', key: createSigningKey() } };
  await beginAuditLog(log);
  const [ownNames, removals, simulated] = [new Map<string, string>(), new Map<string, number>(), new Set(['sim'])];
  const shop = { edits: [] as Move[] };
  const names = new DeviceNames(shop);
  const moveAtShop = (kind: Move['kind'], from: string, to: string, given: Record<string, string>) => {
    shop.edits = [...shop.edits, { kind, from, to, names: Object.entries(given), atMs: 5 } as Move];
    return moveDevice(boards, from, to, 'shop');
  };
  const devices = {
    ownName: (device: string) => ownNames.get(device) ?? device,
    removalOf: (ownName: string) => removals.get(ownName) ?? 0,
    atSite(site: string, device: string) {
      const ownName = names.ownName(device);
      const removal = removals.get(`${site}/${ownName}`) ?? 0;
      return { ownName, removal, merged: names.mergedWith(device, removal) };
    },
    isFormerName: (device: string) => device === 'nobody',
    isSimulated: (device: string) => simulated.has(device),
  };
  const directory = new AccountDirectory([{ username: 'ada', role: 'operator', passwordHash: '' }]);
  const authority = { keys: { siteKey: 'first' }, directory };
  const boards = new Boards({ ...log, devices, authority });
  const { id } = await boards.add({ name: 'Cold room' }, ADA);
  for (const device of pinned) await boards.pin({ id }, tile(device), ADA);
  const first = async () => (await boards.list()).boards[0]!;
  const pins = async () => (await first()).pins.map(({ item, isRemoved }) => item.device + (isRemoved ? ' gone' : ''));
  const dump = async () => JSON.stringify(await group.range({ prefix: '' }));
  return { authority, boards, id, first, pins, dump, ownNames, removals, simulated, moveAtShop };
}

it("follows a site's renamed device, but not a new one with a removed device's name", async () => {
  const { boards, id, pins, removals, moveAtShop } = await open('a');
  removals.set('shop/b', 3);
  for (const device of ['a', 'b']) await boards.pin({ id }, { ...tile(device), site: 'shop' }, ADA);
  await moveAtShop('rename', 'b', 'c', { b: 'c' });
  removals.set('shop/a', 7);
  expect(await pins()).toEqual(['a', 'a gone', 'c']);
  await moveAtShop('rename', 'other', 'a', { other: 'a' });
  expect(await pins()).toEqual(['a', 'a gone', 'c']);
});

it.each([
  ['b', 'new', {}],
  ['new', 'b', { new: 'b', a: 'b-replaced' }],
])("follows a site's merge of %s into %s, until the successor is removed", async (from, to, names) => {
  const { boards, id, pins, removals, moveAtShop } = await open();
  await boards.pin({ id }, { ...tile('a'), site: 'shop' }, ADA);
  await moveAtShop('rename', 'a', 'b', { a: 'b' });
  await moveAtShop('merge', from, to, names);
  removals.set('shop/new', 3).set('shop/a', 7);
  expect(await pins()).toEqual([to]);
  removals.set('shop/new', 7);
  expect(await pins()).toEqual([`${to} gone`]);
});

it('pins once, moves and unpins', async () => {
  const { boards, id, pins } = await open('a', 'b', 'c', 'a');
  await boards.move({ id }, tile('c'), 0, ADA);
  await boards.move({ id }, tile('a'), 99, ADA);
  expect(await pins()).toEqual(['c', 'b', 'a']);
  await boards.unpin({ id }, tile('b'), ADA);
  expect(await pins()).toEqual(['c', 'a']);
  await expect(boards.move({ id }, tile('b'), 0, ADA)).rejects.toMatchObject({ code: 'BOARD_UNKNOWN' });
  await expect(boards.pin({ id }, tile('nobody'), ADA)).rejects.toThrow('no device named nobody');
});

it("follows a connected site's rename only with that site's pins", async () => {
  const { boards, id, moveAtShop, pins } = await open('a');
  for (const site of ['shop', 'barn']) await boards.pin({ id }, { ...tile('a'), site }, ADA);
  await moveAtShop('rename', 'a', 'b', { a: 'b' });
  expect(await pins()).toEqual(['a', 'b', 'a']);
});

it('applies all of the changes that operators make at once', async () => {
  const { boards, id, first, pins } = await open('a');
  await boards.link(id, 'hall', ADA);
  await Promise.all([
    boards.revoke(id, (await first()).links[0]!.hash, ADA),
    boards.pin({ id }, tile('b'), ADA),
    boards.rename({ id }, 'Freezer', ADA),
    boards.unpin({ id }, tile('a'), ADA),
  ]);
  expect([await first(), await pins()]).toMatchObject([{ name: 'Freezer', links: [] }, ['b']]);
  const added = await Promise.allSettled(['Shed', 'shed'].map((name) => boards.add({ name }, ADA)));
  expect(added.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  await Promise.allSettled([boards.remove({ id }, ADA), boards.pin({ id }, tile('c'), ADA)]);
  expect((await boards.list()).boards.map((board) => board.id)).not.toContain(id);
});

it('limits boards, pins and links', async () => {
  const { boards, id } = await open(...Array.from({ length: BOARD_LIMITS.pins }, (_, at) => `d${at}`));
  await expect(boards.pin({ id }, tile('more'), ADA)).rejects.toThrow('at most 48 pins');
  for (let at = 0; at < BOARD_LIMITS.links; at++) await boards.link(id, 'hall', ADA);
  await expect(boards.link(id, 'hall', ADA)).rejects.toThrow('at most 10 links');
  for (let at = 1; at < BOARD_LIMITS.boards; at++) await boards.add({ name: `b${at}` }, ADA);
  await expect(boards.add({ name: 'more' }, ADA)).rejects.toThrow('at most 50 boards');
  await boards.rename({ id }, 'Still possible', ADA);
});

it.each([
  { name: ' ' },
  { name: 'a\u001b[2J' },
  { name: 'a', item: { kind: 'tile', device: 'a', metric: 'b' } },
  { name: 'a', item: { kind: 'chart', device: 'a' } },
  { name: 'a', item: { kind: 'chart', device: 'a', metric: '*' } },
  { name: 'a', item: { kind: 'tile', device: '+' } },
])('refuses %j', (body) => expect(BOARDS.add.body.safeParse(body).success).toBe(false));

it("audits a link, and stores only its secret's hash", async () => {
  const { boards, id, first, dump } = await open();
  const { secret } = await boards.link(id, 'hall', ADA);
  const hash = createHash('sha256').update(secret).digest('hex');
  expect((await first()).links).toMatchObject([{ hash, name: 'hall', by: 'ada' }]);
  expect(await dump()).toContain('board.link');
  expect(await dump()).not.toContain(secret);
});

it('follows a rename and a merge, without a duplicate', async () => {
  const { boards, pins, ownNames } = await open('a', 'b', 'c');
  ownNames.set('x', 'a');
  await moveDevice(boards, 'a', 'x');
  await moveDevice(boards, 'a', 'x');
  expect(await pins()).toEqual(['x', 'b', 'c']);
  ownNames.set('b', 'c');
  await moveDevice(boards, 'c', 'b');
  expect(await pins()).toEqual(['x', 'b']);
});

it("does not give a removed device's pin to a later one of its name, until that is pinned", async () => {
  const { boards, id, pins, ownNames, removals, simulated } = await open('a', 'b', 'sim');
  removals.set('a', 1).set('b', 1);
  simulated.clear();
  ownNames.set('x', 'a').set('b', 'other');
  await moveDevice(boards, 'a', 'x');
  await moveDevice(boards, 'other', 'b');
  expect(await pins()).toEqual(['a gone', 'b gone', 'sim gone']);
  await boards.pin({ id }, tile('b'), ADA);
  expect(await pins()).toEqual(['a gone', 'b', 'sim gone']);
});

it("keeps a link of release 0.6.0 whose issuer is gone, until the site key's next rotation", async () => {
  const { boards, id, first, authority } = await open();
  const link = { hash: 'ab', name: 'hall', by: 'removed', createdAtMs: 1 };
  await boards.records.change(id, undefined, (board) => board && { ...board, links: [link] });
  expect((await first()).links).toMatchObject([link]);
  await boards.adoptLinks();
  expect((await first()).links).toMatchObject([link]);
  authority.keys.siteKey = 'second';
  await boards.adoptLinks();
  expect((await first()).links).toEqual([]);
});
