import { connect as connectTcp, type Socket } from 'node:net';
import { issuedPassword, urlToken } from '../../../core/auth/index.ts';
import { accountWriter } from './accounts.ts';
import { SITE_KEY } from './harness.ts';

/** Adds a device with an upload URL, and returns its token. */
export async function addUploader(port: number, device: string, httpKind = 'http'): Promise<string> {
  await (await accountWriter(port))(device, { issue: 5, httpKind });
  return urlToken(device, issuedPassword(SITE_KEY, device, 5));
}

/** Sends bytes as they are, and resolves with all that the broker sends before it closes. */
export function exchange(to: number | Socket, request: string | Buffer): Promise<string> {
  const socket = typeof to === 'number' ? connectTcp(to, '127.0.0.1') : to;
  let response = '';
  socket.on('error', () => {}).write(request);
  socket.on('data', (chunk) => {
    response += chunk;
  });
  return new Promise((resolve) => socket.once('close', () => resolve(response)));
}

export const getOf = (token: string, query = 't=1'): string => `GET /in/${token}?${query} HTTP/1.1\r\n\r\n`;
