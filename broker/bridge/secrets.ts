import { readFile } from 'node:fs/promises';
import { LatticeError, messageOf } from '../../core/errors/index.ts';
import type { BridgeConfig } from '../config/bridge.ts';

/** Never log these. */
export interface BridgeSecrets {
  password?: string;
  ca?: Buffer;
  cert?: Buffer;
  key?: Buffer;
}

/** Called for each connection, so changed files need no restart. Throws CONFIG_UNREADABLE. */
export async function readSecrets({ password, passwordFile, tls }: BridgeConfig): Promise<BridgeSecrets> {
  const secrets: BridgeSecrets = password === undefined ? {} : { password };
  if (passwordFile !== undefined) secrets.password = firstLine(await read(passwordFile));
  if (tls?.caFile !== undefined) secrets.ca = await read(tls.caFile);
  if (tls?.certFile !== undefined) secrets.cert = await read(tls.certFile);
  if (tls?.keyFile !== undefined) secrets.key = await read(tls.keyFile);
  return secrets;
}

async function read(file: string): Promise<Buffer> {
  try {
    return await readFile(file);
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `${file}: ${messageOf(cause)}.`, { cause });
  }
}

function firstLine(bytes: Buffer): string {
  return bytes.toString('utf8').split(/\r?\n/, 1)[0] ?? '';
}
