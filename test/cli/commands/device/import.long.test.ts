import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { callGateways } from '../../../../core/gateway-client/index.ts';
import { DEVICE_BATCHES } from '../../../../core/operations/device-batches.ts';
import { addDevices } from '../../../gateway/features/uses/site.ts';
import { mqttLogin } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { fleetCsv, loginsIn } from '../../../support/fleet-file.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';

let node: TestNode;
beforeAll(async () => {
  node = await TestNode.start();
});
afterAll(() => node.destroy());

const pathOf = (name: string) => join(node.dataDir, name);
const run = (line: string, ...more: string[]) => lattice(...line.split(' '), ...more, '--data', node.dataDir);
const loginsOf = (path: string) => loginsIn(readFileSync(path, 'utf8'));
function fileArgs(text: string): string[] {
  writeFileSync(pathOf('devices.csv'), text);
  return [pathOf('devices.csv'), '--logins', pathOf('logins.csv')];
}
const imported = (text: string) => node.json('device import', ...fileArgs(text));
const exported = (where: string) => node.cli('device list --csv --where', where);

it('names each bad row, and changes nothing', async () => {
  const text = 'device,kind\nok,\nbad name,\nok,tasmota\noperator,\nx,toaster\ny,,stray\n';
  const { code, stderr } = await run('device import', ...fileArgs(text));
  expect([code, stderr.match(/(?<=^Line )\d+/gm)]).toEqual([2, ['3', '4', '5', '6', '7']]);
  expect(await run('device import', ...fileArgs('device\nok'), '--logins', pathOf('no/l.csv'))).toMatchObject({
    code: 2,
  });
  expect([await exported('name=ok'), existsSync(pathOf('logins.csv'))]).toEqual([
    'device,kind,label,location\n',
    false,
  ]);
});

it('previews, imports, and reads its own export as unchanged', async () => {
  const text = 'device,kind,label,location,max,note\na-1,tasmota,=1+1,Küche,-15,"x, ""y"""\na-2,,\'=q,-,+4,"1,5"\n';
  expect(await node.cli('device import --dry-run', ...fileArgs(text))).toMatch(
    /a-1 +add +kind: tasmota.*max: -15.*Would add 2/s,
  );
  const { loginsFile } = await imported(text);
  const saved = readFileSync(loginsFile, 'utf8');
  expect(statSync(loginsFile).mode & 0o777).toBe(0o600);
  for (const login of loginsIn(saved)) expect(await mqttLogin(node, login)).toBe(0);
  const csv = await exported('name=a-*');
  expect(csv).toContain(`a-1,tasmota,'=1+1,Küche,-15,"x, ""y"""\n`);
  for (const each of [csv, text]) expect(await imported(each)).toMatchObject({ added: 0, updated: 0, unchanged: 2 });

  const second = await imported('device,max\na-1,\na-3,7\n');
  expect(second.devices[0].changes).toEqual([{ field: 'max', from: '-15', to: '' }]);
  expect([second.loginsFile, readFileSync(loginsFile, 'utf8')]).toEqual([pathOf('logins-2.csv'), saved]);
});

it('changes the selected devices only after a confirmation, and audits that', async () => {
  const logins = loginsOf((await imported(fleetCsv(4, 2))).loginsFile);
  const codes = (some = logins) => Promise.all(some.map(async (login) => (await mqttLogin(node, login)) === 0));
  const shop = ['--where', 'location=Store 02'];
  for (const command of ['set --attribute a=b', 'rotate', 'lock-out', 'remove'])
    expect((await run(`device ${command}`, ...shop)).stderr).toMatch(/matches 2: d-2, d-3.*Nothing was changed/s);
  expect(
    await node.json('device set d-* --where type=freezer --attribute max= --attribute Zone=b --yes'),
  ).toMatchObject({ updated: 2 });
  expect(await exported('zone=b')).toMatch(/location,type,zone\nd-0,.*\nd-2,.*,freezer,b\n$/);
  const rotated = loginsOf((await node.json('device rotate --yes --logins', pathOf('new.csv'), ...shop)).loginsFile);
  expect(await codes([...logins, ...rotated])).toEqual([true, true, false, false, true, true]);
  await node.cli('device lock-out d-* --where type=shelf --yes');
  expect(await codes([...logins.slice(0, 2), ...rotated])).toEqual([true, false, true, false]);
  expect(await node.json('device remove --yes', ...shop)).toMatchObject({ devices: ['d-2', 'd-3'] });
  expect(await codes([logins[0]!, ...rotated])).toEqual([true, false, false]);
  const log = await node.cli('audit list --json');
  for (const act of ['add', 'set', 'rotate', 'lock-out', 'remove'])
    expect(log).toMatch(new RegExp(`"device\\.${act}"[^}]*d-3`));
  expect((await imported('device\nd-2')).devices).toMatchObject([
    { action: 'add', note: expect.stringContaining('removed') },
  ]);
});

it('takes an imported limit into the monthly record', async () => {
  await node.cli('alert add warm --where type=cold --when', 'temperature > @max');
  await imported('device,type,max\ncold-1,cold,-15\ncold-2,cold,-7\n');
  await addDevices(node, { 'cold-2': {} });
  const month = new Date().toISOString().slice(0, 7);
  await eventually(async () => {
    const page = await node.cli(`data report --device cold-2 --month ${month} --output -`);
    expect(page).toMatch(/above [-−]7 °C/);
    expect(page).not.toMatch(/[-−]15 °C/);
  });
});

it('[full] keeps the saved logins valid when an import is interrupted and repeated', async () => {
  const rows = [{ device: 'half-1' }, { device: 'half-2' }];
  const send = (body: object) => callGateways(node.endpoints, DEVICE_BATCHES.apply, { body: { rows, ...body } });
  const { logins, issue } = await send({ loginsOnly: true });
  await send({ rows: rows.slice(0, 1), issue });
  const { loginsFile, ...result } = await imported('device\nhalf-1\nhalf-2\n');
  expect(result).toMatchObject({ added: 1, unchanged: 1 });
  for (const login of [...logins, ...loginsOf(loginsFile)]) expect(await mqttLogin(node, login)).toBe(0);
});

it('[full] follows a rename, and gives no login to a device that reports without one', async () => {
  const [login] = loginsOf((await imported('device\nold')).loginsFile);
  await addDevices(node, { old: {}, flashed: {} });
  await node.cli('device rename old new --yes');
  expect((await run('device import', ...fileArgs('device\nold'))).stderr).toContain('old is now named new');
  expect(await imported('device,kind,max\nnew,lattice,1\nflashed,,2\n')).toMatchObject({ added: 0, updated: 2 });
  const { loginsFile } = await node.json('device rotate ne* --yes --logins', pathOf('renamed.csv'));
  expect(loginsOf(loginsFile)).toMatchObject([{ device: 'new', username: 'old' }]);
  expect(await mqttLogin(node, login!)).not.toBe(0);
  await node.cli('device remove --where max=1 --yes');
  expect(await mqttLogin(node, loginsOf(loginsFile)[0]!)).not.toBe(0);
});
