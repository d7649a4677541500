import { spawn } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { delay, systemClock } from '../../../../core/base/time/index.ts';
import { lockPrefix } from '../../../../gateway/cluster/coordination/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { ENTRY } from '../../../support/mesh.ts';
import { CliSite } from '../../support/site.ts';

let site: CliSite;
beforeAll(async () => {
  site = await CliSite.start();
});
afterAll(() => site?.stop());

const keysOf = async (name: string) => {
  const { coordinator } = await site.gateways.raft.leader();
  return (await coordinator.range({ prefix: lockPrefix(name) })).keyValues;
};

describe('lattice lock', () => {
  it('exits with the code of the command, which gets the lock name and token', async () => {
    const first = await site.run(
      'lock backup',
      '--',
      'sh',
      '-c',
      'echo $LATTICE_LOCK_NAME $LATTICE_FENCING_TOKEN; exit 7',
    );
    expect(first.stdout).toMatch(/^backup \d+\n$/);
    expect(first.code).toBe(7);
    expect(await keysOf('backup')).toEqual([]);
    const second = await site.run('lock backup', '--', 'sh', '-c', 'echo $LATTICE_LOCK_NAME $LATTICE_FENCING_TOKEN');
    const token = (text: string) => Number(text.split(' ')[1]);
    expect(token(second.stdout)).toBeGreaterThan(token(first.stdout));
  });

  it('keeps its lock exclusive when the leader dies [full]', async () => {
    const holder = site.begin('lock shared', '--', 'sh', '-c', 'echo held; sleep 8; echo done');
    await eventually(() => expect(holder.stdout).toBe('held\n'));
    const killed = await site.killLeader();
    const other = await site.run('lock shared --timeout-s 2', '--', 'echo', 'never');
    expect(other.stderr).toMatch(/^LOCK_TIMEOUT: /);
    expect(other.stdout).toBe('');
    expect(other.code).toBe(4);
    expect(await holder.ended).toBe(0);
    expect(holder.stdout).toBe('held\ndone\n');
    expect(await site.run('lock shared --timeout-s 10', '--', 'echo', 'next')).toMatchObject({
      code: 0,
      stdout: 'next\n',
    });
    await site.gateways.startAgain(killed);
  });

  it('kills the command when the lock is lost, and says so', async () => {
    const holder = site.begin(
      'lock lost',
      '--',
      'sh',
      '-c',
      'trap "echo told; exit 0" TERM; echo held; while :; do sleep 0.1; done',
    );
    await eventually(() => expect(holder.stdout).toBe('held\n'));
    const { coordinator } = await site.gateways.raft.leader();
    await coordinator.delete({ prefix: lockPrefix('lost') });
    expect(await holder.ended).toBe(5);
    expect(holder.stdout).toBe('held\ntold\n');
    expect(holder.stderr).toMatch(/^LOCK_LOST: /m);
  });

  it("also kills the command's children, and then releases the lock", async () => {
    const work = 'trap "" TERM; i=0; while [ $i -lt 20 ]; do i=$((i+1)); sleep 0.1; done; echo ended';
    const holder = site.begin('lock group', '--', 'sh', '-c', `sh -c '${work}' & echo held; wait; echo after`);
    await eventually(() => expect(holder.stdout).toBe('held\n'));
    holder.kill('SIGTERM');
    expect(await holder.ended).toBe(143);
    expect(holder.stdout).toBe('held\nended\n');
    expect(await keysOf('group')).toEqual([]);
  });

  it.for([
    ['SIGKILL', 'pipe'],
    ['SIGQUIT', 'pipe'],
    ['SIGKILL', 'terminal'],
    ['SIGTERM', 'terminal'],
  ] as const)('leaves no process behind after %s, on a %s', async ([signal, input], { skip }) => {
    skip(process.platform !== 'linux', 'needs /proc');
    const work = 'sleep 100 & a=$!; setsid sleep 100 & echo pids $PPID $$ $a $!; wait';
    const line = `ulimit -c 0; '${process.execPath}' '${ENTRY}' lock ${signal}-${input} --data '${site.data}' -- sh -c '${work}'; read end`;
    const shell = input === 'pipe' ? spawn('sh', ['-c', line]) : spawn('script', ['-qc', line, '/dev/null']);
    onTestFinished(() => void shell.stdin.end('\n'));
    let output = '';
    shell.stdout.on('data', (chunk) => {
      output += chunk;
    });
    const pids = await eventually(() => /pids (\d+) (\d+) (\d+) (\d+)\s/.exec(output)!.slice(1));
    process.kill(Number(pids[0]), signal);
    // Wait for each process to exit. An empty command line covers both a process that is gone and a zombie that is not yet reaped.
    for (const pid of pids) await expect.poll(() => readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')).toBe('');
  });

  it('forwards an interrupt, and releases', async () => {
    const holder = site.begin(
      'lock told',
      '--',
      'sh',
      '-c',
      'trap "exit 9" INT; echo held; while :; do sleep 0.1; done',
    );
    await eventually(() => expect(holder.stdout).toBe('held\n'));
    holder.kill('SIGINT');
    expect(await holder.ended).toBe(9);
    expect(await keysOf('told')).toEqual([]);
  });

  it('can be terminated while it releases the lock and no gateway responds [full]', async () => {
    const command = ['sh', '-c', 'trap "exit 3" TERM; echo held; while :; do sleep 0.1; done'];
    const holder = site.begin('lock cut --ttl-s 3600', '--', ...command);
    await eventually(() => expect(holder.stdout).toBe('held\n'));
    const goOn = site.gateways.hang();
    try {
      holder.kill('SIGTERM');
      // After the first SIGTERM the holder keeps trying to release the lock, or the other clients would wait an hour for it.
      expect(await Promise.race([holder.ended, delay(systemClock, 2_000)])).toBeUndefined();
      holder.kill('SIGTERM');
      expect(await holder.ended).toBe(3);
    } finally {
      goOn();
    }
  });

  it('names a command that is not found', async () => {
    const { code, stderr } = await site.run('lock none', '--', '/no/such/command');
    expect(stderr).toContain('/no/such/command cannot be run');
    expect(code).toBe(2);
    expect(await keysOf('none')).toEqual([]);
  });
});
