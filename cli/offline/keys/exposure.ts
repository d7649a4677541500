import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { BACKUPS } from '../../../core/operations/backups.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import type { AccountEditor } from '../../../core/site/accounts/index.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import { keyHolders } from '../../clients/key-holders.ts';

/** Access that `key reset` cannot take away. `names` is empty if the site has no list of them. */
export interface Exposure {
  kind: keyof typeof EXPOSURES;
  names: string[];
  risk: string;
  remedy: string;
}

/** The most dangerous first. */
const EXPOSURES = {
  nodes: [
    'Every node gets the new secrets.',
    'If one is stolen or unknown: lattice node remove NAME --force, and then lattice key reset',
  ],
  operators: [
    'Other operators keep their passwords, with which they can fetch the new secrets.',
    'If one is unknown or its password may have leaked: lattice user remove NAME or lattice user passwd NAME, and then lattice key reset',
  ],
  'offline-nodes': [
    'An offline node accepts the old secrets until it reconnects, and then passes on the accounts made with them.',
    "Start it out of an intruder's reach, and check: lattice user list",
  ],
  'device-passwords': [
    "During the grace period, the old site key or a device's old password logs in as that device, and can fetch its new password.",
    'If its holder can reach your network: lattice key reset --grace 0, or for one device lattice device rotate NAME. Otherwise, once lattice key status lists no device: lattice key end-grace',
  ],
  'device-certificates': [
    'Client certificates stay valid. A backup does not hold their keys.',
    'If someone has a copy: lattice device rotate NAME --certificate',
  ],
  users: [
    'Other users keep their passwords, whose hashes are in every backup.',
    'If someone knows a password or could guess it: lattice user passwd NAME',
  ],
  'hub-links': [
    'Links between a hub and its sites keep their credentials.',
    'At the hub: lattice hub invite NAME --replace. Then at the site: lattice hub connect TOKEN',
  ],
  'backup-server': [
    "The backup server's password and the recovery sheet still open the existing backups.",
    'Change the password at the server. Then: lattice backups --remote URL, and lattice backups --sheet',
  ],
  'other-services': [
    'The site holds its logins at other services: webhooks, ntfy topics, mail, the heartbeat, single sign-on, polled URLs, bridges, external databases, and those in lattice secret list.',
    'Change each where it was issued, and then in Lattice.',
  ],
  'server-key': [
    "The TLS server key stays, because devices may pin it. Its holder can pose as a node to them, and to a Pi's install line.",
    'Run lattice key rotate-server, and give those devices the new pin.',
  ],
  ca: [
    "The site's CA cannot be replaced. Whoever has its key and can intercept your network can pose as a node, and collect passwords.",
    'In that case, give the devices another CA or set up a new site: docs/revoke-access.md#the-ca',
  ],
} as const;

/** Lists what stays exposed on this site. `endpoints` needs a working login. Throws UNREACHABLE if no gateway responds. */
export async function exposuresOf(
  { directory }: AccountEditor,
  endpoints: Endpoints,
  hasGrace: boolean,
): Promise<Exposure[]> {
  const [nodes, status, backups] = await Promise.all([
    endpoints.nodes ? keyHolders(endpoints) : [],
    callGateways(endpoints, GATEWAY.status),
    // This needs a quorum, which a stolen node may have taken with it.
    callGateways(endpoints, BACKUPS.get).catch(() => undefined),
  ]);
  // A `reader` that was removed and added again is an ordinary user.
  const users = [...directory.users.values()].filter(
    ({ username }) => username !== 'operator' && username !== endpoints.reader?.username,
  );
  const found: Record<Exposure['kind'], string[] | boolean> = {
    nodes: nodes.length > 1 && nodes.map(({ name }) => name),
    operators: users.flatMap(({ username, role }) => (role === 'operator' ? username : [])),
    'offline-nodes': nodes.flatMap(({ name, keyState }) => (keyState === undefined ? name : [])),
    'device-passwords': hasGrace,
    'device-certificates': [...directory.records].flatMap(([name, { certificate, isRemoved }]) =>
      certificate && !isRemoved ? name : [],
    ),
    users: users.flatMap(({ username, role }) => (role === 'operator' ? [] : username)),
    'hub-links': Boolean(status.sites || status.uplink),
    'backup-server': backups === undefined || backups.remote !== undefined,
    'other-services': true,
    'server-key': true,
    ca: true,
  };
  return (Object.keys(EXPOSURES) as Exposure['kind'][]).flatMap((kind) => {
    const [names, [risk, remedy]] = [found[kind], EXPOSURES[kind]];
    if (names === true) return { kind, names: [], risk, remedy };
    return names && names.length > 0 ? { kind, names: names.sort(), risk, remedy } : [];
  });
}
