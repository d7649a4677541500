import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { printResult } from '../../../core/base/command/output.ts';
import { LOOPBACK, loadSettings, settleNetwork } from '../../../core/site/local-mesh/index.ts';
import { checkSettings } from '../../../server/config-check.ts';
import { readState } from '../../../server/folder.ts';
import { firstState } from '../../../server/prepare.ts';

/** Runs the check that `serve` runs at startup, and changes nothing. Throws CONFIG_INVALID, CONFIG_UNREADABLE. */
export async function checkConfig(options: { data: string; file: string | undefined; json: boolean }): Promise<number> {
  const dataDir = resolve(options.data);
  const settings = loadSettings(dataDir, options.file);
  const network = await settleNetwork(dataDir, { listen: LOOPBACK });
  await checkSettings({ dataDir, settings, network, state: (await readState(dataDir)) ?? firstState({}, network) });
  const { file } = settings;
  const exists = existsSync(file);
  const text = exists ? `${file} is valid.` : `${file} does not exist; the defaults apply.`;
  return printResult(options.json, { valid: true, file, exists }, text);
}
