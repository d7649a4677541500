import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { callSite } from '../../../../cli/clients/gateway-api.ts';
import { SECRETS } from '../../../../core/operations/secrets.ts';
import { connect, defineDevice } from '../../../../library/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, type TestNode } from '../../../support/in-process/index.ts';
import { standInPi } from '../updates/stand-in-pi.ts';

it('keeps deployments and secrets working after the leader is lost', async () => {
  const { nodes, node } = await startSite({ nodes: 3 });
  const listed = (await node.json('node list')).nodes;
  const leader = nodes[listed.findIndex(({ raft }) => raft === 'leader')] as TestNode;
  const survivor = nodes.find((one) => one !== leader) as TestNode;
  const set = (value: string) =>
    callSite({ data: survivor.dataDir }, SECRETS.set, { body: { profile: 'hive', name: 'KEY', value } });
  const file = join(survivor.dataDir, 'site.yaml');
  writeFileSync(join(survivor.dataDir, 'fan.ts'), 'export default { metrics: {}, start: () => ({ read() {} }) };');
  writeFileSync(file, 'profiles: [{ name: hive, devices: [hive-*], program: fan.ts }]');
  await survivor.cli(`apply ${file}`);
  await set('first');

  // Enough devices for each gateway to own some.
  const held = new Map<string, string | undefined>();
  const url = `mqtt://127.0.0.1:${survivor.endpoints.brokers[0]?.port}`;
  for (let at = 0; at < 6; at++) {
    const start = ({ name, secrets }) => {
      held.set(name, secrets.KEY);
      return { read: () => ({ n: 1 }) };
    };
    const login = await survivor.json(`device add hive-${at}`);
    const options = { ...login, url, discovery: false, dataDir: mkdtempSync(join(survivor.dataDir, 'device-')) };
    const device = await connect(defineDevice({ metrics: { n: {} }, secrets: ['KEY'], start }), options);
    onTestFinished(() => device.close({ timeoutMs: 0 }));
  }
  const allHave = (value: string) => eventually(() => expect([...held.values()]).toEqual(Array(6).fill(value)));
  await allHave('first');

  await leader.interrupt();
  await eventually(() => set('second'));
  await allHave('second');
  const pi = standInPi(survivor, 'hive-pi');
  onTestFinished(() => pi.stop());
  await eventually(() => expect(pi.program).toBe('fan'));
});
