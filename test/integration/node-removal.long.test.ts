import { pino } from 'pino';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { linkKey } from '../../broker/federation/wire/index.ts';
import type { TlsFiles } from '../../core/base/files/index.ts';
import { pinnedTo, readTlsFiles } from '../../core/net/links/index.ts';
import { readSiteAuthority } from '../../core/net/tls/index.ts';
import { loadEndpoints, loadSecrets, siteDirOf } from '../../core/site/local-mesh/index.ts';
import { nodeRequest } from '../../core/site/local-mesh/node-client.ts';
import { credentialFile, type NodeState, readState } from '../../server/folder.ts';
import { syncSchema } from '../../server/messages.ts';
import { Peers } from '../../server/peers.ts';
import { apiAddress, type NodeRecord, portsOf } from '../../server/roster.ts';
import { Gateways } from '../gateway/cluster/transport/gateways.ts';
import { eventually } from '../support/eventually.ts';
import { TestSite } from '../support/in-process/index.ts';
import type { TestMesh } from '../support/mesh.ts';
import { nodeCertificate } from '../support/node-certificates.ts';
import { linkAs } from '../support/node-links.ts';

/* The test takes the place of node-3, with everything on that node's disk, and connects to node-1. */
describe('a removed node', () => {
  const gateways = new Gateways();
  let site: TestSite;
  let third: TestMesh;
  let state: NodeState;
  let target: NodeRecord;
  let siteKey: string;
  let own: TlsFiles;

  beforeAll(async () => {
    const args = ['--roles', 'broker,gateway'];
    site = await TestSite.start({ args });
    await site.addNode(...args);
    third = await site.addNode(...args);
    await third.interrupt();
    const file = credentialFile.bind(undefined, third.dataDir);
    own = { certFile: file('cert'), keyFile: file('key'), caFile: file('ca') };
    state = (await readState(third.dataDir)) as NodeState;
    target = state.nodes[0] as NodeRecord;
    ({ siteKey } = await loadSecrets(third.dataDir));
  });
  afterAll(() => gateways.close().finally(() => site?.destroy()));

  async function asGateway(name: string, files?: TlsFiles) {
    const certificates = files && { ...readTlsFiles(files), keyPins: { 'gateway-1': target.keyPin } };
    const transport = await gateways.open({ site: 'home', name }, { siteKey, certificates });
    transport.setPeer({ name: 'gateway-1', host: target.host, port: portsOf(target).gateway.peerPort });
    return () => (transport.isUp('gateway-1') ? 'accepted' : transport.peers()[0]?.lastError);
  }

  const message = (nodes: NodeRecord[]) => ({
    siteId: state.siteId,
    nodes,
    version: '',
    settingsHash: '',
    isReconfiguring: false,
  });
  const sync = (files: TlsFiles, nodes: NodeRecord[]) =>
    nodeRequest(`https://${apiAddress(target)}/v1/sync`, {
      ...readTlsFiles(files),
      ...pinnedTo(target.keyPin),
      body: message(nodes),
      schema: syncSchema,
    });

  it('is accepted until its removal, which closes its connection', async () => {
    const gateway = await asGateway('gateway-3', own);
    await expect.poll(() => gateway()).toBe('accepted');
    await expect.poll(() => linkAs(target, 'broker-3', own, Buffer.alloc(32))).toBe('accepted');
    expect((await sync(own, [])).nodes).toHaveLength(3);
    await eventually(() => site.node.cli('node remove node-3 --force'), 60_000, 500);
    // A node saves its endpoints last when the membership changes, after restarting its components. Up-to-date endpoints therefore show
    // that no restart is pending once `node remove` has returned.
    for (const { dataDir } of site.nodes.slice(0, 2))
      expect(loadEndpoints(dataDir).gateways.map(({ id }) => id)).not.toContain('gateway-3');
    await expect.poll(() => gateway()).toMatch(/not accepted|not a peer/);
    expect(await linkAs(target, 'broker-3', own, Buffer.alloc(32))).toContain('not a peer');
  });

  it("is refused with the site key and a self-made certificate in another node's name", async () => {
    const { files } = await nodeCertificate(third.dataDir, 'node-2', readSiteAuthority(siteDirOf(third.dataDir)));
    await expect.poll(await asGateway('gateway-2', files)).toContain('This key is not accepted for gateway-2');
    await expect.poll(await asGateway('gateway-2')).toContain('TLS handshake failed');
    expect(await linkAs(target, 'broker-2', files, linkKey(siteKey))).toContain('not pinned for broker-2');
    expect(await linkAs(target, 'leaf', files, linkKey(siteKey), true)).toContain('does not accept leaf nodes');
    await expect(sync(files, [])).rejects.toMatchObject({ code: 'AUTH_FAILED' });
  });

  it('cannot change the roster, and gets only its tombstone', async () => {
    const { nodes } = await sync(
      own,
      state.nodes.map((node) => ({ ...node, isRemoved: true })),
    );
    expect(nodes).toMatchObject([{ number: 3, isRemoved: true }]);
    expect((await readState(site.node.dataDir))?.nodes.filter(({ isRemoved }) => isRemoved)).toHaveLength(1);
    await expect(third.up()).rejects.toThrow(/code 4.*NODE_REMOVED/);
  });

  it.each([
    [true, 1],
    [false, 0],
  ])('accepts a roster only from a server with the pinned key (pinned: %s)', async (isPinned, rosters) => {
    const { ca, cert, key } = readTlsFiles(own);
    const [first, second, self] = state.nodes as [NodeRecord, NodeRecord, NodeRecord];
    const received: unknown[] = [];
    const peers = new Peers({
      tls: { ca: String(ca), cert: String(cert), key: String(key) },
      state: () => ({ ...state, nodes: [{ ...first, keyPin: (isPinned ? first : second).keyPin }, self] }),
      message: () => message([]),
      receive: async (roster) => void received.push(roster),
      log: pino({ level: 'silent' }),
    });
    await peers.exchange();
    // The callback declares every peer steady, which lets `exchange` skip peers that were just sent the same message. This second call must
    // therefore add nothing to `received`.
    await peers.exchange(() => true);
    await peers.stop();
    expect(received).toHaveLength(rosters);
  });
});
