import { readFile } from 'node:fs/promises';
import { decodeText } from '../../core/base/bytes/index.ts';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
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
  if (passwordFile !== undefined) secrets.password = (await read(passwordFile)).split('\n', 1)[0] ?? '';
  // Passes buffers, because Node.js takes an empty string for no CA at all, and would then trust the public ones.
  if (tls?.caFile !== undefined) secrets.ca = Buffer.from(await read(tls.caFile));
  if (tls?.certFile !== undefined) secrets.cert = Buffer.from(await read(tls.certFile));
  if (tls?.keyFile !== undefined) secrets.key = Buffer.from(await read(tls.keyFile));
  return secrets;
}

async function read(file: string): Promise<string> {
  try {
    return decodeText(await readFile(file));
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `${file}: ${messageOf(cause)}.`, { cause });
  }
}
