import { z } from 'zod';
import { consoleCredentials, previousSiteKeysSchema, storeCredentials } from '../../../core/auth/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { loadConfig } from '../../../core/base/config/index.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';

export async function deriveCredentials(
  name: string,
  options: { config: string; writers?: string[] },
): Promise<number> {
  const { config, writers } = options;
  if ((name === 'console') !== (writers === undefined)) {
    throw new LatticeError('USAGE', 'A store needs --writers, which names its gateways; the console takes none.');
  }
  const keys = loadConfig(config, z.object({ siteKey: z.string().min(16), previousSiteKeys: previousSiteKeysSchema }));
  const credentials = writers === undefined ? consoleCredentials(keys) : storeCredentials(keys, name, writers);
  io().stdout.write(`${JSON.stringify(credentials)}\n`);
  return EXIT.ok;
}
