import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { type ConnectionOptions, connect } from 'node:tls';
import { expect, it } from 'vitest';
import { keyPinOf, peerKeyPin } from '../../core/net/links/index.ts';
import { generateKeys, renewServerCertificate } from '../../core/net/tls/index.ts';
import { readSecrets, saveSecrets, siteDirOf } from '../../core/site/local-mesh/index.ts';
import { scratchFolder } from '../core/base/wal/support.ts';
import { eventually } from '../support/eventually.ts';
import { startSite, type TestNode } from '../support/in-process/index.ts';

/** All that Tasmota offers while it pins a key. */
const TASMOTA = {
  maxVersion: 'TLSv1.2',
  ciphers: 'ECDHE-RSA-AES128-GCM-SHA256',
  sigalgs: 'RSA+SHA256',
  ecdhCurve: 'P-256',
} as const;

/** The key that a device gets from the node's broker. */
function pinOf(
  { endpoints: { brokers, ca } }: TestNode,
  at = 0,
  offer: ConnectionOptions = {},
): Promise<string | undefined> {
  const { port } = brokers.find(({ id }) => id === `broker-${at + 1}`)!;
  return eventually(async () => {
    const socket = connect({ host: '127.0.0.1', port, ca, ...offer });
    return once(socket, 'secureConnect')
      .then(() => peerKeyPin(socket))
      .finally(() => socket.destroy());
  });
}

/** Restarts the node as after an upgrade from 0.5.0, with a key of its own in a certificate that is due for renewal. */
async function upgrade(node: TestNode): Promise<string> {
  const { privateKey } = generateKeys();
  await node.interrupt();
  await saveSecrets(node.dataDir, { ...readSecrets(node.dataDir)!, serverKey: undefined });
  await renewServerCertificate(siteDirOf(node.dataDir), ['192.0.2.1'], 0, privateKey);
  await node.up();
  return keyPinOf(privateKey);
}

it('keeps the key through an upgrade, a renewal, a restore and a join, until it is rotated', async () => {
  const site = await startSite();
  const { node } = site;
  const pin = await upgrade(node);
  expect(await pinOf(node)).toBe(pin);
  const rsa = await pinOf(node, 0, TASMOTA);

  const backup = join(await scratchFolder(), 'backup');
  await node.cli('backup', backup);
  await node.interrupt();
  rmSync(node.dataDir, { recursive: true });
  await node.cli('restore', backup);
  await node.up();
  const second = await site.addNode();
  const pins = (offer = {}) => Promise.all([node, second].map((each, at) => pinOf(each, at, offer)));
  expect(await pins()).toEqual([pin, pin]);
  expect(await pins(TASMOTA)).toEqual([rsa, rsa]);

  const own = await upgrade(second);
  await expect(node.cli('key rotate-server')).rejects.toThrow(/exited with 4.*Tasmota/s);
  await eventually(() => node.cli('kv put quorum yes'));
  await node.cli('key rotate');
  expect(await pins()).toEqual([pin, own]);

  const { keyPin } = await second.json('key rotate-server --yes');
  expect([pin, own]).not.toContain(keyPin);
  await eventually(async () => expect(await pins()).toEqual([keyPin, keyPin]));
  await eventually(async () => expect(await second.cli('audit list')).toContain('key.rotate-server'));

  const rotated = keyPinOf(readSecrets(second.dataDir)!.serverKey!.rsaPem!);
  expect(rotated).not.toBe(rsa);
  await eventually(async () => expect(await pins(TASMOTA)).toEqual([rotated, rotated]));
});
