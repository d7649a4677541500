import { X509Certificate } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { keyPinOf } from '../../core/net/links/index.ts';
import { readCounts } from '../../core/site/local-mesh/index.ts';
import { migrateMeshFolder } from '../../migrations/mesh-folder.ts';
import { siteAck } from '../../server/ack-setting.ts';
import { nodeFile, ownRecord, readCredential, readState } from '../../server/folder.ts';
import { type NodeChoice, prepareNode } from '../../server/prepare.ts';
import { scratchFolder } from '../core/base/wal/support.ts';
import { eventually } from '../support/eventually.ts';
import { freePortBase } from '../support/free-port.ts';
import { startSite, TestCommand, TestNode } from '../support/in-process/index.ts';
import { type Cut, cutsOf } from '../support/power-cuts.ts';
import { IS_FULL, sweep } from '../support/tier.ts';

const UNFINISHED = /did not finish.*--join TOKEN/;
const ONE_OF_EACH = { brokers: 1, gateways: 1, stores: 1 };
const mirrored = (...files: string[]): string[] => files.flatMap((file) => [file, `${file}.mirror`]);
const CREDENTIALS = mirrored('node/ca.crt', 'node/ca.key', 'node/node.crt', 'node/node.key');
/** The files in the order in which 0.6.0 wrote them. */
const RELEASED_WRITES = {
  first: [...mirrored('secrets.json'), ...CREDENTIALS, ...mirrored('node/node.json', 'layout.json')],
  join: [...CREDENTIALS, ...mirrored('node/accounts.json'), 'settings.yaml', ...mirrored('node/node.json')],
};

/** Only `test:full` also tries the cuts that leave a temporary file, or that follow a mirror's write. */
const isTried = ({ at }: Cut): boolean => sweep(/^after rename .*(?<!mirror)$/, /./).test(at);

async function copyOf(folder: string): Promise<string> {
  const copy = await scratchFolder();
  cpSync(folder, copy, { recursive: true });
  return copy;
}

/** The folders with the first 0, 1, 2 … of `files`. */
async function prefixesOf(whole: string, files: string[]): Promise<Cut[]> {
  const cuts = [{ at: 'node/', folder: await scratchFolder() }];
  mkdirSync(nodeFile(cuts[0]!.folder, ''));
  for (const file of files) {
    const folder = await copyOf(cuts.at(-1)!.folder);
    cpSync(join(whole, file), join(folder, file));
    cuts.push({ at: file, folder });
  }
  return cuts;
}

/** Starts a copy of the folder up to the point where the node's parts would run, and describes the node. */
async function startCopy(original: string, choice: NodeChoice) {
  const folder = await copyOf(original);
  const { state, secrets, network, settings } = await prepareNode(folder, choice);
  const [cert, ca] = [new X509Certificate(readCredential(folder, 'cert')), readCredential(folder, 'ca')];
  expect(cert.verify(new X509Certificate(ca).publicKey)).toBe(true);
  expect(keyPinOf(readCredential(folder, 'key'))).toBe(ownRecord(state).keyPin);
  expect(keyPinOf(readCredential(folder, 'caKey'))).toBe(keyPinOf(ca));
  expect(readCounts(folder)).toEqual(ONE_OF_EACH);
  const files = readdirSync(nodeFile(folder, '')).filter((name) => !/\.(tmp|mirror)$/.test(name));
  return { state, secrets, ca, listen: network.listen, sections: settings.sections, files };
}

describe('a first start that loses power', () => {
  it('is finished by the same command or a plain start, after any write', async () => {
    const folder = await scratchFolder();
    const plain = { portBase: await freePortBase() };
    const choice = { ...plain, site: 'shop', listen: '127.0.0.2', ack: 'replicated' } as const;
    const cuts = await cutsOf(folder, () => prepareNode(folder, choice));
    expect(cuts.map(({ at }) => at)).toContain('after rename node/ca.crt');
    for (const { at, folder } of cuts.filter(isTried)) {
      const hasNode = existsSync(nodeFile(folder, 'node.json'));
      for (const again of [choice, plain]) {
        const { state, secrets, listen } = await startCopy(folder, again);
        if (again === choice || hasNode)
          expect([secrets.site, listen, siteAck(state.nodes)?.mode], at).toEqual(['shop', '127.0.0.2', 'replicated']);
      }
    }
  });

  it('is finished in the folders that 0.6.0 left', async () => {
    const [whole, choice] = [await scratchFolder(), { portBase: await freePortBase() }];
    const { secrets } = await prepareNode(whole, choice);
    for (const { at, folder } of (await prefixesOf(whole, RELEASED_WRITES.first)).slice(1)) {
      await migrateMeshFolder(folder, expect.unreachable);
      expect((await startCopy(folder, choice)).secrets, at).toEqual(secrets);
    }
  });
});

