import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { oneLine, table } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { printWarning } from '../../../core/inputs/data-files/index.ts';
import { nodeListSchema, removeResponseSchema, tokenResponseSchema } from '../../../core/operations/node-api.ts';
import { type Endpoints, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { askNodes } from '../../../core/site/local-mesh/node-client.ts';
import { holderWarning, isHeldOnce } from '../../clients/floating-address.ts';
import { printJson } from '../../clients/site.ts';

interface Options {
  data: string;
  json: boolean;
}

/** Standard output has the token alone, for `$(lattice token create)`. */
export async function createToken({ data, json, ttl: ttlMs }: Options & { ttl: number }): Promise<number> {
  const { isLocal, ...created } = await askNodes(gatewayNodes(data), '/v1/tokens', {
    body: { ttlMs },
    schema: tokenResponseSchema,
  });
  if (json) printJson(created);
  else {
    io().stdout.write(`${created.token}\n`);
    io().stderr.write(`\nValid once, until ${created.expiresAt}. On the new machine: lattice serve --join TOKEN\n`);
  }
  if (isLocal) {
    io().stderr.write(
      'This node listens on loopback. For other machines, restart it with --listen 0.0.0.0 and create another token.\n',
    );
  }
  return EXIT.ok;
}

export async function listNodes({ data, json }: Options): Promise<number> {
  const { nodes, floatingAddress, warnings } = await askNodes(gatewayNodes(data), '/v1/nodes', {
    schema: nodeListSchema,
  });
  const rows = nodes.map(
    ({ name, hostname, address, online, raft = '–', history = '–', mismatch, version = mismatch ?? '–', roles }) => [
      name,
      oneLine(hostname),
      address,
      online ? 'online' : mismatch ? 'CUT OFF' : 'OFFLINE',
      raft,
      history,
      version,
      roles.join(),
    ],
  );
  if (new Set(nodes.flatMap(({ settingsHash }) => settingsHash ?? [])).size > 1) {
    io().stderr.write('The nodes run with different settings.yaml files, so they may treat a device differently.\n');
  }
  const holders = nodes.filter(({ holdsFloatingAddress }) => holdsFloatingAddress).map(({ name }) => name);
  if (json) printJson({ nodes, floatingAddress });
  else
    io().stdout.write(
      `${table(['NODE', 'HOSTNAME', 'ADDRESS', 'STATE', 'RAFT', 'HISTORY', 'VERSION', 'ROLES'], rows)}\n`,
    );
  for (const warning of warnings) io().stderr.write(`${warning}\n`);
  if (floatingAddress !== undefined && !isHeldOnce(nodes))
    io().stderr.write(`${holderWarning(floatingAddress, holders)}\n`);
  else if (holders[0] && !json) io().stdout.write(`\nThe floating address ${floatingAddress} is on ${holders[0]}.\n`);
  return EXIT.ok;
}

export async function removeNodes({
  data,
  json,
  names,
  force,
}: Options & { names: string[]; force: boolean }): Promise<number> {
  const { warnOfOnlyCopies } = await import('../../offline/drain/only-copies.ts');
  if ((await warnOfOnlyCopies(data, names)) && !force)
    throw new LatticeError(
      'REFUSED_FOR_SAFETY',
      'Nothing was removed. Run the node until `lattice status` succeeds, or add --force.',
    );
  const { nodes, risks } = await askNodes(gatewayNodes(data, names), '/v1/nodes/remove', {
    body: { names, force },
    schema: removeResponseSchema,
  });
  for (const risk of risks) printWarning(risk);
  if (json) printJson({ removed: names, nodes });
  else {
    io().stdout.write(`Removed ${names.join(', ')}. Remaining: ${nodes.map(({ name }) => name).join(', ')}.
Readings that only a removed broker may have had are a gap: see \`lattice gap list\`, then run \`lattice gap ack --all\`.\n`);
  }
  return EXIT.ok;
}

/** The endpoints with only the nodes that run a gateway (they know the Raft state), with those in `last` at the end. */
function gatewayNodes(data: string, last: readonly string[] = []): Endpoints {
  const endpoints = loadEndpoints(resolve(data));
  const nodes = endpoints.nodes
    ?.filter(({ name }) => endpoints.gateways.some(({ id }) => id === name.replace('node', 'gateway')))
    .sort((a, b) => Number(last.includes(a.name)) - Number(last.includes(b.name)));
  return { ...endpoints, nodes };
}
