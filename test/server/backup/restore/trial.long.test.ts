import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { expect, it, onTestFinished } from 'vitest';
import { siteKeysOf } from '../../../../cli/clients/site-keys.ts';
import { readSecrets } from '../../../../core/site/local-mesh/index.ts';
import { extractData } from '../../../compatibility/releases.ts';
import { scratchFolder } from '../../../core/base/wal/support.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { TestMesh } from '../../../support/mesh.ts';
import { mqttLogin } from '../../served-node.ts';

type Login = { username: string; password: string };

it('issues no credential that works on the real site', async () => {
  const real = await TestNode.start();
  onTestFinished(() => real.destroy());
  const sensor: Login = await real.json('device add bed');
  await real.cli('device add logger --kind http');
  const drive = join(await scratchFolder(), 'drive');
  await real.cli('backup --snapshot', drive);
  // A trial copy confines its whole process.
  const trial = Object.assign(await TestMesh.prepare(), { command: 'serve' as const });
  onTestFinished(() => trial.destroy());
  await trial.cli('restore --trial', drive);
  const keysOf = ({ dataDir }: TestMesh) => {
    const { siteKey, consoleToken } = readSecrets(dataDir)!;
    return { siteKey, consoleToken };
  };
  // `flash` and `key derive` work before the first start.
  const restored = keysOf(trial);
  for (const [name, secret] of Object.entries(keysOf(real))) expect(restored).not.toHaveProperty(name, secret);

  await trial.up();
  expect(keysOf(trial)).toEqual(restored);
  const logins: Login[] = [await trial.json('device add new'), await trial.json('device rotate bed')];
  expect(await Promise.all([sensor, ...logins].map((login) => mqttLogin(real, login)))).toEqual([0, 4, 4]);
  const [path] = /\/in\/[\w.~-]+/.exec(await trial.cli('device rotate logger'))!;
  expect((await fetch(`http://127.0.0.1:${real.broker(0).port}${path}?level=1`)).status).toBe(401);
  const { ca, certificate: cert, key } = await trial.json('device add meter --certificate --out -');
  const url = `mqtts://localhost:${real.broker(0).port}`;
  await expect(connectAsync(url, { ca, cert, key, reconnectPeriod: 0 })).rejects.toMatchObject({ code: 4 });

  // The copy still knows its accounts, and accepts its audit log.
  expect(await trial.cli('device list')).toMatch(/logger +registered/);
  await trial.cli('audit verify');
});

it('gives a trial copy of an earlier release its own key at the next start', async () => {
  const node = Object.assign(await TestMesh.prepare(), { command: 'serve' as const });
  onTestFinished(() => node.destroy());
  extractData('0.6.0', node.dataDir, 'trial.tar.gz');
  const real = siteKeysOf(node.dataDir);
  await node.up();
  const { password }: Login = await node.json('device rotate freezer');
  expect(password).not.toBe(await real.devicePassword('freezer', Number.parseInt(password, 10)));
});
