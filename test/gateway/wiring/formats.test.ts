import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { cleanup, startBroker } from '../../broker/support/harness.ts';
import { eventually } from '../../support/eventually.ts';
import { gatewayAt } from '../lone-gateway.ts';

function folderWith(files: Record<string, string>): string {
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-formats-'));
  cleanup(async () => rmSync(dataDir, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dataDir, `${name}.json`), text);
  return dataDir;
}
const start = async (dataDir: string) => gatewayAt((await startBroker()).port, undefined, { dataDir });

it.each(['accounts', 'clock', 'engine-progress', 'progress', 'shards', 'taken-over'])(
  'refuses a later %s.json before it writes',
  async (name) => {
    const dataDir = folderWith({ [name]: '{"version":9}' });
    await expect(start(dataDir)).rejects.toMatchObject({ code: 'FORMAT_UNSUPPORTED' });
    expect(readdirSync(dataDir)).toEqual([`${name}.json`]);
  },
);

it('starts with damaged state files, and with a later copy of the alerts', async () => {
  const dataDir = folderWith({ alerts: '{"version":9}', automations: '{', clock: '{', 'last-run': '[]' });
  await expect(start(dataDir)).resolves.toHaveProperty('url');
});

it('refuses the data folder of a lone gateway under another id, which would own no shards', async () => {
  const dataDir = folderWith({});
  const { port } = await startBroker();
  const first = await gatewayAt(port, undefined, { dataDir });
  // Its group of one may still be starting.
  await eventually(() => first.services.cluster.agreement.coordinator.put('key', 'value'));
  await first.stop();
  const renamed = gatewayAt(port, undefined, { dataDir, id: 'attic', members: ['attic'] });
  await expect(renamed).rejects.toThrow('belongs to the gateway gateway-1');
});
