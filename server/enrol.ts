import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { codeOf, LatticeError, messageOf } from '../core/base/errors/index.ts';
import { keyPinOf, pinnedTo } from '../core/net/links/index.ts';
import { fingerprintOf, generateKeys, issueCertificate, readSiteAuthority } from '../core/net/tls/index.ts';
import { loadSecrets, type MeshNetwork, type SavedEngines, siteDirOf } from '../core/site/local-mesh/index.ts';
import { nodeRequest } from '../core/site/local-mesh/node-client.ts';
import { type NodeState, nodeFile, readState, saveCredentials, saveState } from './folder.ts';
import { caSchema, joinResponseSchema, type OfflineNode, offlineNodesSchema } from './messages.ts';
import { apiAddress, type NodeRecord, nodeName } from './roster.ts';
import { hashOf, type JoinToken } from './tokens.ts';
import { finishJoin, recordJoin } from './unfinished-join.ts';

const JOIN_TIMEOUT_MS = 90_000;

/** Returns the name of the node that this machine replaces, if any. */
export type ChooseReplaced = (offline: OfflineNode[]) => Promise<string | undefined>;

/** Creates a site with this node as its first. Reuses any secrets and CA that `lattice up` or a restore left in `dataDir`. */
export async function createSite(dataDir: string, planned: NodeState, site?: string): Promise<NodeState> {
  const { publicKey, privateKey: key } = generateKeys();
  const nodes = planned.nodes.map((node) =>
    node.number === planned.own ? { ...node, keyPin: keyPinOf(publicKey) } : node,
  );
  const state = { ...planned, nodes };
  const authority = existsSync(nodeFile(dataDir, 'ca.crt'))
    ? readSiteAuthority(siteDirOf(dataDir))
    : { caKey: generateKeys().privateKey };
  const name = nodeName({ number: state.own });
  const [issued] = await Promise.all([issueCertificate({ ...authority, name, publicKey }), loadSecrets(dataDir, site)]);
  await saveCredentials(dataDir, { ...authority, ...issued, key });
  await saveState(dataDir, state);
  return state;
}

/** Enrols with the node that issued the token. Nothing is kept unless it accepts; the private key never leaves this machine. */
export async function joinSite(
  dataDir: string,
  token: JoinToken,
  own: NodeRecord,
  network: MeshNetwork,
  wanted: SavedEngines = {},
  { chooseReplaced, site: wantedSite }: { chooseReplaced?: ChooseReplaced; site?: string | undefined } = {},
): Promise<NodeState> {
  const { address, ca, clientAddress } = await findIssuer(token);
  const host = network.deviceHosts.includes(clientAddress) ? clientAddress : own.host;
  const { publicKey, privateKey: key } = generateKeys();
  const trust = { ca, servername: token.node, ...pinnedTo(token.key), timeoutMs: JOIN_TIMEOUT_MS };
  const asking = { ...trust, body: { secret: token.secret }, schema: offlineNodesSchema };
  // The join itself reports any error.
  const offline = await nodeRequest(`https://${address}/v1/join/offline`, asking).catch(() => []);
  const isLikely = (node: OfflineNode): number => Number(node.address === apiAddress({ ...own, host }));
  const replace = await chooseReplaced?.(offline.sort((a, b) => isLikely(b) - isLikely(a)));
  const body = {
    secret: token.secret,
    publicKey,
    node: { ...own, host },
    store: wanted.store?.target?.url,
    etcd: wanted.etcd?.endpoints,
    zookeeper: wanted.zookeeper?.endpoints,
    replace,
    site: wantedSite,
  };
  await recordJoin(dataDir, async () => {
    const { engines = {}, ...response } = await nodeRequest(`https://${address}/v1/join`, {
      ...trust,
      body,
      schema: joinResponseSchema,
    });
    // This node's etcd options override the site's, because certificate paths differ between machines.
    const etcd = engines.etcd && { ...engines.etcd, ...wanted.etcd, prefix: engines.etcd.prefix };
    const own = { ...engines, etcd, storeOption: wanted.storeOption };
    return { ...response, engines: own, ca, key, joinedWith: hashOf(token.secret), network };
  });
  await finishJoin(dataDir);
  return (await readState(dataDir)) as NodeState;
}

/** Fetches the CA certificate over an unverified connection, which carries no secret, and checks it against the fingerprint. */
function findIssuer(token: JoinToken): Promise<{ address: string; ca: string; clientAddress: string }> {
  const attempts = token.at.map(async (address) => {
    const found = await nodeRequest(`https://${address}/v1/ca`, {
      rejectUnauthorized: false,
      schema: caSchema,
      timeoutMs: 10_000,
    });
    // Keep only the first certificate of the PEM text, because the fingerprint check covers no others.
    const ca = new X509Certificate(found.ca).toString();
    if (fingerprintOf(ca) === token.ca) return { ...found, ca, address };
    throw new LatticeError(
      'TOKEN_INVALID',
      `The node at ${address} belongs to another site: its CA does not match the token's fingerprint.`,
    );
  });
  return Promise.any(attempts).catch(({ errors }: AggregateError) => {
    throw (
      errors.find((error) => ['TOKEN_INVALID', 'VERSION_MISMATCH'].includes(codeOf(error))) ??
      new LatticeError('NODE_UNREACHABLE', errors.map(messageOf).join(' '))
    );
  });
}
