import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { nodeRequest } from '../../core/site/local-mesh/node-client.ts';
import { KillableNode } from '../integration/killable-node.ts';
import { eventually } from '../support/eventually.ts';
import { ENTRY, lattice } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { firstOf } from '../support/tier.ts';
import { connect, httpLogins, json, kill, type Login, mqttLogin, storedLevels } from './served-node.ts';

const disk = mkdtempSync(join(tmpdir(), 'lattice-disk-'));
const isMounted = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=160m', 'tmpfs', disk]).status === 0;
const filler = join(disk, 'filler');
const soon = (check: () => Promise<void>) => eventually(check, 60_000, 300);
let node: KillableNode | undefined;
afterAll(async () => {
  await node?.destroy();
  if (isMounted) spawnSync('umount', ['-l', disk]);
  rmSync(disk, { recursive: true, force: true });
});

function fill(): void {
  expect(() => {
    for (;;) appendFileSync(filler, Buffer.alloc(1024 * 1024));
  }).toThrow(/ENOSPC/);
}

describe.skipIf(!isMounted)(
  `a node on a full disk${isMounted ? '' : ' (needs permission to mount a tmpfs: run as root)'}`,
  () => {
    const acknowledged: number[] = [];
    let served: KillableNode;
    let tank: Login;
    let next = 0;
    const status = () => lattice('status', '--data', served.dataDir);
    const health = () =>
      nodeRequest(`${served.endpoints.nodes?.[0]?.url}/v1/health`, { rejectUnauthorized: false, schema: z.unknown() });

    /** Whether the broker acknowledged a reading; it closes the connection otherwise. */
    async function publish(padding = ''): Promise<boolean> {
      const level = next++;
      const client = await connect(served, tank);
      const isAcknowledged = await new Promise<boolean>((resolve) => {
        client.once('close', () => resolve(false));
        client.publish('mesh/v1/home/tank/state', `{"level":${level}${padding}}`, { qos: 1 }, (error) =>
          resolve(!error),
        );
      });
      client.end(true);
      if (isAcknowledged) acknowledged.push(level);
      return isAcknowledged;
    }

    beforeAll(async () => {
      served = node = await KillableNode.prepare(disk);
      await served.up();
      tank = await json(served, 'device add tank');
    });

    it.each(
      firstOf([
        ['a clean stop', false],
        ['a kill', true],
      ]),
    )('starts after %s, serves logins and queries, and recovers when space returns', async (_, isKilled) => {
      if (isKilled) await served.interrupt().then(() => served.spawn());
      expect(await publish()).toBe(true);
      await soon(async () => expect(await storedLevels(served)).toEqual(acknowledged));
      await (isKilled ? kill(served) : served.interrupt());
      fill();
      await served.launch();
      expect(await mqttLogin(served, tank)).toBe(0);
      expect(await httpLogins(served, served.endpoints)).toEqual([200, 200, 200, 200]);
      expect(await storedLevels(served)).toEqual(acknowledged);
      // Refill the disk until a publish fails: recovery can free a few blocks, and the journal's last block still has room.
      await soon(async () => {
        fill();
        expect(await publish(' '.repeat(50_000))).toBe(false);
      });
      await soon(async () =>
        expect(await status()).toMatchObject({ code: 1, stdout: expect.stringContaining('DISK_FULL') }),
      );
      await soon(async () => {
        await publish(' '.repeat(50_000));
        await expect(health()).rejects.toThrow('HTTP 503');
      });

      rmSync(filler);
      await soon(async () => expect(await publish()).toBe(true));
      expect(await health()).toEqual({ ok: true });
      await soon(async () => expect(await storedLevels(served)).toEqual(acknowledged));
      await patiently(async () => {
        const { code, stdout } = await status();
        expect(code, stdout).toBe(0);
      });
      await json(served, `kv put after ${next}`);
    });

    it('starts with its output redirected to the full disk [full]', async () => {
      await served.interrupt();
      fill();
      const output = openSync(join(disk, 'serve.log'), 'w');
      const child = spawn(process.execPath, [ENTRY, 'serve', '--data', served.dataDir], {
        stdio: ['ignore', output, output],
      });
      const exited = once(child, 'exit');
      closeSync(output);
      try {
        await soon(async () =>
          expect(await status()).toMatchObject({ code: 1, stdout: expect.stringContaining('DISK_FULL') }),
        );
        expect(await storedLevels(served)).toEqual(acknowledged);
      } finally {
        child.kill('SIGINT');
      }
      expect(await exited).toEqual([0, null]);
    });

    it('names the full disk when it stops a command', async () => {
      await served.interrupt();
      fill();
      const { code, stderr } = await lattice(
        'serve',
        '--data',
        join(disk, 'new'),
        '--port-base',
        String(served.portBase),
      );
      expect([code, stderr]).toEqual([1, expect.stringMatching(/^DISK_FULL: .*Free disk space/)]);
    });
  },
);
