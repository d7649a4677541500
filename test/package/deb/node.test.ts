import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { RELEASE as name } from '../../../firmware-shim/flash/node-runtime.ts';
import { addNode, run } from '../../../scripts/deb/node.ts';

test('the package gets the official Node.js with its license, unless the checksum is wrong', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-deb-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, name, 'bin'), { recursive: true });
  for (const file of ['bin/node', 'bin/npm', 'LICENSE']) writeFileSync(join(folder, name, file), file);
  run('tar', '-czf', join(folder, 'release'), '-C', folder, name);
  const archive = readFileSync(join(folder, 'release'));
  await using server = createServer((_request, response) => response.end(archive)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const target = join(folder, 'target');
  const add = (sha256: string): Promise<string> =>
    addNode('arm64', target, mkdtempSync(join(folder, 'work-')), { url, sha256 });

  await expect(add('0')).rejects.toThrow('does not match the Node.js release checksum');
  await add(createHash('sha256').update(archive).digest('hex'));
  expect(globSync('**/*', { cwd: target }).sort()).toEqual(['LICENSE', 'bin', 'bin/node']);
});
