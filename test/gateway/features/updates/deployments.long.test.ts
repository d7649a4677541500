import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { callSite } from '../../../../cli/clients/gateway-api.ts';
import { PROFILES } from '../../../../core/operations/profiles.ts';
import { ROLLOUTS } from '../../../../core/operations/updates.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestSite } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { ask, newToken } from '../enrolment/support.ts';
import { standInPi } from './stand-in-pi.ts';

let site: TestSite;
beforeAll(async () => {
  site = await TestSite.start();
});
afterAll(() => site.destroy());

const run = (line: string) => lattice(...line.split(' '), '--data', site.node.dataDir);
const availability = (device: string, expected: string) =>
  eventually(async () =>
    expect(await site.node.json(`device show ${device}`)).toMatchObject({ availability: expected }),
  );

async function connect(device: string, login = {}, area?: string) {
  const pi = standInPi(site.node, device, login, area);
  onTestFinished(() => pi.stop());
  await availability(device, 'online');
  return pi;
}

function writeProgram(program: string): string {
  const file = join(site.node.dataDir, `${program}.ts`);
  writeFileSync(file, `export default { model: '${program}', metrics: {}, start: () => ({ read() {} }) };`);
  return file;
}
const deploy = (program: string, selector: string) => run(`deploy ${writeProgram(program)} ${selector} --no-wait`);

const rollouts = async (program: string) =>
  (await callSite({ data: site.node.dataDir }, ROLLOUTS.list)).filter((one) => one.program === program);
/** The program's last rollout, once it is the given one and has reached the phase. */
const ended = (program: string, phase: string, count = 1) =>
  eventually(async () => {
    const all = await rollouts(program);
    expect(all.map((one) => one.phase).slice(count - 1)).toEqual([phase]);
    return all.at(-1);
  });
const runs = (pi: { program: string | undefined }, program: string) =>
  eventually(() => expect(pi.program).toBe(program));

it('reaches a Pi that had not connected, one that is added, and one that comes to match', async () => {
  const first = await connect('a-1');
  const { password } = await site.node.json('device add a-2');
  for (const device of ['a-1', 'a-2']) await site.node.cli(`device set ${device} --location Nursery`);
  expect(await deploy('mist', '--where location=Nursery')).toMatchObject({ code: 0 });
  const { id } = await ended('mist', 'waiting');
  expect(first.program).toBe('mist');
  expect((await run(`rollout status ${id}`)).stdout).toMatch(/waits for 1 device.*a-2: not connected/s);

  const [second, other] = [await connect('a-2', { password }), await connect('a-3')];
  await runs(second, 'mist');
  await ended('mist', 'done', 2);
  expect(other.tried).toEqual([]);
  await site.node.cli('location rename Nursery Glasshouse');
  await site.node.cli('device set a-3 --location Glasshouse');
  await runs(other, 'mist');
  await eventually(async () => expect((await run('deployment list')).stdout).toMatch(/Glasshouse +3 of 3 +standing/));

  await site.node.cli(`deployment remove ${id}`);
  const late = await connect('a-4');
  await site.node.cli('device set a-4 --location Glasshouse');
  await site.clock.advance(6_000);
  expect(late.tried).toEqual([]);
});

it('waits for Pis that are all offline, and tries a canary first when they return', async () => {
  for (const device of ['b-1', 'b-2', 'b-3']) {
    await (await connect(device)).stop();
    await availability(device, 'offline');
  }
  const { code, stdout } = await run(`deploy ${writeProgram('broken-late')} --device b-* --json`);
  expect([code, JSON.parse(stdout)]).toMatchObject([1, { phase: 'waiting', absent: 3 }]);
  await site.clock.advance(3_600_000, { stepMs: 600_000 });
  const pis = await Promise.all(['b-1', 'b-2', 'b-3'].map((device) => connect(device)));
  await ended('broken-late', 'halted', 2);
  await site.clock.advance(6_000);
  expect(pis.flatMap(({ tried }) => tried)).toEqual(['broken-late']);
});

it('gives a new Pi the last working program during a halt, and resumes no rollout that a fix has replaced', async () => {
  const first = await connect('c-1');
  await deploy('good', '--device c-*');
  await ended('good', 'done');
  await deploy('broken', '--device c-*');
  const { id } = await ended('broken', 'halted');
  const added = await connect('c-2');
  await ended('good', 'done', 2);
  expect(added.tried).toEqual(['good']);
  expect((await run('status')).stdout).toContain(`${id} is halted`);

  await deploy('fixed', '--device c-*');
  const fixed = await ended('fixed', 'done');
  expect(await run(`rollout resume ${id}`)).toMatchObject({ stderr: expect.stringContaining(`because ${fixed.id}`) });
  expect(await rollouts('broken')).toMatchObject([{ phase: 'halted', replacedBy: fixed.id }]);
  expect([first.program, added.program]).toEqual(['fixed', 'fixed']);
  await eventually(async () => {
    const all = await site.node.json('deployment list');
    expect(all.filter(({ selector }) => selector === 'c-*')).toMatchObject([{ program: 'fixed', running: 2 }]);
  });
});

