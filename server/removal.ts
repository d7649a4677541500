import { LatticeError } from '../core/base/errors/index.ts';
import type { NodeView } from '../core/operations/node-api.ts';
import { STORE_COPIES } from './plan.ts';
import { refuse } from './refuse.ts';

/** Throws if removing the named nodes would be unsafe for the site. `force` accepts a possible loss of data; the risks are returned. */
export function checkRemoval(
  nodes: readonly NodeView[],
  names: readonly string[],
  force: boolean,
  hasExternalQuorum = false,
): string[] {
  const unknown = names.find((name) => !nodes.some((node) => node.name === name));
  if (unknown !== undefined) throw new LatticeError('USAGE', `There is no ${unknown}; the nodes are ${list(nodes)}.`);
  const leaving = nodes.filter(({ name }) => names.includes(name));
  const staying = nodes.filter((node) => !leaving.includes(node));
  for (const role of ['broker', 'gateway']) {
    if (withRole(staying, role).length === 0) refuse(`The site would have no ${role} left. Join another node first.`);
  }
  const voters = nodes.filter(({ raft }) => raft === 'leader' || raft === 'voter');
  const hasQuorum =
    hasExternalQuorum || 2 * voters.filter((node) => node.online && staying.includes(node)).length > voters.length;
  if (!hasQuorum && withRole(staying, 'gateway').length > 1) {
    refuse(
      'The other nodes have no Raft quorum. Start the offline ones, or remove all nodes but one. That needs --force.',
    );
  }
  const stores = withRole(nodes, 'store');
  const lacking = stores.filter((node) => leaving.includes(node) || node.history !== 'complete');
  const hasOnlyCopy = withRole(leaving, 'store').length > 0 && lacking.length >= Math.min(STORE_COPIES, stores.length);
  const onlyCopy = `${list(leaving)} may hold the only copy of some readings.`;
  const lastCopy = "from the remaining node's copy, which may lack the last changes to rules and settings.";
  if (force) return [...(hasQuorum ? [] : [`The site continues ${lastCopy}`]), ...(hasOnlyCopy ? [onlyCopy] : [])];
  const online = leaving.filter((node) => node.online);
  if (online.length > 0) {
    refuse(
      `${list(online)}: still online, and may hold readings that are not stored yet, or persistent sessions. Drain and stop it first, or add --force.`,
    );
  }
  if (!hasQuorum) refuse(`Without ${list(leaving)} there is no Raft quorum. Add --force to continue ${lastCopy}`);
  if (hasOnlyCopy) refuse(`${onlyCopy} Start it and wait until the others' history is complete, or add --force.`);
  return [];
}

const list = (nodes: readonly NodeView[]): string => nodes.map(({ name }) => name).join(', ');
const withRole = (nodes: readonly NodeView[], role: string): NodeView[] =>
  nodes.filter(({ roles }) => roles.includes(role));
