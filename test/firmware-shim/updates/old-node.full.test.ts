import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { describe, expect, it, onTestFinished } from 'vitest';
import { bundleShim } from '../../../firmware-shim/flash/shim-bundle.ts';
import { RELEASES } from '../../compatibility/releases.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { lattice } from '../../support/mesh.ts';
import { isInstalled, PEER_CACHE } from '../../support/peers.ts';
import { releasedShim } from '../../support/released-shim.ts';
import { sitePi } from '../setup/site-pi.ts';

function node24(): string {
  const prefix = join(PEER_CACHE, 'node24');
  const node = join(prefix, 'bin/node');
  if (!existsSync(node)) execFileSync('micromamba', ['create', '-y', '-p', prefix, '-c', 'conda-forge', 'nodejs=24']);
  return node;
}

describe.skipIf(!isInstalled('micromamba'))('a Pi with Node.js 24 (needs micromamba)', () => {
  // The launcher of 0.3.0 counts starts; later ones count exits.
  it.each(['0.3.0', '0.6.0'])(
    'keeps its shim of %s and every reading, and the rollout names the remedy',
    async (release) => {
      const node = await TestNode.start();
      onTestFinished(() => node.destroy());
      const old = readFileSync(releasedShim(RELEASES[release] as string), 'utf8');
      const pi = await sitePi(node, 'shed', {}, old, node24());
      onTestFinished(async () => {
        await pi.stop();
        await pi.destroy();
      });
      const { username, password } = await node.json('device add watcher --subscribe mesh/v1/home/shed/#');
      const client = await connectAsync(`mqtt://127.0.0.1:${node.broker(0).port}`, { username, password });
      onTestFinished(() => client.endAsync(true));
      const numbers = new Set<number>();
      client.on('message', (_, payload) => numbers.add(JSON.parse(String(payload)).seq));
      await client.subscribeAsync('mesh/v1/home/shed/state', { qos: 1 });
      await eventually(() => expect(numbers.size).toBeGreaterThan(0));

      pi.write('new.mjs', await bundleShim());
      await node.cli('artifact put shim', join(pi.root, 'new.mjs'));
      await node.cli('rollout start shim --device shed');
      await eventually(async () => {
        const { stdout } = await lattice('rollout', 'status', '--data', node.dataDir);
        expect(stdout).toMatch(/HALTED.*needs Node.js 26, and the device has 24.*lattice device add NAME --kind pi/s);
      });
      expect(pi.output.match(/^This shim needs Node.js 26/gm)).toHaveLength(1);
      expect(JSON.parse(pi.read('data/releases/state.json'))).not.toHaveProperty('runs');

      const last = Math.max(...numbers);
      await eventually(() => expect(Math.max(...numbers)).toBeGreaterThan(last + 2));
      expect(numbers.size).toBe(Math.max(...numbers) - Math.min(...numbers) + 1);
    },
  );
});
