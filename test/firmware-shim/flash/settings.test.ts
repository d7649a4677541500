import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { identitiesOf } from '../../../firmware-shim/flash/settings.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-settings-'));
  await writeFile(join(folder, 'key'), 'a site key of some length\n');
});
afterEach(() => rm(folder, { recursive: true }));

it.each(['192.168.1.10', '192.168.1.10:1883', 'tcp://192.168.1.10', 'mqtt://fd00::5:1883'])(
  'no card is written with the broker %s, with which its shim would never start',
  async (broker) => {
    const options = { data: folder, name: 'kitchen', count: 1, user: 'pi', siteKeyFile: join(folder, 'key') };
    const prompter = { ask: async () => '', secret: async () => '', close() {} };
    expect(await identitiesOf({ ...options, broker: ['mqtt://[fd00::5]:1883'] }, prompter, () => {})).toHaveLength(1);
    await expect(identitiesOf({ ...options, broker: [broker] }, prompter, () => {})).rejects.toMatchObject({
      code: 'USAGE',
    });
  },
);
