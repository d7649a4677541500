import { X509Certificate } from 'node:crypto';
import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { keyPinOf } from '../../core/net/links/index.ts';
import { credentialFile, ownRecord, readCredential, saveState } from '../../server/folder.ts';
import { partConfigs } from '../../server/plan.ts';
import { type NodeChoice, prepareNode } from '../../server/prepare.ts';
import { freePortBase } from '../support/free-port.ts';
import { lattice } from '../support/mesh.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'lattice-node-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

describe('preparing a node', () => {
  it('issues its certificate, remembers its options, and keeps roles that have data', async () => {
    const portBase = await freePortBase();
    await expect(prepareNode(folder, { portBase, roles: ['store'] })).rejects.toThrow('needs the roles');
    await prepareNode(folder, { portBase, roles: ['broker', 'gateway'] });
    const cert = new X509Certificate(readCredential(folder, 'cert'));
    expect(cert.verify(new X509Certificate(readCredential(folder, 'ca')).publicKey)).toBe(true);
    expect(cert.checkHost('node-1')).toBe('node-1');
    const again = await prepareNode(folder, {});
    expect(ownRecord(again.state).portBase).toBe(portBase);
    expect(ownRecord(again.state).keyPin).toBe(keyPinOf(cert.publicKey));
    expect(Object.keys(partConfigs(again))).toEqual(['broker', 'gateway']);
    await expect(prepareNode(folder, { roles: ['broker'] })).rejects.toThrow('leaves out gateway');
  });

  it('names a new site, and refuses another name later', async () => {
    const portBase = await freePortBase();
    for (const site of ['', 'a/b', '..', 'a'.repeat(65)])
      await expect(prepareNode(folder, { portBase, site })).rejects.toThrow('--site takes');
    for (const choice of [{ portBase, site: 'shop' }, {}, { site: 'shop' }]) {
      const configs = Object.values(partConfigs(await prepareNode(folder, choice)));
      expect(configs.map((config) => config['site'])).toEqual(['shop', 'shop', 'shop', 'shop']);
    }
    await expect(prepareNode(folder, { site: 'home' })).rejects.toThrow('holds the site shop');
  });

  it('remembers --ack, and follows a later choice of another node, even a removed one', async () => {
    const portBase = await freePortBase();
    const ackOf = async (choice: NodeChoice) => partConfigs(await prepareNode(folder, choice)).broker?.['ack'];
    expect(await ackOf({ portBase })).toBeUndefined();
    expect(await ackOf({ ack: 'replicated' })).toBe('replicated');
    expect(await ackOf({})).toBe('replicated');
    const { state } = await prepareNode(folder, {});
    const ack = { mode: 'local', chosenMs: Date.UTC(2200, 0) } as const;
    const other = { ...ownRecord(state), number: 2, isRemoved: true, ack };
    await saveState(folder, { ...state, nodes: [...state.nodes, other] });
    expect(await ackOf({})).toBeUndefined();
    // A new choice wins although the other node's clock was ahead.
    expect(await ackOf({ ack: 'replicated' })).toBe('replicated');
  });

  it('pins a new key in a restored folder, under the same CA', async () => {
    const portBase = await freePortBase();
    const [original, restored] = [folder, join(folder, 'restored')];
    const before = await prepareNode(original, { portBase });
    for (const name of ['ca', 'caKey'] as const) cpSync(credentialFile(original, name), credentialFile(restored, name));
    cpSync(join(original, 'secrets.json'), join(restored, 'secrets.json'));
    const { state } = await prepareNode(restored, { portBase });
    expect(readCredential(restored, 'ca')).toBe(readCredential(original, 'ca'));
    expect(state.nodes.map(({ keyPin }) => keyPin)).toEqual([keyPinOf(readCredential(restored, 'cert'))]);
    expect(ownRecord(state).keyPin).not.toBe(ownRecord(before.state).keyPin);
  });

  it.each([
    ['broker: { wear: lowest }\nstore: { limit: 1 }', /broker has 1 error:\s+wear.*store has 1 error.*limit/s],
    ['brokers: {}', /unknown section brokers/],
    ['broker: { listen: { port: 1 } }', /remove broker\.listen\.port/],
    ['broker: { links: { acceptsLeaves: true } }', /remove broker\.links\.acceptsLeaves/],
    ['broker: { ack: replicated }', /remove broker\.ack\. Use `lattice serve --ack`/],
    ['broker: [', /line 1/],
  ])('refuses the settings %j before it writes anything', async (text, reason) => {
    writeFileSync(join(folder, 'settings.yaml'), text);
    await expect(prepareNode(folder, { portBase: await freePortBase() })).rejects.toThrow(reason);
    expect(readdirSync(folder)).toEqual(['settings.yaml']);
  });

  it('offers the same check as `lattice config check`', async () => {
    const file = join(folder, 'new.yaml');
    const check = () => lattice('config', 'check', file, '--data', folder, '--json');
    writeFileSync(file, 'broker: { wear: low }');
    expect(JSON.parse((await check()).stdout)).toMatchObject({ valid: true, file });
    writeFileSync(file, 'gateway: { buffer: { bytesMax: many } }');
    expect(await check()).toMatchObject({ code: 2, stderr: expect.stringContaining('buffer.bytesMax') });
  });
});