describe('a join that loses power', () => {
  /** Joins a folder to a new site, without starting the new node. */
  async function joined() {
    const { node: issuer } = await startSite({ settings: { broker: { wear: 'low' } }, args: ['--site', 'shop'] });
    const newToken = async (): Promise<string> => (await eventually(() => issuer.json('token create'))).token;
    const [whole, plain] = [await scratchFolder(), { portBase: await freePortBase() }];
    const choice = { ...plain, listen: '127.0.0.2', join: await newToken() };
    const cuts = await cutsOf(whole, () => prepareNode(whole, choice), nodeFile(issuer.dataDir, 'tokens.json'));
    return { issuer, newToken, whole, plain, choice, cuts };
  }

  /** Runs `lattice serve` in a copy of the folder, and expects it to become a working node of the issuer's site. */
  async function expectToServe(issuer: TestNode, folder: string, ...args: string[]): Promise<TestNode> {
    const node = await TestNode.prepare();
    onTestFinished(() => node.destroy());
    cpSync(folder, node.dataDir, { recursive: true });
    await node.up(...args);
    await eventually(() => issuer.cli('kv put joined', basename(node.dataDir)));
    await eventually(async () => expect(await node.cli('kv get joined')).toContain(basename(node.dataDir)));
    await eventually(async () =>
      expect((await issuer.json('node list')).nodes).toMatchObject([{ online: true }, { online: true }]),
    );
    await eventually(() => node.cli('status'));
    return node;
  }

  it("is finished by any start once the site's response is saved, and never starts another site", async () => {
    const { issuer, newToken, whole, plain, choice, cuts } = await joined();
    const expected = await startCopy(whole, plain);
    expect(expected).toMatchObject({ secrets: { site: 'shop' }, sections: { broker: { wear: 'low' } } });
    const saved = 1 + cuts.findIndex(({ at }) => at.startsWith('before rename node/'));
    expect(cuts.slice(0, saved).map(({ at }) => at)).toContainEqual(expect.stringMatching(/^after .*tokens.json/));
    for (const { at, folder } of cuts.slice(0, saved)) {
      await expect(startCopy(folder, plain), at).rejects.toThrow(UNFINISHED);
      await expect(startCopy(folder, choice), at).rejects.toThrow('already used by node-2');
    }
    const another = { ...choice, join: await newToken() };
    for (const { at, folder } of cuts.slice(saved).filter(isTried)) {
      for (const again of [choice, plain]) expect(await startCopy(folder, again), at).toEqual(expected);
      await expect(startCopy(folder, another), at).rejects.toThrow('Start it without --join');
    }
    if (IS_FULL) await expectToServe(issuer, cuts[saved]!.folder);
  });

  it('is repeated with a new token if the response was lost, or 0.6.0 saved only a part of it [full]', async () => {
    const { issuer, newToken, whole, plain, choice, cuts } = await joined();
    const unfinished = [cuts[0]!, ...(await prefixesOf(whole, RELEASED_WRITES.join))];
    const another = { ...choice, join: await newToken() };
    for (const { at, folder } of unfinished) {
      await expect(startCopy(folder, plain), at).rejects.toThrow(UNFINISHED);
      await expect(startCopy(folder, choice), at).rejects.toThrow('already used by node-2');
      await expect(prepareNode(folder, another), at).rejects.toThrow('add --replace node-2');
      const demo = await new TestCommand(['up', '--data', folder]).ended;
      expect(demo.stderr, at).toMatch(existsSync(nodeFile(folder, 'node.json')) ? /belongs to a node/ : UNFINISHED);
    }
    let replaced = 'node-2';
    for (const { folder } of sweep(unfinished.slice(-1), unfinished)) {
      const node = await expectToServe(issuer, folder, '--join', await newToken(), '--replace', replaced);
      replaced = `node-${(await readState(node.dataDir))?.own}`;
      await node.interrupt();
      await eventually(async () => expect((await issuer.json('node list')).nodes[1].online).toBe(false));
    }
  });

  it('leaves an empty folder if the site refuses, and is told apart from a node that lost its secrets', async () => {
    const { whole, choice, plain } = await joined();
    const empty = await scratchFolder();
    await expect(prepareNode(empty, choice)).rejects.toThrow('already used');
    expect(readdirSync(empty)).toEqual([]);
    for (const file of mirrored('secrets.json')) rmSync(join(whole, file));
    await expect(prepareNode(whole, plain)).rejects.toThrow('has no secrets.json');
  });
});
