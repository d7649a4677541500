import { createReadStream, existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createGzip } from 'node:zlib';
import { shellQuote } from '../../core/base/command/shell-quote.ts';
import { addSensors, enabledSensors, overlaysOf, withSensors } from '../../core/device/setup/sensors.ts';
import type { PiInstaller } from '../../core/operations/pi.ts';
import { VERSION } from '../../core/version.ts';
import { NODE_MAJOR, NODE_SHA256, NODE_VERSION } from '../node-release.ts';
import { releaseName } from './node-runtime.ts';
import { SCRIPTS } from './payload.ts';
import { shimYaml } from './plan/plan.ts';
import { bundleShim } from './shim-bundle.ts';

const cardFile = (name: string): Promise<Buffer> => readFile(new URL(`card/${name}`, import.meta.url));
const writeCommand = (name: string, content: Buffer | string): string =>
  `base64 -d >${name} <<'_END'\n${Buffer.from(content).toString('base64')}\n_END\n`;

/** The server's half of card/join.sh. */
export const piInstaller: PiInstaller = {
  async script(target, sensors = []) {
    const variables = Object.entries({
      ...target,
      version: VERSION,
      overlays: overlaysOf(sensors).join(' '),
      node_release: NODE_VERSION,
      node_major: String(NODE_MAJOR),
      sha256_arm64: NODE_SHA256.arm64,
      sha256_x64: NODE_SHA256.x64,
    }).map(([name, value = '']) => `${name}=${shellQuote(value)}\n`);
    const files = await Promise.all(SCRIPTS.map(async (name) => writeCommand(name, await cardFile(name))));
    const unpack = `unpack() {\n${files.join('')}${writeCommand('shim.mjs', await bundleShim())}}\n`;
    // The shell runs nothing of a block until it has read its end, so a truncated download does nothing.
    return `{\n${variables.join('')}${unpack}${await cardFile('join.sh')}}`;
  },
  runtime(arch) {
    const cache = process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache');
    const ofFlash = join(cache, `lattice/${releaseName(arch)}.gz`);
    if (existsSync(ofFlash)) return createReadStream(ofFlash);
    if (process.platform !== 'linux' || process.arch !== arch) return undefined;
    // It may need libraries that the Pi lacks, so join.sh tries it first.
    return pipeline(createReadStream(process.execPath), createGzip({ level: 1 }), () => {});
  },
  settings(login, bootConfig, sensors) {
    // Latin-1 keeps every byte of the user's comments.
    const before = bootConfig.toString('latin1');
    const present = enabledSensors(before);
    const after = sensors ? withSensors(before, addSensors(present, sensors).sensors) : before;
    const now = enabledSensors(after);
    const removed = addSensors(present, ['none', ...now]).displaced;
    const say = (label: string, names: string[]): string =>
      sensors && names.length > 0 ? `echo ${shellQuote(`${label}: ${names.join(', ')}`)}\n` : '';
    return [
      writeCommand('shim.yaml', shimYaml(login)),
      login.ca && writeCommand('ca.pem', login.ca),
      after === before ? '' : writeCommand('config.txt', Buffer.from(after, 'latin1')),
      say('Sensors', now),
      say(sensors?.includes('none') ? 'Removed' : 'Removed, since a new sensor has the same pin or address', removed),
    ].join('');
  },
};
