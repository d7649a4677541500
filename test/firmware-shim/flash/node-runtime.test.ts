import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { nodeRuntime, type RuntimeSource } from '../../../firmware-shim/flash/node-runtime.ts';

const RELEASE = 'node-v26.15.1-linux-arm64';
const NODE = 'what a Pi runs';

describe('Node.js for a card', () => {
  let folder: string;
  let server: Server;
  let source: RuntimeSource;
  let asked: string[];
  const cache = (): string => join(folder, 'cache');

  beforeEach(async () => {
    vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    folder = mkdtempSync(join(tmpdir(), 'lattice-runtime-'));
    mkdirSync(join(folder, RELEASE, 'bin'), { recursive: true });
    writeFileSync(join(folder, RELEASE, 'bin/node'), NODE);
    writeFileSync(join(folder, RELEASE, 'README.md'), 'what it does not need');
    const archive = execFileSync('tar', ['-cz', '-C', folder, RELEASE]);
    asked = [];
    server = createServer((request, response) => {
      asked.push(request.url ?? '');
      if (request.url === '/node.tar.gz') response.end(archive);
      else response.writeHead(404).end();
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    source = {
      url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/node.tar.gz`,
      sha256: createHash('sha256').update(archive).digest('hex'),
    };
  });
  afterEach(() => {
    vi.restoreAllMocks();
    server.close();
    rmSync(folder, { recursive: true });
  });

  it('is fetched once, and cached', async () => {
    for (const _ of [1, 2]) {
      expect(gunzipSync(await nodeRuntime(cache(), undefined, source)).toString()).toBe(NODE);
    }
    expect(asked).toEqual(['/node.tar.gz']);
    expect(readdirSync(cache())).toEqual([`${RELEASE}.gz`]);
  });

  it('is refused when it is missing or not the signed file, and leaves nothing behind', async () => {
    const bad: [Partial<RuntimeSource>, string][] = [
      [{ sha256: '0'.repeat(64) }, 'does not match the Node.js release checksum'],
      [{ url: source.url.replace('node.', 'gone.') }, 'the server returned HTTP 404'],
      [{ url: 'http://127.0.0.1:1/node.tar.gz' }, 'bad port'],
    ];
    for (const [part, message] of bad) {
      const error = nodeRuntime(cache(), undefined, { ...source, ...part });
      await expect(error).rejects.toMatchObject({
        code: 'RUNTIME_UNAVAILABLE',
        message: expect.stringContaining(message),
      });
    }
    expect(readdirSync(cache())).toEqual([]);
  });

  it('can be a file, if that is for a Pi', async () => {
    const file = join(folder, 'node');
    const binary = Buffer.from(`\x7fELF${'\0'.repeat(60)}`, 'latin1');
    writeFileSync(file, binary);
    await expect(nodeRuntime(cache(), file)).rejects.toMatchObject({ code: 'USAGE' });
    binary.writeUInt16LE(183, 18);
    writeFileSync(file, binary);
    expect(gunzipSync(await nodeRuntime(cache(), file))).toEqual(readFileSync(file));
  });
});
