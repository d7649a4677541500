import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { CliSite } from '../../support/site.ts';

let site: CliSite;
beforeAll(async () => {
  site = await CliSite.startOnTestClock();
});
afterAll(() => site?.stop());

describe('lattice gateway and lattice audit', () => {
  it('adds, promotes and removes a learner, transfers leadership, and audits each change', async () => {
    const { raft } = site.gateways;
    await raft.startMember('gateway-4');
    const added = await site.run(`gateway add gateway-4 ${raft.addressOf('gateway-4')} --learner --json`);
    expect(JSON.parse(added.stdout).members).toContainEqual(
      expect.objectContaining({ name: 'gateway-4', role: 'learner' }),
    );
    await eventually(() => expect(raft.member('gateway-4').group.status?.leader).toBeDefined());
    expect((await site.run('gateway promote gateway-4')).stdout).toContain('gateway-4 (voter)');
    const heir = ['gateway-1', 'gateway-2'].find((name) => raft.member(name).group.status?.leader !== name) as string;
    expect(await site.run(`gateway transfer ${heir}`)).toMatchObject({ code: 0, stdout: `${heir} is the leader.\n` });
    await eventually(async () => expect((await raft.leader()).name).toBe(heir));
    const list = await site.run('gateway list');
    expect(list.stdout).toContain(`${heir} is the leader`);
    expect(list.stdout).toMatch(/gateway-4 +voter/);
    expect((await site.run('gateway remove gateway-4')).stdout).not.toContain('gateway-4');
    const audit = await site.run('audit list');
    const acts = [
      'ledger.genesis',
      'ledger.author',
      'gateway.add',
      'gateway.promote',
      'gateway.transfer',
      'gateway.remove',
    ];
    expect([...audit.stdout.matchAll(/(ledger|gateway)\.[a-z]+/g)].map(([act]) => act)).toEqual(acts);
  });

  it('adds a voter once it has caught up, and an unreachable one as a removable learner', async () => {
    const { raft } = site.gateways;
    await raft.startMember('gateway-5');
    const added = await site.run(`gateway add gateway-5 ${raft.addressOf('gateway-5')}`);
    expect(added).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^The members are .*gateway-5 \(voter\)\.\n$/),
    });
    const mistyped = await site.run('gateway add gateway-6 127.0.0.1:9');
    expect(mistyped.stderr).toContain(
      'gateway-6 joined as a learner but has not caught up. Check that it is running at 127.0.0.1:9',
    );
    expect((await site.run('gateway promote gateway-6')).stderr).toContain('has not responded at 127.0.0.1:9 yet');
    for (const name of ['gateway-6', 'gateway-5']) expect((await site.run(`gateway remove ${name}`)).code).toBe(0);
    await eventually(() => expect(raft.member('gateway-5').group.status).toBeUndefined());
  });

  it('says why a change is refused, and audits that too', async () => {
    const { code, stderr } = await site.run('gateway promote gateway-1');
    expect(stderr).toMatch(/^MEMBER_CHANGE_REFUSED: gateway-1 is already a voter/);
    expect(code).toBe(1);
    const unknown = await site.run('gateway remove gateway-9');
    expect(unknown.stderr).toMatch(/^MEMBER_CHANGE_REFUSED: .*gateway-9/);
    expect((await site.run('audit list')).stdout).toMatch(/gateway\.remove\.failed .*MEMBER_CHANGE_REFUSED/);
  });

  it('revokes a signer once, and lists the revoked signers', async () => {
    const revoked = await site.run('audit revoke operator');
    expect(revoked).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^Revoked the signing key of operator/),
    });
    expect((await site.run('drain broker-1')).stderr).toMatch(/^AUTHOR_REVOKED: /);
    await rm(join(site.data, 'operator.key'));
    expect((await site.run('audit revoke nobody')).stderr).toMatch(
      /^COORDINATION_REJECTED: nobody is not an audit log author/,
    );
  });

  it('verifies the live audit log and an exported one, and names the altered entry', async () => {
    expect((await site.run('audit verify')).stdout).toMatch(/^Verified \d+ entries/);
    const file = join(site.data, 'ledger.ndjson');
    await writeFile(file, (await site.run('audit list --json')).stdout);
    expect((await site.run('audit verify', '--file', file)).code).toBe(0);
    expect((await site.run('audit verify --root-key zz')).stderr).toMatch(/^USAGE: zz is not a key/);
    expect((await site.run('gateway list --gateway foo')).stderr).toMatch(/^USAGE: foo is not a gateway URL/);
    const changed = (await readFile(file, 'utf8')).replace('gateway-4', 'gateway-5');
    await writeFile(file, changed);
    const { code, stderr } = await site.run('audit verify', '--file', file);
    expect(stderr).toMatch(/^LEDGER_INVALID: Entry 3 is invalid \(hash\)/);
    expect(code).toBe(1);
  });
});
