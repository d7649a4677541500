import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { OPERATOR } from '../../../gateway/cluster/coordination/http-cluster.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestCommand } from '../../../support/in-process/index.ts';
import { ENTRY, run } from '../../../support/mesh.ts';
import { CliSite } from '../../support/site.ts';

let site: CliSite;
beforeAll(async () => {
  site = await CliSite.startOnTestClock();
});
afterAll(() => site?.stop());

describe('lattice kv', () => {
  it('puts, gets and deletes', async () => {
    const { revision } = JSON.parse((await site.run('kv put a/x 1 --json')).stdout);
    expect(await site.run('kv get a/x')).toMatchObject({ code: 0, stdout: '1\n' });
    await site.run('kv put a/y 2');
    expect((await site.run('kv get a/ --prefix')).stdout).toBe('a/x\t1\na/y\t2\n');
    await site.run('kv put a/x 3');
    expect((await site.run(`kv get a/x --revision ${revision} --consistency serializable`)).stdout).toBe('1\n');
    expect(JSON.parse((await site.run('kv delete a/ --prefix --json')).stdout)).toMatchObject({ deleted: 2 });
    expect(await site.run('kv get a/x')).toMatchObject({ code: 1, stdout: '', stderr: 'There is no key a/x.\n' });
    expect((await site.run('kv delete a/x')).code).toBe(1);
  });

  it('puts only if the given version matches', async () => {
    expect((await site.run('kv put once 1 --if-version 0')).code).toBe(0);
    const late = await site.run('kv put once 2 --if-version 0');
    expect(late).toMatchObject({ code: 1, stderr: 'Not written: once has version 1, not 0.\n' });
    expect((await site.run('kv get once')).stdout).toBe('1\n');
  });

  it('reads a value from a file or a pipe, and refuses non-text bytes', async () => {
    const value = `${'long '.repeat(40_000)}\n`;
    const put = (input: string | Buffer) =>
      new TestCommand(['kv', 'put', 'piped', '--file', '-', '--data', site.data], input).ended;
    expect((await put(value)).code).toBe(0);
    expect(await put(Buffer.from([0xff, 0xfe]))).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/^USAGE: .*base64/),
    });
    expect((await site.run('kv put piped')).code).toBe(2);
    // Pipe into a slow reader.
    const read = `"${process.execPath}" "${ENTRY}" kv get piped --data "${site.data}" | (sleep 2; wc -c)`;
    expect((await run('sh', ['-c', read])).stdout.trim()).toBe(String(value.length + 1));
  });

  it('reaches a gateway by its address and the account of the environment, without a data folder', async () => {
    const [gateway = ''] = site.gateways.target().gateways;
    const env = { ...process.env, LATTICE_USERNAME: OPERATOR.username, LATTICE_PASSWORD: OPERATOR.password };
    const args = [ENTRY, 'kv', 'get', 'once', '--gateway', gateway, '--data', '/nowhere'];
    const { stdout } = await promisify(execFile)(process.execPath, args, { env });
    expect(stdout).toBe('1\n');
  });

  it("does not change the mesh's own keys", async () => {
    const { code, stderr } = await site.run('kv put lattice/ledger/head 1');
    expect(stderr).toMatch(/^KEY_RESERVED: /);
    expect(code).toBe(1);
  });

  it('keeps watching when the leader dies, and misses nothing', async () => {
    const { coordinator } = await site.gateways.raft.leader();
    const { revision } = await coordinator.put('w/before', '0');
    const watch = new TestCommand(['kv', 'watch', 'w/', '--prefix', '--from', String(revision), '--data', site.data]);
    await eventually(() => expect(watch.printed.stdout).toContain('w/before\t0'));
    const killed = await site.killLeader();
    for (let n = 1; n <= 5; n++) expect((await site.run(`kv put w/n ${n}`)).code).toBe(0);
    const lines = ['w/before\t0', ...[1, 2, 3, 4, 5].map((n) => `w/n\t${n}`)];
    const expected = lines.map((line, at) => `${revision + at}\tput\t${line}\n`).join('');
    await eventually(() => expect(watch.printed.stdout).toBe(expected));
    expect((await watch.interrupt()).code).toBe(0);
    await site.gateways.startAgain(killed);
  });
});
