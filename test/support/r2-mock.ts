import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import type { RemoteLogin } from '../../core/operations/backup-remote.ts';

/** An S3 bucket that, like Cloudflare R2, gives each upload a version id but refuses `?versionId`. It checks no signature. */
export async function startR2Mock() {
  const objects = new Map<string, { bytes: Buffer; at: Date }>();
  /** Uploads whose key matches `drops` are confirmed but not stored. */
  const state = { refused: 0, drops: /^$/, uploads: 0 };
  const listing = (prefix: string): string => {
    const entries = [...objects].flatMap(([key, { bytes, at }]) => {
      if (!key.startsWith(prefix)) return [];
      const slash = key.indexOf('/', prefix.length);
      return slash < 0
        ? `<Contents><Key>${key}</Key><Size>${bytes.length}</Size><LastModified>${at.toISOString()}</LastModified></Contents>`
        : `<CommonPrefixes><Prefix>${key.slice(0, slash + 1)}</Prefix></CommonPrefixes>`;
    });
    return `<ListBucketResult><IsTruncated>false</IsTruncated>${[...new Set(entries)].join('')}</ListBucketResult>`;
  };
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url!, 'http://127.0.0.1');
    const [key, bytes] = [pathname.slice('/backups/'.length), await buffer(request).catch(() => undefined)];
    if (bytes === undefined) return response.destroy();
    if (searchParams.has('versionId')) {
      state.refused++;
      return response.writeHead(501).end('<Error><Code>NotImplemented</Code></Error>');
    }
    if (key === '') return response.end(listing(searchParams.get('prefix') ?? ''));
    if (request.method === 'PUT') {
      if (!state.drops.test(key)) objects.set(key, { bytes, at: new Date(1e12 + 1_000 * state.uploads++) });
      return response.writeHead(200, { etag: `"${hash('md5', bytes)}"`, 'x-amz-version-id': 'v1' }).end();
    }
    if (request.method === 'DELETE') return response.writeHead(objects.delete(key) ? 204 : 404).end();
    const found = objects.get(key);
    if (found === undefined) return response.writeHead(404).end();
    const headers = { 'content-length': found.bytes.length, 'last-modified': found.at.toUTCString() };
    return response.writeHead(200, { ...headers, 'x-amz-version-id': 'v1' }).end(found.bytes);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const login: RemoteLogin = { type: 's3', endpoint, bucket: 'backups', path: 'farm', user: 'ada', password: 'secret' };
  return { login, objects, state };
}