it('takes deploys that run at once, and moves a Pi to an earlier program', async () => {
  const names = ['one', 'two', 'three'];
  const pis = await Promise.all(names.map((name) => connect(`d-${name}`)));
  for (const name of names) await site.node.cli(`device set d-${name} --attribute kind_of=${name}`);
  const results = await Promise.all(names.map((name) => deploy(name, `--where kind_of=${name}`)));
  expect(results.map(({ code }) => code)).toEqual([0, 0, 0]);
  const done = [];
  for (const name of names) done.push(await ended(name, 'done'));
  const [earliest, , latest] = done.sort((one, other) => one.version - other.version).map(({ program }) => program);
  await site.node.cli(`device set d-${latest} --attribute kind_of=${earliest}`);
  await runs(pis[names.indexOf(latest)], earliest);
  await ended(earliest, 'done', 2);
  await site.clock.advance(6_000);
  expect(await rollouts(earliest)).toHaveLength(2);
});

it('is not halted by a new Pi that is unplugged during its trial, and follows a rename', async () => {
  const first = await connect('e-1');
  await deploy('older', '--where name=e-* --where name=shed');
  await ended('older', 'done');
  await deploy('pump', '--device e-*');
  await ended('pump', 'done');
  const tried = standInPi(site.node, 'e-2');
  tried.isStuck = true;
  await eventually(() => expect(tried.tried).toEqual(['pump'])).finally(tried.stop);
  await ended('pump', 'done', 2);
  await site.node.cli('device rename e-1 shed');
  await runs(await connect('e-3'), 'pump');
  await site.clock.advance(6_000);
  expect(first.tried).toEqual(['older', 'pump']);
});

it('reaches a Pi that is approved later, and again when it gets a new card', async () => {
  await connect('g-1');
  await deploy('vent', '--device g-*');
  await ended('vent', 'done');
  const { token } = await newToken(site.node);
  for (const [card, ...flags] of [['the first card of this Pi'], ['the second card of this Pi', '--replace']]) {
    await ask(site.node, token, 'c3', card);
    await site.node.cli('device approve c3 --name g-2', ...flags);
    const { password } = await ask(site.node, token, 'c3', card);
    const pi = await connect('g-2', { device: 'pi-c3', username: 'pi-c3', password });
    await runs(pi, 'vent');
    await ended('vent', 'done', 2);
    await pi.stop();
    await availability('g-2', 'offline');
  }
});

it('reports a missing release, and moves no Pi to another program because of it', async () => {
  const pi = await connect('h-1');
  await deploy('wide', '--device h-*');
  await ended('wide', 'done');
  await deploy('narrow', '--device h-1');
  const { id, version } = await ended('narrow', 'done');
  await site.node.cli(`artifact rm _app.narrow@${version}`);
  const body = { name: 'lost', devices: ['lost-*'], program: { name: 'pump', digest: 'sha256:0' } };
  await callSite({ data: site.node.dataDir }, PROFILES.set, { body });
  await eventually(async () => expect((await run('status')).stdout).toMatch(/pump of the profile lost/));
  expect((await run('status')).stdout).toContain(`narrow of the deployment ${id}`);
  await site.clock.advance(6_000);
  expect(await site.node.cli('deployment list')).toMatch(/h-1 .*NO RELEASE/);
  expect(pi.tried).toEqual(['wide', 'narrow']);

  await site.node.cli(`deployment remove ${id}`);
  await site.node.cli('profile remove lost');
  await ended('wide', 'done', 2);
  await eventually(async () => expect((await run('status')).stdout).not.toContain('PROGRAM_MISSING'));
});

it("rolls out a profile's program, returns to an earlier one, and lets a Pi's own deployment win", async () => {
  const file = join(site.node.dataDir, 'fleet.yaml');
  const apply = async (program: string) => {
    writeProgram(program);
    writeFileSync(file, `profiles: [{ name: coop, devices: [f-*], program: ${program}.ts }]`);
    await site.node.cli(`apply ${file}`);
  };
  const [first, second] = [await connect('f-1'), await connect('f-2')];
  await apply('door');
  await ended('door', 'done');
  await deploy('lamp', '--device f-2');
  await ended('lamp', 'done');
  await apply('feeder');
  await ended('feeder', 'done');
  await apply('door');
  await ended('door', 'done', 2);
  expect([first.tried, second.tried]).toEqual([
    ['door', 'feeder', 'door'],
    ['door', 'lamp'],
  ]);
  expect((await site.node.json('device show f-2')).origins).toMatchObject([{ value: 'lamp', overrides: ['coop'] }]);

  await site.node.cli('profile remove coop');
  await eventually(async () => expect(await site.node.cli('deployment list')).not.toContain('coop'));
  writeFileSync(file, 'profiles:\n  - name: coop\n    program: missing.ts\n');
  expect((await run(`apply ${file}`)).stderr).toMatch(/fleet.yaml:3: .*missing.ts is not a file/);
});

it("withholds a profile's program from a Pi that matches only by what it says of itself", async () => {
  const file = join(site.node.dataDir, 'loft.yaml');
  writeProgram('hatch');
  writeFileSync(file, 'profiles: [{ name: loft, where: [model=linux*], program: hatch.ts }]');
  expect((await run(`apply ${file}`)).stderr).toContain('which any device can claim');

  const [placed, claiming] = [await connect('loft-1'), await connect('loft-2', {}, 'Loft')];
  await site.node.cli('device set loft-1 --location Loft');
  writeFileSync(file, 'profiles: [{ name: loft, where: [location=Loft], program: hatch.ts }]');
  await site.node.cli(`apply ${file}`);
  await ended('hatch', 'done');
  expect([placed.tried, claiming.tried]).toEqual([['hatch'], []]);
  expect(await site.node.json('device show loft-2')).toMatchObject({ profiles: ['loft'], origins: [] });
});
